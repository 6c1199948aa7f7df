// Deletes or rolls back `nats/` in the data folder of a real cluster.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cp, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { until } from "../../cluster/nats-server/until.js";
import { hangMs } from "../hang.js";
import { GuardedCluster, refusedWith } from "./guarded-cluster.js";

const program = fileURLToPath(new URL("../../scripts/foreshard.js", import.meta.url));
const patient = { deadlineMs: hangMs };

class FilledCluster extends GuardedCluster {
  private readonly counts = new Map<string, number>();

  get natsFolder(): string {
    return join(this.cluster.dataDir, "nats");
  }

  async fill(name: string, rows: number): Promise<void> {
    const first = this.counts.get(name) ?? 0;
    const table = this.client.table(name);
    await Promise.all(
      Array.from({ length: rows }, (_, at) => table.put(first + at, { id: `${name} ${first + at}` }, patient)),
    );
    this.counts.set(name, first + rows);
  }

  async assertComplete(): Promise<void> {
    assert.ok(this.counts.size > 0);
    for (const [name, length] of this.counts) {
      const found: unknown[] = [];
      for await (const { doc } of this.client.table(name).scan(patient)) found.push(doc.id);
      assert.deepEqual(found.sort(), Array.from({ length }, (_, at) => `${name} ${at}`).sort());
      await this.fill(name, 5);
    }
  }

  async stopAndLoseNats(): Promise<void> {
    await this.cluster.stop();
    await rm(this.natsFolder, { recursive: true });
  }

  command(...words: readonly string[]): Promise<{ readonly code: unknown; readonly text: string }> {
    return new Promise((resolve) => {
      execFile(process.execPath, [program, ...words, "--data-dir", this.cluster.dataDir], (error, out, err) =>
        resolve({ code: error?.code ?? 0, text: out + err }),
      );
    });
  }
}

describe("a cluster whose folder nats/", function () {
  this.timeout(240_000);
  const bench = new FilledCluster();

  before(async () => {
    await bench.begin({ nodes: 3, controlPartitions: 2, logGroups: 4 });
    const { admin } = bench.client;
    await admin.createTable({ name: "users", key: "number", fragments: 2 });
    await admin.createTable({ name: "orders", key: "number", fragments: 1, replicas: 1 });
    await admin.createIndex({ table: "users", name: "id", fields: "id", unique: true });
    await Promise.all([bench.fill("users", 30), bench.fill("orders", 50)]);
  });
  after(() => bench.close());

  it("is deleted after a clean stop recovers every table, index and row", async () => {
    await bench.stopAndLoseNats();
    await bench.restart();
    assert.deepEqual(bench.cluster.closedTables, []);
    await bench.assertComplete();
    await assert.rejects(bench.client.table("users").put(-1, { id: "users 7" }, patient), { code: "EXISTS" });
    await bench.assertUnharmed();
  });

  it("is replaced by an older copy loses no write and mixes no tables", async () => {
    const copy = join(await bench.folder(), "nats");
    await bench.cluster.stop();
    await cp(bench.natsFolder, copy, { recursive: true });
    await bench.restart();
    const { admin } = bench.client;
    await admin.createTable({ name: "salaries", key: "number", fragments: 2 });
    const [fragment] = await bench.client.cluster.fragments("orders");
    assert.ok(fragment !== undefined);
    const to = fragment.primary === "n1" ? "n2" : "n1";
    await admin.move({ table: "orders", fragment: fragment.id, to });
    assert.ok(await until(async () => (await bench.client.cluster.fragments("orders"))[0]?.primary === to, hangMs));
    await Promise.all([bench.fill("salaries", 50), bench.fill("orders", 50)]);
    await bench.stopAndLoseNats();
    await rename(copy, bench.natsFolder);
    await bench.restart();
    await bench.client.admin.createTable({ name: "comments", key: "number", fragments: 2 });
    await bench.fill("comments", 0);
    await bench.assertComplete();
  });

  it("is lost while a node is missing serves nothing until foreshard recover --force", async () => {
    await bench.stopAndLoseNats();
    await bench.restart({ nodes: 2 });
    assert.match(bench.notices.join("\n"), /no queries are served.*foreshard recover/);
    refusedWith(await bench.json("foreshard.query.users.get", { key: 1 }), "UNAVAILABLE", /foreshard recover/);
    await assert.rejects(bench.client.table("users").get(1), /foreshard recover/);
    const shown = await bench.command("recover");
    assert.equal(shown.code, 1, shown.text);
    assert.match(shown.text, /tables: .*users[\s\S]*n3 +no +- +missing/);
    const doctor = await bench.command("doctor");
    assert.equal(doctor.code, 1, doctor.text);
    assert.match(doctor.text, /Keep the nodes' folders/);
    const forced = await bench.command("recover", "--force");
    assert.equal(forced.code, 0, forced.text);
    assert.deepEqual((await bench.client.table("users").get(1, patient))?.doc, { id: "users 1" });
  });
});

describe("a cluster with three NATS servers", function () {
  this.timeout(240_000);
  const bench = new FilledCluster();
  after(() => bench.close());

  it("recovers from the loss of all their folders", async () => {
    await bench.begin({ nodes: 2, natsServers: 3 });
    await bench.client.admin.createTable({ name: "rows", key: "number", fragments: 2 });
    await bench.fill("rows", 50);
    await bench.stopAndLoseNats();
    await bench.restart();
    await bench.assertComplete();
  });
});

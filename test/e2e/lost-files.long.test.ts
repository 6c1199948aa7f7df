// Loses each entry of the manual's table of the data folder, and checks what the table promises.

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { connect } from "../../cluster/client/index.js";
import { viewerToken } from "../../cluster/dashboard/page.js";
import { until } from "../../cluster/nats-server/until.js";
import { hangMs } from "../hang.js";
import { must } from "../results.js";
import { GuardedCluster } from "./guarded-cluster.js";

const keys = Array.from({ length: 100 }, (_, n) => n);

function documentedEntries(): string[] {
  const page = readFileSync(new URL("../../../docs/operate/recovery.md", import.meta.url), "utf8");
  const table = page.split("\n\n").find((block) => block.includes("| if only this is lost |")) ?? "";
  const rows = table.trimEnd().split("\n").slice(2);
  return rows.flatMap((row) => (row.split("|")[1] ?? "").split(",").map((name) => name.trim().replaceAll("`", "")));
}

describe("a data folder that loses", function () {
  this.timeout(180_000);
  const bench = new GuardedCluster();
  /** The loss of `nats/` is covered by the tests of ledger recovery. */
  const tested = new Set(["nats/"]);
  const pathOf = (name: string): string => join(bench.cluster.dataDir, name);
  const textOf = (name: string): string => readFileSync(pathOf(name), "utf8");

  before(async () => {
    await bench.begin({ nodes: "2..3", replicas: 2, sampleInterval: 500, page: "127.0.0.1:0", pageActions: true });
    await bench.client.admin.createTable({ name: "rows", key: "number", fragments: 4 });
    await Promise.all(keys.map((n) => bench.client.table("rows").put(n, { n })));
  });
  after(() => bench.close());

  function losing(
    entries: readonly string[],
    promise: string,
    check: (entries: readonly string[]) => Promise<void>,
  ): void {
    for (const entry of entries) tested.add(entry);
    it(`${entries.join(", ")} ${promise}`, async () => {
      await check(entries);
      const rows = bench.client.table("rows");
      const found = await rows.getMany(keys, { deadlineMs: hangMs });
      assert.deepEqual(
        found.map((row) => row?.doc.n),
        keys,
      );
      await rows.put(0, { n: 0 }, { deadlineMs: hangMs });
    });
  }

  async function restartWithout(...names: readonly string[]): Promise<void> {
    for (const name of names) assert.ok(existsSync(pathOf(name)), `there is no ${name} to lose`);
    await bench.cluster.stop();
    for (const name of names) await rm(pathOf(name), { recursive: true, force: true });
    await bench.restart();
  }

  async function recreated(names: readonly string[]): Promise<void> {
    await restartWithout(...names);
    for (const name of names) assert.ok(await until(() => existsSync(pathOf(name)), hangMs), name);
  }

  const logIn = (login: { user: string; pass: string }): Promise<unknown> =>
    connect({ servers: new URL(bench.cluster.natsUrl).host, user: login.user, pass: login.pass, waitMs: 0 }).then(
      (db) => db.close(),
    );

  async function replicasAgree(): Promise<void> {
    const agree = async (): Promise<boolean> =>
      (await bench.client.cluster.verify("rows", undefined, true)).every(
        ({ verified }) => verified?.agree.length === 2,
      );
    assert.ok(await until(agree, 80_000, 500), "two equal replicas of each fragment");
  }

  async function scaleTo(count: number): Promise<void> {
    const { admin, cluster } = bench.client;
    await admin.setPolicy({ scaling: { leastNodes: count, mostNodes: count } });
    const isSettled = async (): Promise<boolean> => {
      const { nodes } = await cluster.nodes();
      return (
        nodes.length === count && nodes.every(({ replicas }) => replicas > 2) && (await cluster.moves()).length === 0
      );
    };
    assert.ok(await until(isSettled, 80_000, 100), `${count} nodes`);
  }

  const settings = ["foreshard.json", "foreshard.copy.json"];
  losing(settings, "restores one from the other", async () => {
    const original = textOf("foreshard.json");
    for (const name of settings) {
      await restartWithout(name);
      assert.equal(textOf(name), original);
    }
  });

  losing(settings, "together says how to write the file again", async () => {
    const message = await restartWithout(...settings).then(() => "", String);
    assert.match(message, /To keep the data/);
    await writeFile(pathOf("foreshard.json"), message.slice(message.indexOf("{")));
    await bench.restart();
  });

  losing(["credentials.json"], "replaces the built-in passwords and keeps the added users", async (names) => {
    const { username: user, password: pass } = new URL(bench.cluster.natsUrl);
    const added = await bench.client.admin.addUser({ user: "kept", role: "operator" });
    const tenant = await bench.client.admin.addTenantCredential({ tenant: "acme" });
    await recreated(names);
    await logIn(added);
    for (const old of [{ user, pass }, tenant]) await assert.rejects(bench.user(old), /Authorization Violation/i);
  });

  losing(["logins.json"], "copies the users from NATS again", async (names) => {
    const added = await bench.client.admin.addUser({ user: "shop", role: "operator" });
    await recreated(names);
    await logIn(added);
  });

  losing(["viewers.json", "operator.json"], "generates new tokens", async (names) => {
    // Only a dashboard beyond loopback asks for the viewers' token.
    const tokens = async () => [must(await viewerToken(pathOf("."), false, undefined)), textOf("operator.json")];
    const old = await tokens();
    await restartWithout(...names);
    assert.equal(new Set([...old, ...(await tokens())]).size, 4);
  });

  losing(["connection.json", "hosts.json", "lock"], "writes them again", recreated);

  losing(["control/", "routers/", "forecasters/", "cluster.log"], "starts new logs", recreated);

  losing(["nodes/<id>/"], "rebuilds the node from the others", async () => {
    await restartWithout("nodes/n1");
    await replicasAgree();
  });

  losing(["parked/<id>/"], "copies the node in full when it returns", async () => {
    await scaleTo(3);
    await scaleTo(2);
    assert.ok(await until(() => existsSync(pathOf("parked/n3")), hangMs));
    await rm(pathOf("parked/n3"), { recursive: true });
    await scaleTo(3);
    await replicasAgree();
  });

  it("any entry of the manual's table has a test", () => {
    assert.deepEqual(documentedEntries().sort(), [...tested].sort());
  });
});

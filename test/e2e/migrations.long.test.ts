// Schemas and range updates on a real cluster, through the library and the command line.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { connect, FaultError } from "../../cluster/client/index.js";
import { collect } from "../../tools/lab/workload/run.js";
import { GuardedCluster } from "./guarded-cluster.js";

interface Listing {
  city: string;
  price: number;
}

const name = "listings";
const schema = { type: "object", properties: { price: { type: "number" } } };
const raise = { filter: { city: "Oslo" }, change: { price: { add: 5 } } };

/** Resolves to all output, preceded by the exit code unless that is 0. */
function execute(script: string, args: readonly string[], url = ""): Promise<string> {
  const program = fileURLToPath(new URL(`../../${script}.js`, import.meta.url));
  return new Promise((resolve) =>
    execFile(process.execPath, [program, ...args], { env: { ...process.env, FORESHARD_URL: url } }, (error, out, err) =>
      resolve(`${error ? `exit ${error.code}: ` : ""}${out}${err}`),
    ),
  );
}

describe("a migration", function () {
  this.timeout(300_000);
  const guarded = new GuardedCluster();
  const run = (...args: string[]): Promise<string> => execute("scripts/foreshard", args, guarded.cluster.natsUrl);
  const listings = () => guarded.client.table<Listing, string>(name);
  const prices = async () => (await collect(listings().scan())).map(({ doc }) => doc.price);

  before(async () => {
    await guarded.begin({ nodes: 1 });
    await guarded.client.admin.createTable({ name, partitioning: "range", splitAt: ["b/"] });
  });
  after(() => guarded.close());

  it("reports the rows that violate a new schema, and rejects further ones", async () => {
    const rows = { "a/1": 1, "a/2": 2, "b/1": "cheap", "b/2": 4 };
    for (const [key, price] of Object.entries(rows))
      await guarded.client.table(name).put(key, { city: key === "a/2" ? "Bergen" : "Oslo", price });
    const altered = await guarded.client.admin.alterTable({ name, schema, tenantKey: "prefix:/" });
    assert.deepEqual([altered.examined, altered.violating, altered.violations?.[0]?.key], [4, 1, "b/1"]);
    await assert.rejects(guarded.client.table(name).put("c/1", { price: "cheap" }), {
      message: /price must be number/,
    });
    assert.match(await run("table", "check", name), /^exit 1: 1 of 4 rows.*:\nb\/1\t.*price must/);
    const file = join(await guarded.folder(), "rows.csv");
    await writeFile(file, "id,price\nc/1,cheap\n");
    assert.match(await run("import", name, file, "--key", "id"), /^exit 1: .*row 1: .*price must be number/s);
  });

  it("restores the schema together with a row that violates it", async () => {
    const folder = join(await guarded.folder(), "backup");
    assert.doesNotMatch(await run("backup", "--out", folder, "--tables", name), /^exit/);
    await guarded.client.admin.dropTable(name);
    assert.doesNotMatch(await run("restore", "--from", folder), /^exit/);
    assert.deepEqual((await guarded.client.cluster.table(name)).table.schema, schema);
    assert.deepEqual(await prices(), [1, 2, "cheap", 4]);
    await listings().delete("b/1");
    const refused = await run("tenant", "restore", "b", "--from", folder, "--yes");
    assert.match(refused, /^exit 1: .*"b\/1" of listings .*price.* number.*--schema none/s);
  });

  it("says how far a range update got, and continues it once", async () => {
    const limited = JSON.stringify({ properties: { price: { maximum: 8 } } });
    assert.match(await run("table", "alter", name, "--schema", limited), /all 3 rows satisfy the schema/);
    const dry = await listings().updateRange({ ...raise, dryRun: true });
    assert.deepEqual([dry.updated, dry.violations?.map(({ key }) => key)], [1, ["b/2"]]);
    const error = await listings()
      .updateRange(raise)
      .catch((thrown: unknown) => thrown);
    assert.ok(error instanceof FaultError);
    assert.match(error.message, /^row "b\/2" .*price.* <= 8;.* so far: 1;.*requestId "/);
    assert.doesNotMatch(await run("table", "alter", name, "--schema", "none"), /^exit|schema/);
    const flags = ["--filter", JSON.stringify(raise.filter), "--change", JSON.stringify(raise.change)];
    const resumed = await run("update-range", name, ...flags, "--id", String(error.detail.requestId));
    assert.equal(resumed, "2 rows were updated\n");
    assert.deepEqual(await prices(), [6, 2, 9]);
    assert.match(
      await run("audit"),
      /updateRange table=listings all=true filter=\S*city\S* change=\S*price\S* updated=2 +done/,
    );
  });

  it("keeps a tenant's update, and its id, to that tenant", async () => {
    for (const tenant of ["a", "b"]) {
      const { user, pass } = await guarded.client.admin.addTenantCredential({ tenant, role: "writer" });
      const own = await connect({ servers: new URL(guarded.cluster.natsUrl).host, user, pass });
      const update = () => own.table(name).updateRange({ ...raise, requestId: "same" });
      assert.deepEqual([await update(), await update()], [{ updated: 1 }, { updated: 1 }]);
      await own.close();
    }
    assert.deepEqual(await prices(), [11, 2, 14]);
  });
});

describe("npm run check -- update-range", function () {
  this.timeout(300_000);
  it("passes with a few rows", async () => {
    assert.doesNotMatch(await execute("tools/lab/check/update-range", ["--rows", "4000", "--pause", "1"]), /^exit/);
  });
});

// Query statistics on a real cluster, through the library and the command line.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { type Client, type EmbeddedCluster, startCluster } from "../../../cluster/index.js";

const cli = fileURLToPath(new URL("../../../scripts/foreshard.js", import.meta.url));
const [rows, fragments, deadlineMs] = [2000, 4, 30_000];
const sort = {
  filter: { city: "Oslo" },
  orderBy: { field: "rating", direction: "desc" },
  limit: 5,
  deadlineMs,
} as const;
const shape = "scan where city = ? order by rating desc";
const keyOf = (row: number): string => `${row % 10 === 0 ? "small" : "acme"}/${row}`;

describe("query statistics", function () {
  this.timeout(120_000);
  let cluster: EmbeddedCluster;
  let db: Client;
  const foreshard = async (...args: string[]): Promise<string> =>
    (await promisify(execFile)(process.execPath, [cli, ...args, "--url", cluster.url])).stdout;

  before(async () => {
    cluster = await startCluster({ nodes: 2 });
    db = await cluster.connect();
    await db.admin.createTable({ name: "listings", fragments, tenantKey: "prefix:/", deadlineMs });
    const put = (row: number) => db.table("listings").put(keyOf(row), { city: "Oslo", rating: row }, { deadlineMs });
    await Promise.all(Array.from({ length: rows }, (_, row) => put(row)));
  });
  after(() => cluster?.stop());

  it("list an unindexed sort first among ordinary traffic, with the index that repairs it", async () => {
    const listings = db.table("listings");
    await db.cluster.queries({ reset: true });
    for (let round = 0; round < 3; round++) {
      const keys = Array.from({ length: 100 }, (_, at) => keyOf(at + round));
      await Promise.all([
        listings.page(sort),
        ...keys.map((key) => listings.get(key, { deadlineMs })),
        ...keys.slice(0, 20).map((key) => listings.update(key, { seen: round }, { deadlineMs })),
      ]);
    }
    const { queries, unresponsiveNodes } = await db.cluster.queries();
    const [first] = queries;
    assert.deepEqual([first?.table, first?.shape, unresponsiveNodes], ["listings", shape, []]);
    assert.ok(first !== undefined && first.calls >= 3 * fragments && first.rowsExamined >= 3 * rows);
    assert.deepEqual(first.suggestedIndex, { fields: ["city", "rating"] });
    const gets = queries.find((query) => query.shape === "get");
    assert.ok(gets !== undefined && gets.calls >= 300 && gets.rowsReturned === gets.calls);
    assert.deepEqual([gets.tenant, gets.tenantShare?.toFixed(1)], ["acme", "0.9"]);
    assert.doesNotMatch(JSON.stringify(queries), /Oslo|acme\//);

    const printed = await foreshard("queries", "listings");
    assert.ok(printed.split("\n")[1]?.includes(shape), printed);
    await foreshard(...(/^ {2}foreshard (index create .*)$/m.exec(printed)?.[1]?.split(" ") ?? []));
    await foreshard("queries", "--reset");
    await listings.page(sort);
    const [repaired, ...others] = (await db.cluster.queries()).queries;
    assert.deepEqual([repaired?.shape, repaired?.suggestedIndex, others], [shape, undefined, []]);
    assert.ok(repaired !== undefined && repaired.rowsExamined < rows / 10, JSON.stringify(repaired));
  });

  it("omit a dropped table, and reject an unknown one", async () => {
    await db.admin.createTable({ name: "brief", fragments: 1, deadlineMs });
    await db.table("brief").get("key", { deadlineMs });
    assert.equal((await db.cluster.queries({ table: "brief" })).queries.length, 1);
    await db.admin.dropTable("brief");
    await assert.rejects(db.cluster.queries({ table: "brief" }), { code: "UNKNOWN_TABLE" });
    assert.ok((await db.cluster.queries()).queries.every(({ table }) => table !== "brief"));
  });
});

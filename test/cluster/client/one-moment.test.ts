// Read-only transactions against a fake cluster in which a concurrent write precedes every request.

import assert from "node:assert/strict";
import type { Call, Fields } from "../../../cluster/client/call.js";
import { runTransaction } from "../../../cluster/client/transaction.js";

type Rows = Map<string, { readonly version: number; readonly doc: Fields }>;

/** Tables `left` and `right`. `before` is called with the number of each request. */
function falseCluster(before: (request: number, op: string) => void) {
  const tables: Readonly<Record<string, Rows>> = { left: new Map(), right: new Map() };
  const written: string[] = [];
  const asked: string[] = [];
  let version = 0;
  const put = (table: string, key: string): void => {
    tables[table]?.set(key, { version: ++version, doc: {} });
    written.push(table);
  };
  const remove = (table: string, key: string): void => void tables[table]?.delete(key);
  const call: Call = async (subject, body) => {
    const [, , table = "", op = ""] = subject.split(".");
    before(asked.length, op);
    asked.push(op);
    const rows = tables[table] ?? new Map();
    if (op === "get") {
      const row = rows.get(String(body.key));
      return { row: row === undefined ? null : { key: body.key, ...row } };
    }
    if (op === "scan") return { rows: [...rows].map(([key, row]) => ({ key, ...row })), cursor: null };
    if (op === "phantoms") return { marks: written.length, changed: written.includes(table, Number(body.since)) };
    return {};
  };
  const move = (from: string, to: string): void => {
    remove(from, "x");
    put(to, "x");
  };
  return { call, put, move, asked };
}

describe("snapshot reads", () => {
  for (const how of ["get", "scan"] as const)
    it(`sees a row that moves between two tables once, with ${how}`, async () => {
      const cluster = falseCluster((request) => {
        // The row moves away before each of the first reads.
        const [from, to] = request % 2 === 0 ? ["left", "right"] : ["right", "left"];
        if (request < looks) cluster.move(from ?? "", to ?? "");
      });
      const looks = 12;
      cluster.put("left", "x");
      const found = await runTransaction(
        cluster.call,
        async (tx) => {
          const counts: number[] = [];
          for (const name of ["left", "right"]) {
            const table = tx.table(name);
            counts.push(how === "get" ? Number((await table.get("x")) !== null) : (await table.scan()).length);
          }
          return counts;
        },
        { deadlineMs: 60_000 },
      );
      assert.deepEqual([...found].sort(), [0, 1], `${found} after ${cluster.asked.join(", ")}`);
      assert.ok(cluster.asked.length > looks);
    });

  it("reserves its ranges if other writers keep changing them, and releases them afterwards", async () => {
    const cluster = falseCluster((_request, op) => {
      if (op !== "reserve" && !cluster.asked.includes("reserve")) cluster.put("left", "x");
    });
    assert.equal(await runTransaction(cluster.call, async (tx) => (await tx.table("left").scan()).length, {}), 1);
    assert.equal(cluster.asked.filter((op) => op === "reserve").length, 2);
    assert.equal(cluster.asked.at(-1), "reserve");
  });

  for (const [reply, cause] of [
    [{ changed: true, key: "x" }, /because other writers kept changing row "x" of table left\./],
    [{ changed: true }, /because the log of table left could not be checked for writes/],
  ] as const)
    it(`names the cause if the check of its range keeps replying ${JSON.stringify(reply)}`, async () => {
      const { call } = falseCluster(() => undefined);
      const changing: Call = (subject, body) =>
        body.since === undefined ? call(subject, body) : Promise.resolve(reply);
      await assert.rejects(
        runTransaction(changing, async (tx) => await tx.table("left").scan(), { deadlineMs: 500 }),
        { code: "CONFLICT", message: cause },
      );
    });
});

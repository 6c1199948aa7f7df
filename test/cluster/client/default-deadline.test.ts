import assert from "node:assert/strict";
import type { Fields } from "../../../cluster/client/call.js";
import { createClient } from "../../../cluster/client/client.js";
import { withDefaultDeadline } from "../../../cluster/client/default-deadline.js";
import { type Client, connect } from "../../../cluster/client/index.js";

/** The deadline of the first request that `work` sends. */
async function deadlineSent(defaultMs: number, work: (db: Client) => Promise<unknown>): Promise<unknown> {
  const bodies: Fields[] = [];
  const call = async (_subject: string, body: Fields): Promise<Fields> => {
    bodies.push(body);
    throw new Error("sent");
  };
  await assert.rejects(work(createClient(withDefaultDeadline(call, defaultMs), async () => undefined)), /sent/);
  return bodies[0]?.deadlineMs;
}

describe("the default deadline of a client", () => {
  const queries: readonly ((db: Client) => Promise<unknown>)[] = [
    (db) => db.table("t").get(1),
    (db) => db.table("t").put(1, {}),
    (db) => db.table("t").scan().next(),
    (db) => db.table("t").aggregate({ aggregates: [{ fn: "count" }] }),
    (db) => db.table("t").deleteRange({}),
    (db) => db.transact([{ table: "t", op: "delete", key: 1 }]),
  ];
  const administrative: typeof queries = [(db) => db.admin.createTable({ name: "t" }), (db) => db.cluster.nodes()];

  it("applies to queries, unless they have their own", async () => {
    for (const work of queries) for (const ms of [200, 60_000]) assert.equal(await deadlineSent(ms, work), ms);
    assert.equal(await deadlineSent(200, (db) => db.table("t").get(1, { deadlineMs: 7 })), 7);
  });

  it("bounds all requests of a function together", async () => {
    const functions: typeof queries = [
      (db) => db.table("t").modify(1, () => ({})),
      (db) => db.transact((tx) => tx.table("t").get(1)),
    ];
    for (const work of functions) assert.ok(Number(await deadlineSent(60_000, work)) > 5_000);
  });

  it("only lengthens administrative calls, and leaves watches alone", async () => {
    for (const work of administrative)
      assert.deepEqual([await deadlineSent(200, work), await deadlineSent(60_000, work)], [15_000, 60_000]);
    assert.equal(await deadlineSent(200, (db) => db.table("t").watch()[Symbol.asyncIterator]().next()), undefined);
  });

  it("is checked before connecting", async () => {
    for (const deadlineMs of [0, 1.5, 60_001, Number.NaN, "5s" as unknown as number])
      await assert.rejects(connect({ servers: "127.0.0.1:1", deadlineMs }), {
        code: "CONFIG",
        message: /from 1 to 60000/,
      });
  });
});

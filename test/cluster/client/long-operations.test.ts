// Library calls that take many requests, against a scripted cluster and clock.

import assert from "node:assert/strict";
import { createCall, type Fields } from "../../../cluster/client/call.js";
import { createClient } from "../../../cluster/client/client.js";
import { type FaultCode, fault } from "../../../src/base/kernel/fault.js";

describe("long operations of the library", () => {
  const realNow = performance.now;
  let nowMs = 0;
  before(() => {
    performance.now = () => nowMs;
  });
  after(() => {
    performance.now = realNow;
  });

  /** Each answer takes 40 s. After the last, requests stay unanswered. */
  function scripted(...answers: (Fields | FaultCode)[]) {
    const sent: Fields[] = [];
    const call = createCall((subject, body, done) => {
      sent.push({ ...body, op: subject.split(".").at(-1) });
      nowMs += 40_000;
      const answer = answers.shift();
      if (answer !== undefined) done(typeof answer === "string" ? { fault: fault(answer, "scripted") } : answer);
    });
    const db = createClient(call, async () => undefined);
    return { admin: db.admin, table: db.table("t"), sent: (field: string) => sent.map((body) => body[field]) };
  }
  const count = { aggregates: [{ fn: "count" }] } as const;
  const step = (rowsSeen: number) => ({ cursor: `c${rowsSeen}`, rowsSeen });
  const result = { groups: [{ group: {}, count: 3 }], rowsSeen: 3 };

  it("an aggregate follows its cursors, reports progress, and repeats a failed step", async () => {
    const { table, sent } = scripted(step(1), step(2), "DEADLINE_EXCEEDED", { ...result, cursor: null });
    const seen: number[] = [];
    assert.deepEqual(await table.aggregate({ ...count, onProgress: ({ rows }) => seen.push(rows) }), result);
    assert.deepEqual(sent("cursor"), [undefined, "c1", "c2", "c2"]);
    assert.deepEqual(seen, [1, 2]);
  });

  it("an aggregate fails once an outage is as long as its work before", async () => {
    await assert.rejects(scripted("UNAVAILABLE").table.aggregate(count), { code: "UNAVAILABLE" });
    await assert.rejects(scripted(step(1), step(2), "UNAVAILABLE", "UNAVAILABLE").table.aggregate(count), {
      code: "UNAVAILABLE",
    });
  });

  it("an explicit deadline covers all steps of an aggregate", async () => {
    const { table, sent } = scripted(step(1), step(2), result);
    await assert.rejects(table.aggregate({ ...count, deadlineMs: 70_000 }), { code: "DEADLINE_EXCEEDED" });
    assert.deepEqual(sent("deadlineMs"), [60_000, 30_000]);
  });

  it("an aggregate works with a router that knows no steps", async () => {
    const { table, sent } = scripted("BAD_REQUEST", result);
    assert.deepEqual(await table.aggregate(count), result);
    assert.deepEqual(sent("partial"), [true, undefined]);
  });

  it("cancelled reads throw without waiting for the cluster", async () => {
    const stop = new AbortController();
    const { signal } = stop;
    const { table } = scripted();
    const reads = [table.aggregate({ ...count, signal }), table.scan({ signal }).next()];
    stop.abort();
    await Promise.all(reads.map((read) => assert.rejects(read, { name: "AbortError" })));
    await assert.rejects(table.aggregate({ ...count, signal: stop as never }), { code: "BAD_REQUEST" });
  });

  it("a cancelled range delete sends no further step", async () => {
    const stop = new AbortController();
    const { table, sent } = scripted({ deleted: 2, cursor: "c" });
    const onProgress = ({ rows }: { rows: number }): void => stop.abort(new Error(`after ${rows}`));
    await assert.rejects(table.deleteRange({ signal: stop.signal, onProgress }), { message: "after 2" });
    assert.deepEqual(sent("all"), [true]);
  });

  for (const existed of [false, true])
    it(`a cancelled build ${existed ? "keeps an index that existed" : "drops its index"}`, async () => {
      const stop = new AbortController();
      const building = { indexes: [{ name: "i", state: "building" }] };
      const { admin, sent } = scripted(existed ? building : { indexes: [] }, {}, building, {});
      const build = admin.createIndex({ table: "t", name: "i", fields: "n", signal: stop.signal }, () => stop.abort());
      await assert.rejects(build, { name: "AbortError" });
      assert.equal(sent("op").includes("dropIndex"), !existed);
    });
});

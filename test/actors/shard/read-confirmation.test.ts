import assert from "node:assert/strict";
import { encodeDocument } from "../../../src/data/query/document.js";
import { must } from "../../results.js";
import { at, get, put, servingAlone } from "./replica-world.js";

const scan = {
  op: "scan",
  from: new Uint8Array(0),
  to: undefined,
  reverse: false,
  limit: 1000,
  maxBytes: 1e6,
  filter: undefined,
  fields: undefined,
  read: { level: "strong" },
} as const;

function withoutLease(): ReturnType<typeof servingAlone> {
  const world = servingAlone();
  world.n1.exec(put("a", 1));
  world.n1.lease(0);
  world.n1.trace = [];
  return world;
}

function appendsIn(trace: readonly string[]): number {
  return trace.filter((line) => line.startsWith("append")).length;
}

describe("shard: reads of a primary without a lease", () => {
  it("are answered once a record is stored, which they share", () => {
    const { n1 } = withoutLease();
    n1.appendOutcomes.push("held");
    const [first, second, third] = [n1.exec(get("a")), n1.exec(get("a")), n1.exec(get("a"))];
    assert.equal(n1.outcome(first), "waiting");
    n1.release();
    for (const job of [first, second, third]) assert.deepEqual(n1.outcome(job), { n: 1 });
    assert.equal(appendsIn(n1.trace), 2);
  });

  it("are not confirmed by a record that was sent before they arrived", () => {
    const { n1 } = withoutLease();
    n1.appendOutcomes.push("held");
    n1.exec(put("b", 1));
    const read = n1.exec(get("a"));
    n1.appendOutcomes.push("lost");
    n1.release();
    assert.equal(n1.outcome(read), "waiting");
  });

  it("are confirmed by a queued write", () => {
    const { n1 } = withoutLease();
    n1.appendOutcomes.push("held");
    n1.exec(put("b", 1));
    const read = n1.exec(get("a"));
    n1.exec(put("c", 1));
    n1.release();
    assert.deepEqual(n1.outcome(read), { n: 1 });
    assert.equal(appendsIn(n1.trace), 2);
  });

  it("never return a row that a successor has changed (I7)", () => {
    const { n1, n2 } = withoutLease();
    assert.deepEqual(n1.outcome(n1.exec(get("a"))), { n: 1 });
    n2.assign(2, "n2", []);
    n2.exec(put("a", 2));
    assert.deepEqual(n2.sees("a"), { n: 2 });
    assert.deepEqual([n1.outcome(n1.exec(get("a"))), n1.outcome(n1.exec(scan))], ["NOT_PRIMARY", "NOT_PRIMARY"]);
  });

  it("check that the fence did not match a successor's record in a truncated log", () => {
    const { n1 } = withoutLease();
    n1.readOutcomes.push({ kind: "unknown" });
    n1.appendOutcomes.push("stored", "held");
    assert.equal(n1.outcome(n1.exec(get("a"))), "waiting");
  });

  it("judge expiry as of their arrival, because a successor may since have extended the row's life", () => {
    const { n1 } = withoutLease();
    const expiry = { atMs: n1.clockMs + 100 };
    const step = { act: "put" as const, position: at("b"), document: must(encodeDocument({ n: 2 })), expiry };
    n1.exec({ op: "write", requestId: "b", steps: [step] });
    n1.appendOutcomes.push("held");
    const read = n1.exec(get("b"));
    n1.clockMs += 200;
    n1.release();
    assert.equal((n1.outcome(read) as { n?: number }).n, 2);
    assert.equal(n1.outcome(n1.exec(get("b"))), "no row");
  });

  it("need one record for a scan of many batches", () => {
    const { n1 } = withoutLease();
    for (let batch = 0; batch < 3; batch++) n1.exec(...Array.from({ length: 300 }, (_, n) => put(`k${batch}-${n}`, n)));
    n1.trace = [];
    const result = n1.result(n1.exec(scan));
    assert.equal(result?.op === "scan" && result.rows.length, 901);
    assert.equal(appendsIn(n1.trace), 1);
  });

  it("fail at once while an append is overdue", () => {
    const { n1 } = withoutLease();
    n1.appendOutcomes.push("held");
    n1.exec(put("b", 1));
    n1.pass(500);
    assert.equal(n1.outcome(n1.exec(get("a"))), "UNAVAILABLE");
  });

  it("stop appending when the leader has been away for long", () => {
    const { n1 } = withoutLease();
    n1.pass(30_000);
    assert.equal(n1.outcome(n1.exec(get("a"))), "UNAVAILABLE");
    assert.equal(appendsIn(n1.trace), 0);
  });
});

import assert from "node:assert/strict";
import type { Operation } from "../../../../tools/lab/workload/model.js";
import { findDeadEnd } from "../../../../tools/lab/workload/serial-order.js";

const address = { table: "t#0", key: "a" };
const rules = {
  ...{ skewMs: 0, defaultTtlMs: new Map([["t#0", 1000]]), unique: [], quotas: [] },
  ttlChanges: [
    { table: "t#0", ttlMs: 5000, call: { startMs: 10, endMs: 20 } },
    { table: "t#0", ttlMs: undefined, call: { startMs: 30, endMs: 40 } },
  ],
};

/** The TTLs that the model accepts for a row that was written at `atMs`. */
function acceptedTtls(atMs: number): readonly (number | undefined)[] {
  const at = (ms: number): Operation => ({ label: "", startMs: ms, endMs: ms, outcome: "ok", reads: [], steps: [] });
  return [1000, 5000, undefined].filter((ttlMs) => {
    const row = { doc: {}, expiresAtMs: ttlMs && atMs + ttlMs };
    const write: Operation = { ...at(atMs), steps: [{ ...address, op: "put", doc: {} }] };
    return findDeadEnd([write, { ...at(100), reads: [{ ...address, row }] }], rules) === undefined;
  });
}

describe("reference model: a changed default TTL", () => {
  it("may apply to a write during the call, and must apply to a later one", () => {
    const expected = [[1000], [1000, 5000], [5000], [5000, undefined], [undefined]];
    assert.deepEqual([5, 15, 25, 35, 45].map(acceptedTtls), expected);
  });

  it("may have missed many rows that were updated during a long call", () => {
    const rows = [..."abcdefghij"].map((key) => ({ ...address, key }));
    const at = (ms: number): Operation => ({ label: "", startMs: ms, endMs: ms, outcome: "ok", reads: [], steps: [] });
    const updates = [{ n: 1 }, {}, {}, {}].map((doc, round): Operation => {
      return { ...at(10 * round), steps: rows.map((row) => ({ ...row, op: "update", upsert: true, doc })) };
    });
    const reads = rows.map((row) => ({ ...row, row: { doc: { n: 1 }, expiresAtMs: undefined } }));
    const ttlChanges = [{ table: "t#0", ttlMs: 5, call: { startMs: 0, endMs: 50 } }];
    const history = [...updates, { ...at(100), reads }];
    assert.equal(findDeadEnd(history, { ...rules, defaultTtlMs: new Map(), ttlChanges }, 1000), undefined);
  });
});

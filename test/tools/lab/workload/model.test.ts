// The reference model and its search accept legal histories and reject the classic anomalies.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { Overlaps } from "../../../../tools/lab/workload/features.js";
import type { Doc, Operation, Read, Rules, Step } from "../../../../tools/lab/workload/model.js";
import { findDeadEnd } from "../../../../tools/lab/workload/serial-order.js";

const table = "t#0";
const always = { sure: { startMs: 0, endMs: 1e9 }, possible: { startMs: 0, endMs: 1e9 } };
const put = (key: string, doc: Doc, more: Partial<Step> = {}): Step => ({ table, key, op: "put", doc, ...more });
const saw = (key: string, doc: Doc | null, expiresAtMs?: number): Read => ({
  table,
  key,
  row: doc && { doc, expiresAtMs },
});

function during(startMs: number, endMs: number, parts: readonly (Step | Read)[], outcome = "ok"): Operation {
  const steps = parts.filter((part) => "op" in part);
  return { label: "", startMs, endMs, steps, reads: parts.filter((part) => "row" in part), outcome };
}

function isLegal(history: readonly Operation[], rules: Partial<Rules> = {}): boolean {
  return findDeadEnd(history, { skewMs: 0, defaultTtlMs: new Map(), unique: [], quotas: [], ...rules }) === undefined;
}

describe("reference model", () => {
  const one = { n: 1 };

  it("shares no code with the engine", () => {
    assert.doesNotMatch(readFileSync("tools/lab/workload/model.ts", "utf8"), /^import /m);
  });

  it("orders concurrent writes either way, and consecutive ones by time", () => {
    const later = [during(2, 5, [put("a", { n: 2 })]), during(6, 7, [saw("a", one)])];
    assert.ok(isLegal([during(0, 3, [put("a", one)]), ...later]));
    assert.ok(!isLegal([during(0, 1, [put("a", one)]), ...later]));
  });

  it("rejects a torn read and write skew", () => {
    const both = during(0, 9, [put("a", one), put("b", one)]);
    assert.ok(isLegal([both, during(1, 2, [saw("a", one), saw("b", one)])]));
    assert.ok(!isLegal([both, during(1, 2, [saw("a", one), saw("b", null)])]));
    assert.ok(!isLegal([during(0, 9, [saw("a", null), put("b", one)]), during(0, 9, [saw("b", null), put("a", one)])]));
  });

  it("applies a write with an unknown outcome at most once", () => {
    const add = during(0, 5, [{ table, key: "a", op: "change", change: { n: { add: 1 } }, upsert: true }], "unknown");
    const verdicts = [null, one, { n: 2 }].map((doc) => isLegal([add, during(6, 7, [saw("a", doc)])]));
    assert.deepEqual(verdicts, [true, true, false]);
  });

  it("finds the order of a wide range delete beside slow transactions", () => {
    const keys = [..."abcdefghijklmnop"];
    const putAll = (stamp: number): Step[] => keys.map((key) => put(key, { stamp }));
    const writes = [during(0, 1, putAll(1)), during(2, 20, putAll(2)), during(2, 21, putAll(3))];
    const deletes = keys.map((key) => during(3, 4, [{ table, key, op: "delete" }], "unknown"));
    const reads = keys.map((key, at) => during(5, 6, [saw(key, at === 7 ? { stamp: 1 } : null)]));
    assert.ok(isLegal([...writes, ...deletes, ...reads]));
  });

  it("finds a range delete with an unknown outcome that only the expiry of later upserts reveals", () => {
    const keys = [..."abcdefghijklmnop"];
    const upserts = keys.map((key): Step => ({ table, key, op: "update", upsert: true, doc: { stamp: 2 } }));
    const sawAll = (stamp: number, expiresAtMs?: number): Read[] => keys.map((key) => saw(key, { stamp }, expiresAtMs));
    const history = [
      during(
        0,
        1,
        keys.map((key) => put(key, { stamp: 1 }, { expiresAtMs: null })),
      ),
      during(2, 3, sawAll(1)),
      ...keys.map((key) => during(4, 5, [{ table, key, op: "delete" }], "unknown")),
      during(6, 7, upserts),
      during(8, 9, sawAll(2, 106)),
    ];
    const rules = { skewMs: 0, defaultTtlMs: new Map([[table, 100]]), unique: [], quotas: [] };
    assert.equal(findDeadEnd(history, rules, 200), undefined);
    assert.ok(findDeadEnd([...history, during(10, 11, sawAll(2))], rules, 200));
  });

  it("finds an order that only a slow read reveals, without trying all orders of the writes meanwhile", () => {
    const upsert = (endMs: number, doc: Doc) => during(0, endMs, [put("a", doc, { op: "update", upsert: true })]);
    const later = Array.from({ length: 120 }, (_, at) => {
      const startMs = 10 * (1 + Math.floor(at / 6));
      return during(startMs, startMs + 5, [put("a", { stamp: at })]);
    });
    const writes = [upsert(4, { stamp: "x", x: 1 }), upsert(5, { stamp: "y", y: 1 }), ...later];
    const rules = { skewMs: 0, defaultTtlMs: new Map(), unique: [], quotas: [] };
    assert.equal(
      findDeadEnd([...writes, during(1, 999, [saw("a", { stamp: "x", x: 1, y: 1 })])], rules, 500),
      undefined,
    );
    const wrong = during(1, 999, [saw("a", { stamp: "x", y: 1 })]);
    const { operation, isProven } = findDeadEnd([...writes, wrong], rules, 500) ?? {};
    assert.deepEqual([operation, isProven], [wrong, true]);
  });

  it("does not apply a delete with an unknown outcome to a version that is read much later", () => {
    const version = { stamp: "x", n: 1 };
    const between = Array.from({ length: 120 }, (_, at) => {
      const startMs = 10 * (1 + Math.floor(at / 6));
      return during(startMs, startMs + 5, [put("b", { stamp: at })]);
    });
    // The filtered read suggests that the row is gone.
    const reads = [during(5, 6, [{ ...saw("a", null), filter: { n: 2 } }]), during(998, 999, [saw("a", version)])];
    const rules = { skewMs: 0, defaultTtlMs: new Map(), unique: [], quotas: [] };
    const deadEndAfter = (outcome: string) => {
      const writes = [during(0, 1, [put("a", version)]), during(2, 4, [{ table, key: "a", op: "delete" }], outcome)];
      return findDeadEnd([...writes, ...between, ...reads], rules, 500);
    };
    assert.equal(deadEndAfter("unknown"), undefined);
    assert.deepEqual([deadEndAfter("ok")?.operation, deadEndAfter("ok")?.isProven], [reads[1], true]);
  });

  it("places the deletes of a slow range delete by the expiry times that are read later", () => {
    const keys = [..."abcdef"];
    const upserts = Array.from({ length: 12 }, (_, at) =>
      during(
        10 * at,
        10 * at + 5,
        keys.map((key) => put(key, { stamp: at }, { op: "update", upsert: true })),
      ),
    );
    const deletes = keys.map((key) => during(7, 500, [{ table, key, op: "delete" }], "unknown"));
    const rules = { skewMs: 0, defaultTtlMs: new Map([[table, 1000]]), unique: [], quotas: [] };
    const deadEndAt = (expiresAtMs: number) => {
      const reads = keys.map((key) => saw(key, { stamp: 11 }, expiresAtMs));
      return findDeadEnd([...upserts, ...deletes, during(200, 201, reads)], rules, 5000);
    };
    assert.equal(deadEndAt(1012), undefined);
    assert.equal(deadEndAt(1017)?.isProven, true);
  });

  it("accepts an error only if the data explains it", () => {
    const insert = during(2, 3, [put("a", one, { op: "insert" })], "EXISTS");
    assert.ok(isLegal([during(0, 1, [put("a", one)]), insert]));
    assert.ok(!isLegal([insert]));
  });

  it("expires a row neither early nor late", () => {
    const write = during(0, 1, [put("a", one, { expiresAtMs: 10 })]);
    const legalAt = (read: Read): boolean[] => [5, 9, 15].map((ms) => isLegal([write, during(ms, ms + 2, [read])]));
    assert.deepEqual(legalAt(saw("a", one, 10)), [true, true, false]);
    assert.deepEqual(legalAt(saw("a", null)), [false, true, true]);
  });

  it("reserves a unique value until its row expires", () => {
    const rules = { unique: [{ table, field: "n", perPartition: false, ...always }] };
    const first = during(0, 1, [put("a", one, { ttlMs: 10 })]);
    assert.ok(!isLegal([first, during(2, 3, [put("b", one)])], rules));
    assert.ok(isLegal([first, during(20, 21, [put("b", one)])], rules));
  });

  it("enforces a quota on new rows only", () => {
    const rules = { quotas: [{ tables: ["t"], maxRows: 1, ...always }] };
    const first = during(0, 1, [put("a", one)]);
    assert.ok(isLegal([first, during(2, 3, [put("b", one)], "NOT_POSSIBLE")], rules));
    assert.ok(!isLegal([first, during(2, 3, [put("b", one)])], rules));
    assert.ok(!isLegal([first, during(2, 3, [put("a", one)], "NOT_POSSIBLE")], rules));
  });

  it("counts two features as overlapping only on the same table at the same time", () => {
    const overlaps = new Overlaps();
    overlaps.record("ttl", ["a"], { startMs: 0, endMs: 5 });
    overlaps.record("split", ["a"], { startMs: 4, endMs: 6 });
    overlaps.record("merge", ["b"], { startMs: 4, endMs: 6 });
    overlaps.record("move", ["a"], { startMs: 7, endMs: 8 });
    assert.deepEqual(overlaps.pairs(), ["ttl+split"]);
  });
});

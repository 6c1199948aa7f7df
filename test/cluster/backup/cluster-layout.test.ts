import assert from "node:assert/strict";
import type { Planning } from "../../../cluster/backup/cluster/files.js";
import { type Layout, rollupMover } from "../../../cluster/backup/cluster/layout.js";
import { codeAt, rateOfCode, rollUp } from "../../../src/prediction/load/rollup.js";

const [slotMs, hourMs] = [300_000, 3_600_000];

/** `ends` are the upper bounds of the fragments, by id. */
function layoutOf(table: string, ...ends: (readonly [id: number, to: number])[]): Layout {
  return ends.map(([id, to], at) => ({ table, id, from: ends[at - 1]?.[1] ?? 0, to }));
}

/** Moves the first hour of a history, and returns its rates. */
function moved(rates: Record<string, number>, layout: Layout, now: Layout, reshapes: Planning["reshapes"] = []) {
  const counts = new Map(Object.entries(rates).map(([key, rate]) => [key, (rate * slotMs) / 1000]));
  const slots = [{ slot: 3, heardMs: new Map([["n1", slotMs]]), counts }];
  const original = rollUp(slotMs, 0, slots, { created: "", seq: 1 });
  const rollup = rollupMover({ layout, reshapes }, now)(original);
  assert.deepEqual([rollup.totals, rollup.nodes], [original.totals, original.nodes]);
  const entries = rollup.keys.map((key, index) => [key, Math.round(rateOfCode(codeAt(rollup, index, 3)))] as const);
  return Object.fromEntries(entries.filter(([, rate]) => rate > 0));
}

describe("the load history in a restored cluster", () => {
  it("follows each table to its new fragment ids, and omits dropped tables", () => {
    const before = [...layoutOf("a", [1, 0.5], [2, 1]), ...layoutOf("b", [3, 1])];
    const now = [...layoutOf("b", [1, 1]), ...layoutOf("a", [2, 0.5], [3, 1])];
    const rates = { "1/x": 10, "2/x": 20, "2/y": 5, "3/x": 30, "9/x": 99 };
    assert.deepEqual(moved(rates, before, now), { "2/x": 10, "3/x": 20, "3/y": 5, "1/x": 30 });
  });

  it("is divided by overlap where the bounds differ", () => {
    const before = layoutOf("a", [1, 0.25], [2, 0.25], [3, 1]);
    const rates = { "1/x": 10, "2/x": 7, "3/x": 90 };
    assert.deepEqual(moved(rates, before, layoutOf("a", [7, 0.5], [8, 1])), { "7/x": 47, "8/x": 60 });
  });

  it("goes through the splits and merges that came later", () => {
    const past = { outcome: "done", by: "", why: "", startedMs: 0 } as const;
    const reshapes: Planning["reshapes"] = [
      { ...past, kind: "split", fragment: 1, other: 2, endedMs: 0 },
      { ...past, kind: "split", fragment: 1, other: 4, endedMs: hourMs, upperLoad: 0.75 },
      { ...past, kind: "split", fragment: 1, other: 5, endedMs: hourMs, outcome: "cancelled" },
      { ...past, kind: "merge", fragment: 4, other: 2, endedMs: 2 * hourMs },
    ];
    const [before, now] = [layoutOf("a", [1, 0.5], [4, 1]), layoutOf("a", [7, 0.5], [8, 1])];
    assert.deepEqual(moved({ "1/x": 100, "2/x": 6 }, before, now, reshapes), { "7/x": 25, "8/x": 81 });
  });
});

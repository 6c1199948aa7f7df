import assert from "node:assert/strict";
import { heirsOf, inheritedHistory } from "../../../actors/forecaster/ancestry.js";
import type { PastReshape } from "../../../src/control/ledger/reshape.js";

const gap = Number.NaN;

function reshape(kind: PastReshape["kind"], fragment: number, other: number, slot: number): PastReshape {
  return { kind, fragment, other, outcome: "done", by: "", startedMs: 0, endedMs: slot * 10 + 5, why: "" };
}

function historyOf(fragment: number, reshapes: readonly PastReshape[], stored: Record<number, number[]>): number[] {
  const storedOf = (id: number) => stored[id] && { first: 0, values: Float32Array.from(stored[id]) };
  const idle = () => ({ first: 0, values: new Float32Array(stored[0]?.length ?? 0) });
  return [...(inheritedHistory(fragment, reshapes, 10, storedOf, idle)?.values ?? [])];
}

describe("stored load history", () => {
  it("is divided between the halves of a split", () => {
    const reshapes = [{ ...reshape("split", 0, 1, 2), upperLoad: 0.25 }];
    const stored = { 0: [8, 8, 7, 6], 1: [0, 0, 1, 2] };
    assert.deepEqual(historyOf(0, reshapes, stored), [6, 6, gap, 6]);
    assert.deepEqual(historyOf(1, reshapes, stored), [2, 2, gap, 2]);
  });

  it("is added up by a merge, also of a fragment that came from a split", () => {
    const reshapes = [reshape("split", 0, 1, 1), reshape("merge", 1, 2, 3)];
    const stored = { 0: [8, 6, 4, 4, 4], 1: [0, 2, 4, 4, 5], 2: [1, 1, 1, 1, 0] };
    assert.deepEqual(historyOf(1, reshapes, stored), [5, 1, 5, gap, 5]);
    assert.deepEqual(Object.fromEntries(heirsOf(reshapes)), { 0: [0, 1], 2: [1] });
  });

  it("shows that a half has had no requests since the split", () => {
    assert.deepEqual(historyOf(1, [reshape("split", 0, 1, 1)], { 0: [8, 8, 8, 8] }), [4, gap, 0, 0]);
  });

  it("ignores a cancelled split", () => {
    assert.deepEqual(historyOf(0, [{ ...reshape("split", 0, 1, 1), outcome: "cancelled" }], { 0: [8, 8] }), [8, 8]);
  });

  it("keeps its level through fifty splits that were merged again", () => {
    const reshapes = Array.from({ length: 50 }, (_, at) => [
      reshape("split", 0, at + 1, 1 + 2 * at),
      reshape("merge", 0, at + 1, 2 + 2 * at),
    ]).flat();
    assert.equal(historyOf(0, reshapes, { 0: [8] })[0], 8);
  });
});

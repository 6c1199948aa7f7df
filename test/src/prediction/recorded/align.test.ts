// Tests that series keep their times and sizes on a common grid, and that the pieces of an export are joined.

import assert from "node:assert/strict";
import { align, type GridOptions, type NamedSamples } from "../../../../src/prediction/recorded/align.js";
import { joinPieces } from "../../../../src/prediction/recorded/pieces.js";
import { samplesOf } from "../forecast/samples.js";

const minuteMs = 60_000;
const gap = Number.NaN;

function series(name: string, from: number, every: number, values: readonly number[]): NamedSamples {
  const rows = values.map((value, at): [number, number] => [(from + at * every) * minuteMs, value]);
  return { name, samples: samplesOf(rows.filter(([, value]) => !Number.isNaN(value))) };
}

function grid(recorded: readonly NamedSamples[], options: Partial<GridOptions> = {}) {
  const aligned = align(recorded, { intervalMs: 5 * minuteMs, gaps: "hold", maxSlots: 100, ...options });
  if (!aligned.ok) throw new Error(aligned.why);
  return { ...aligned.value, rows: aligned.value.series.map(({ values }) => values.join(" ")) };
}

describe("alignment of recorded series", () => {
  it("keeps times and sizes, and reports series that begin late or end early", () => {
    const { rows, notes, unknownShare } = grid([series("late", 10, 5, [1, 2]), series("early", 0, 5, [900, 900, 900])]);
    assert.deepEqual(rows, ["0 0 1 2", "900 900 900 0"]);
    assert.match(notes.join(), /"late" and 1 more: .*part of the period/);
    assert.equal(unknownShare.toFixed(2), "0.25");
  });

  it("repeats coarse samples, averages fine ones, and does not flatten offset ones", () => {
    const recorded = [
      series("coarse", 0, 10, [1, 9]),
      series("fine", 0, 2.5, [1, 3, 5, 7]),
      series("offset", 2, 5, [0, 8, 0]),
    ];
    assert.deepEqual(grid(recorded).rows, ["1 1 9 9", "2 6 0 0", "0 8 0 0"]);
  });

  it("fills gaps as configured, and keeps the series aligned when it skips them", () => {
    const recorded = [series("a", 0, 5, [3, 4, gap, gap, 8]), series("b", 0, 5, [1, 1, 2, gap, 5])];
    assert.deepEqual(grid(recorded).rows, ["3 4 4 4 8", "1 1 2 2 5"]);
    assert.deepEqual(grid(recorded, { gaps: "zero" }).rows, ["3 4 0 0 8", "1 1 2 0 5"]);
    assert.deepEqual(grid(recorded, { gaps: "skip" }).rows, ["3 4 4 8", "1 1 2 5"]);
  });

  it("rejects disjoint series and a trace without load, and leaves out a single sample", () => {
    const [usable, single] = [series("a", 0, 5, [1, 2]), series("single", -9000, 5, [1])];
    assert.throws(() => grid([usable, series("b", 9000, 5, [1, 2])]), /not overlap: "a" ends.* "b" begins/);
    assert.throws(() => grid([series("a", 0, 5, [0, 0])]), /zero or unknown/);
    assert.throws(() => grid([single]), /fewer than two samples/);
    assert.match(grid([usable, single]).notes.join(), /^series "single": left out/);
  });

  it("joins pieces in any order, but not different loads of the same name", () => {
    const pieces = [series("a", 25, 5, [6, 7]), series("a", 0, 5, [1, 2, 0.5]), series("a", 5, 5, [2, 3, 4, 5])];
    assert.deepEqual(grid(joinPieces(pieces)).rows, ["1 2 3 4 5 6 7"]);
    assert.equal(joinPieces([series("a", 0, 5, [1, 2, 3]), series("a", 0, 5, [4, 5, 6])]).length, 2);
  });
});

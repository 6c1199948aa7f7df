import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { compare, type ShownDay, summaryOf } from "../../../scripts/lab/demo/figures.js";
import { Meter } from "../../../scripts/lab/replay/meter.js";
import type { Snapshot } from "../../../scripts/lab/replay/trial.js";
import { type Outcome, secondsOf } from "./load/answers.js";

function dayOf(loads: readonly (readonly number[])[], missed: number): ShownDay {
  const outcomes = Array.from(
    { length: 100 },
    (_, at): Outcome => [0, at < missed ? 400 : 2, at < missed / 2 ? "OVERLOADED" : undefined],
  );
  const meter = new Meter(() => secondsOf(loads.length, outcomes));
  const snapshots = loads.map(
    (each) =>
      ({ loads: new Map(each.map((load, at) => [`n${at}`, load])), running: each.length }) as unknown as Snapshot,
  );
  return { result: { meter, snapshots }, course: { cameEarly: () => 1, cameLate: () => 0 } };
}

describe("the demo's figures", () => {
  it("compare overload and node counts", () => {
    const figures = compare(dayOf([[40], [40, 45]], 0), dayOf([[60], [40, 45, 0]], 7), 50);
    strictEqual(summaryOf(figures), "With forecasts 0 of 100 queries were delayed or rejected, without them 7 of 100.");
    const { rows } = figures;
    deepStrictEqual(rows.slice(0, 3), [
      ["queries delayed or rejected", "0 of 100", "7 of 100"],
      ["time with an overloaded node", "0 %", "50 %"],
      ["average node count", "1.5", "2.0"],
    ]);
  });
});

import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { warningsAfter, warningsBefore } from "../../../scripts/lab/demo/busy.js";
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
  it("come with a warning if the machine is busy", () => {
    const lateIn = (count: number) => Array.from({ length: 20 }, (_, at) => ({ isLate: at < count }));
    const warnings = [warningsBefore(1.9), warningsBefore(0.4), warningsAfter(lateIn(2)), warningsAfter(lateIn(3))];
    deepStrictEqual(
      warnings.map(({ length }) => length),
      [0, 1, 0, 1],
    );
  });

  it("compare overload and node counts", () => {
    const figures = compare(dayOf([[40], [40, 45]], 0), dayOf([[60], [40, 45, 0]], 7), dayOf([[9, 9, 9]], 1), 50);
    strictEqual(
      summaryOf(figures),
      "With forecasts: on average 1.5 nodes and 0.0 % of the queries delayed or rejected. Reacting: 2.0 nodes and 7.0 %. Fixed: 3.0 nodes and 1.0 %.",
    );
    const { rows } = figures;
    deepStrictEqual(rows.slice(0, 3), [
      ["queries delayed or rejected", "0.0 %", "7.0 %", "1.0 %"],
      ["time with an overloaded node", "0 %", "50 %", "0 %"],
      ["average node count", "1.5", "2.0", "3.0"],
    ]);
  });
});

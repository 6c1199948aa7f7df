import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { loadLine, resultRows, warningsAfter, warningsBefore } from "../../../tools/lab/demo/screen.js";
import { burstsOf, launchOf } from "../../../tools/lab/launch/conditions.js";
import {
  announcedRow,
  burstsRow,
  hasPassed,
  measuredRows,
  type Run,
  scoreOf,
  unannouncedRow,
} from "../../../tools/lab/launch/score.js";
import type { Observed } from "../../../tools/lab/launch/trial.js";
import { Recorder, type SecondStats } from "../../../tools/lab/load/statistics.js";

/** 100 requests in each second. In an `s` three of them are slow, and in an `X` three fail. In an `x` one fails. */
function secondsOf(line: string, length: number): readonly SecondStats[] {
  const recorder = new Recorder(0);
  for (const [second, mark] of [...line.padEnd(length, ".")].entries())
    for (let count = 0; count < 100; count++) {
      const dueMs = 1000 * second + count;
      const code = count < (mark === "X" ? 3 : Number(mark === "x")) ? "OVERLOADED" : undefined;
      const endedMs = dueMs + (mark === "s" && count < 3 ? 400 : 2);
      recorder.record({ client: 0, isWrite: false, dueMs, sentMs: dueMs, endedMs, code });
    }
  return recorder.until(1000 * length);
}

function runOf(hot: string, more: Partial<Observed> = {}, conditions = launchOf({ notice: 2, seconds: 70 })): Run {
  const seconds = { hot: secondsOf(hot, conditions.seconds), others: secondsOf("", conditions.seconds) };
  return {
    conditions,
    observed: { ...seconds, transfers: [], fragments: 16, hotFragments: 5, hotNodes: 4, plan: "", ...more },
  };
}

const movesAt = (atS: number, length: number): Observed["transfers"] =>
  Array.from({ length }, () => ({ atS, atMs: 0, fragment: 1, from: "n1", to: "n2", why: "" }));

describe("the check of a launch", () => {
  it("counts a second as a violation if over 1 % of its requests fail or are slow", () => {
    const { observed, conditions } = runOf("..sXx.");
    deepStrictEqual(scoreOf(observed, conditions, 2, 6), {
      line: "sXX.",
      requests: 800,
      failed: 4,
      violations: 2,
      moves: 0,
    });
  });

  it("fails an announced launch for one failure, a fourth violation or a 25th fragment", () => {
    const runs = [runOf("..sss"), runOf("x"), runOf("..ssss"), runOf("", { hotFragments: 25 })];
    deepStrictEqual(
      runs.map((run) => hasPassed([announcedRow("", run)])),
      [true, false, false, false],
    );
  });

  it("allows an unannounced launch to fail only its own requests, and only for a minute", () => {
    const runs = [runOf("X".repeat(62)), runOf("X".repeat(63)), runOf("", { others: secondsOf("...x", 72) })];
    deepStrictEqual(
      runs.map((run) => hasPassed([unannouncedRow(run)])),
      [true, false, false],
    );
  });

  it("needs the unannounced run to have violations, and four times those of the announced one", () => {
    const pairs = [
      ["..s", "..XXXX"],
      ["..ss", "..XXXX"],
      ["", ""],
    ] as const;
    deepStrictEqual(
      pairs.map(([one, other]) => hasPassed(measuredRows(runOf(one), runOf(other)))),
      [true, false, false],
    );
  });

  it("judges only the last two cycles of bursts", () => {
    const passes = (line: string, more: Partial<Observed>) => hasPassed([burstsRow(runOf(line, more, burstsOf(3)))]);
    strictEqual(passes("X".repeat(75), { transfers: movesAt(71, 99) }), true);
    strictEqual(passes("X".repeat(76), {}), false);
    strictEqual(passes("", { transfers: movesAt(72, 21) }), false);
    strictEqual(passes("", { fragments: 61 }), false);
  });
});

describe("the demo's figures", () => {
  it("come with a warning if the machine is busy", () => {
    const lateIn = (count: number) => Array.from({ length: 20 }, (_, at) => ({ isLate: at < count }));
    const warnings = [warningsBefore(1.9), warningsBefore(0.4), warningsAfter(lateIn(2)), warningsAfter(lateIn(3))];
    deepStrictEqual(
      warnings.map(({ length }) => length),
      [0, 1, 0, 1],
    );
  });

  it("compare the two clusters", () => {
    const sides = [
      { title: "announced", ...runOf("", { transfers: movesAt(1, 4) }) },
      { title: "reactive", ...runOf("..XXs", { transfers: movesAt(9, 2), hotNodes: 1 }) },
    ];
    match(loadLine(2, sides), /0 s +720\/s .* 200\/s, t05 on 4 nodes, 0 failed .* 197\/s, t05 on 1 node, 6 failed$/);
    deepStrictEqual(
      resultRows(sides).map((row) => row.slice(1)),
      [
        ["0 of 14,000", "6 of 14,000"],
        ["0 of 70", "3 of 70"],
        ["4, 0", "0, 2"],
        ["5, 4", "5, 1"],
      ],
    );
  });
});

// What docs/operate/backtests.md promises about the scaling of traces and the thresholds of a recommendation.

import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Command } from "commander";
import { learningStepsOf } from "../../actors/backtest/nodes/study.js";
import { type Flags, withBacktestOptions } from "../../scripts/cli/backtest-flags.js";
import { scalingSetupOf } from "../../scripts/cli/backtest-scaling.js";
import { traceSubject } from "../../scripts/cli/backtest-trace.js";

describe("the manual on backtests", () => {
  let folder = "";
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "foreshard-traces-"));
    for (const [name, size] of Object.entries({ small: 1, large: 9 })) {
      const rows = Array.from({ length: 600 }, (_, at) => `${1_780_000_000 + 300 * at},${size * (1 + 2 * (at % 2))}`);
      await writeFile(join(folder, `${name}.csv`), `time,${name}\n${rows.join("\n")}\n`);
    }
  });
  after(() => rm(folder, { recursive: true }));

  async function inputOf(...words: readonly string[]) {
    const flags = withBacktestOptions(new Command()).parse(words, { from: "user" }).opts<Flags>();
    const { subject, trial } = await traceSubject(`${join(folder, "small.csv")},${join(folder, "large.csv")}`, flags);
    return { subject, trial, scenario: scalingSetupOf(subject, flags).scenario };
  }

  it("scales the peak to --fill of --nodes", async () => {
    const { subject } = await inputOf("--nodes", "10", "--fill", "0.4");
    assert.equal(Math.max(...subject.load).toFixed(2), "4.00");
  });

  it("gives files equal shares unless their sizes are kept, and holds them at their means with --steady", async () => {
    const firstValues = async (...words: readonly string[]) =>
      (await inputOf(...words)).trial.recorded.map(({ values }) => Math.round(values[0] ?? 0));
    assert.deepEqual(await firstValues(), [9, 9]);
    assert.deepEqual(await firstValues("--keep-sizes"), [1, 9]);
    assert.deepEqual(await firstValues("--keep-sizes", "--steady"), [2, 18]);
  });

  it("limits the disks of a trace only with --disk-gib", async () => {
    assert.equal((await inputOf()).scenario.stored, undefined);
    assert.notEqual((await inputOf("--disk-gib", "1000")).scenario.stored, undefined);
  });

  it("learns for eight days, or for half of a history under ten days", () => {
    assert.deepEqual(
      [21, 10, 8].map((days) => learningStepsOf(days, 86_400_000)),
      [8, 8, 4],
    );
  });
});

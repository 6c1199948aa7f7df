// What docs/operate/backtests.md promises about the options of a replay.

import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Meter } from "../../tools/lab/replay/meter.js";
import { type PreparedReplay, parseOptions, prepareReplay } from "../../tools/lab/replay/options.js";
import { codeIn, pageText, rowsUnder } from "../project/docs/pages.js";
import { times } from "../src/data/query/costly.js";
import { secondsOf } from "../tools/lab/load/answers.js";

const hourMs = 3_600_000;

describe("the manual on replays", () => {
  let folder = "";
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "foreshard-replay-"));
    const rows = times(24 * 12, (hour) =>
      [1_780_000_000 + 3600 * hour, ...times(5, () => 13 - Math.abs((hour % 24) - 12))].join(),
    );
    await writeFile(join(folder, "load.csv"), `time,a,b,c,d,e\n${rows.join("\n")}\n`);
  });
  after(() => rm(folder, { recursive: true }));

  function prepared(...words: readonly string[]): Promise<PreparedReplay> {
    const { argv } = process;
    process.argv = ["node", "replay", "--trace", join(folder, "load.csv"), ...words];
    try {
      return prepareReplay(parseOptions());
    } finally {
      process.argv = argv;
    }
  }

  /** The load of each hour of a day, of one client group or of all. */
  function dayOf({ demand, options }: PreparedReplay, group?: number): number[] {
    const streams = demand.streams.filter(({ region }) => region === (group ?? region));
    return times(24, (hour) => streams.reduce((sum, one) => sum + demand.rate(one, options.fromMs + hour * hourMs), 0));
  }

  const checks: Readonly<Record<string, () => Promise<void>>> = {
    async "--fill"() {
      const replay = await prepared("--fill", "0.5", "--nodes", "4", "--ceiling", "100", "--lag-hours", "0");
      assert.equal(Math.round(Math.max(...dayOf(replay))), 200);
    },
    async "--lag-hours"() {
      const replay = await prepared("--lag-hours", "5");
      const [first = 0, second = 0] = [0, 1]
        .map((group) => dayOf(replay, group))
        .map((day) => day.indexOf(Math.max(...day)));
      assert.equal((second - first + 24) % 24, 5);
    },
    async "--speed"() {
      const [usual, slow] = [(await prepared()).options, (await prepared("--speed", "6")).options];
      assert.deepEqual([usual.speed, usual.policy.roundMs, slow.sampleMs / usual.sampleMs], [600, 500, 100]);
      assert.ok(Number(slow.policy.roundMs) > 500);
      const notes = async (speed: string) => (await prepared("--nodes", "2..4", "--speed", speed)).notes.length;
      assert.deepEqual([await notes("100"), await notes("101")], [0, 1]);
    },
    async "--fragment-mib"() {
      const { rows, rowBytes } = (await prepared("--fragment-mib", "2")).options;
      assert.equal(rows * rowBytes, 2 * 2 ** 20);
    },
    async "--copy-rate"() {
      const { copyRate, policy } = (await prepared("--copy-rate", "3")).options;
      assert.deepEqual([copyRate, policy.prices], [3, { copyBytesPerSecond: 3 * 2 ** 20 }]);
    },
    async "--past-days"() {
      const daysOf = ({ options }: PreparedReplay): number => (options.pastMs * options.speed) / 24 / hourMs;
      assert.deepEqual([await prepared(), await prepared("--past-days", "0")].map(daysOf), [7, 0]);
    },
    async "--splits"() {
      const splits = [await prepared(), await prepared("--splits")].map(({ options }) => options.policy.splits);
      assert.deepEqual(splits, [false, true]);
    },
  };

  for (const option of rowsUnder(pageText("docs/operate/backtests.md"), "Read a replay").flatMap(([cell]) =>
    codeIn(cell),
  ))
    it(`gives ${option} its effect`, () => checks[option]?.() ?? assert.fail("no check"));

  it("takes the first four series of a file", async () => {
    assert.deepEqual((await prepared()).names, ["load/a", "load/b", "load/c", "load/d"]);
    assert.equal((await prepared("--series", "5")).names.length, 5);
  });

  it("counts a p99 above 50 ms as a violation, unless the generator lagged by over 25 ms", () => {
    const isViolated = (latencyMs: number, lagMs: number): boolean =>
      new Meter(() => secondsOf(1, [[0, latencyMs]]).map((second) => ({ ...second, lagMs }))).window(0).isViolated;
    assert.deepEqual([isViolated(47, 0), isViolated(53, 25), isViolated(53, 26)], [false, true, false]);
  });
});

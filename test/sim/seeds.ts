// Turns simulator seeds into tests that run on all cores.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Piscina } from "piscina";
import { passed, describe as text } from "../../tools/lab/workload/verdict.js";
import { assertReadsPlanned } from "./check/blocking-reads.js";
import { maxMutantSeeds, mutants, secondsFor, seedsFor } from "./mutants.js";
import type { RunReport } from "./run.js";
import type { SeedJob } from "./seed-thread.js";

export const freshSeconds = 20;
const mutantSeeds = 12;

export function mustPass(report: RunReport): void {
  const why = report.verdicts
    .filter((verdict) => !passed(verdict))
    .map((one) => `${text(one)}\n${one.violations.slice(0, 3).join("\n")}`);
  assert.ok(report.passed, `npm run simulate -- --seed ${report.seed} ${report.flags}\n${why.join("\n")}`);
}

interface PastFailure {
  readonly seed: number;
  readonly seconds: number;
  readonly nodes: number;
  readonly wild: boolean;
  readonly why: string;
}

/** Parses lines of `seed seconds nodes [wild] reason` from the source tree, because the build copies no text files. */
export function pastFailures(): PastFailure[] {
  const lines = readFileSync(join(process.cwd(), "test/sim/seeds.txt"), "utf8").split("\n");
  return lines
    .filter((line) => line !== "" && !line.startsWith("#"))
    .map((line) => {
      const [seed, seconds, nodes, ...rest] = line.split(" ");
      const wild = rest[0] === "wild";
      const why = rest.slice(wild ? 1 : 0).join(" ");
      return { seed: Number(seed), seconds: Number(seconds), nodes: Number(nodes), wild, why };
    });
}

/** Defers a failure until its own test awaits the result. */
async function settled(judged: Promise<void>): Promise<PromiseSettledResult<void>> {
  const [end] = await Promise.allSettled([judged]);
  return end;
}

export interface Simulations {
  run(job: SeedJob): Promise<RunReport>;
  /** Defines one test per case. All cases start with the first test, to keep every core busy. */
  together<Case>(cases: readonly Case[], title: (one: Case) => string, judge: (one: Case) => Promise<void>): void;
  passesAgain(failures: readonly PastFailure[]): void;
  passesFresh(groups: number, seedsInEach: number): void;
  passesCombined(seeds: readonly number[]): void;
  catches(names: readonly string[]): void;
}

/** Call inside `describe`. Registers hooks that start and stop the worker threads. */
export function simulations(): Simulations {
  let threads: Piscina<SeedJob, RunReport>;
  before(() => {
    threads = new Piscina({ filename: new URL("./seed-thread.js", import.meta.url).href });
  });
  after(() => threads.destroy());

  const run = (job: SeedJob): Promise<RunReport> => threads.run(job);

  function together<Case>(cases: readonly Case[], title: (one: Case) => string, judge: (one: Case) => Promise<void>) {
    let underWay: Map<Case, Promise<PromiseSettledResult<void>>> | undefined;
    for (const one of cases)
      it(title(one), async () => {
        underWay ??= new Map(cases.map((each) => [each, settled(judge(each))]));
        const end = await underWay.get(one);
        assert.ok(end !== undefined);
        if (end.status === "rejected") throw end.reason;
      });
  }

  return {
    run,
    together,
    passesAgain(failures) {
      it("has past failures to try", () => assert.ok(failures.length > 0));
      together(
        failures,
        ({ seed, why }) => `passes seed ${seed} again: ${why}`,
        async ({ seed, seconds, nodes, wild }) => mustPass(await run({ seed, seconds, nodes, wild })),
      );
    },
    passesFresh(groups, seedsInEach) {
      const fresh = Math.floor(Math.random() * 1_000_000_000);
      together(
        Array.from({ length: groups }, (_, index) => fresh + index * seedsInEach),
        (first) => `passes the fresh seeds from ${first} on`,
        async (first) => {
          const seeds = Array.from({ length: seedsInEach }, (_, index) => first + index);
          const reports = await Promise.all(seeds.map((seed) => run({ seed, seconds: freshSeconds, nodes: 5 })));
          for (const report of reports) mustPass(report);
        },
      );
    },
    passesCombined(seeds) {
      together(
        seeds,
        (seed) => `passes seed ${seed} of the combined workload`,
        async (seed) => {
          const report = await run({ seed, seconds: 12, nodes: 5, combined: true });
          mustPass(report);
          if (report.cache !== undefined) assertReadsPlanned(report.cache);
        },
      );
    },
    catches(names) {
      together(
        names,
        (name) => `catches the mutant ${name}`,
        async (name) => {
          const mutant = mutants.find((one) => one.name === name);
          assert.ok(mutant !== undefined);
          const seeds = seedsFor(1, maxMutantSeeds, mutant).slice(0, mutantSeeds);
          for (const seed of seeds)
            if (!(await run({ seed, seconds: secondsFor(mutant), nodes: 5, mutant: name })).passed) return;
          assert.fail(`the seeds ${seeds.join(", ")} did not notice it`);
        },
      );
    },
  };
}

// Turns simulator seeds into tests that run on all cores.

import assert from "node:assert/strict";
import { availableParallelism } from "node:os";
import { Piscina } from "piscina";
import { passed, describe as text } from "../../tools/lab/workload/verdict.js";
import { isCaughtBy, type Mutant, maxMutantSeeds, secondsFor, seedsFor } from "./mutants.js";
import type { RunReport } from "./run.js";
import type { SeedJob } from "./seed-thread.js";

export function mustPass(report: RunReport): void {
  const why = report.verdicts
    .filter((verdict) => !passed(verdict))
    .map((one) => `${text(one)}\n${one.violations.slice(0, 3).join("\n")}`);
  assert.ok(report.passed, `npm run simulate -- --seed ${report.seed} ${report.flags}\n${why.join("\n")}`);
}

/** The budget is CPU time, so that a busy machine runs as many seeds as an idle one. */
interface Budget {
  readonly cpuSeconds: number;
  readonly minSeeds: number;
}

export interface Simulations {
  run(job: SeedJob): Promise<RunReport>;
  /** Runs consecutive seeds from a random one on, until the budget is spent. Each must pass. */
  passFresh(job: Omit<SeedJob, "seed">, budget: Budget): Promise<readonly RunReport[]>;
  /** Defines one test for each mutant. */
  catches(mutants: readonly Mutant[]): void;
}

/** CPU time of this process, including its worker threads. */
function usedCpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

/** Call inside `describe`. Registers hooks that start and stop the worker threads. */
export function simulations(): Simulations {
  let threads: Piscina<SeedJob, RunReport>;
  before(() => {
    threads = new Piscina({
      filename: new URL("./seed-thread.js", import.meta.url).href,
      maxThreads: availableParallelism(),
      // As for the processes of `main.ts`.
      resourceLimits: { maxYoungGenerationSizeMb: 192 },
    });
  });
  after(() => threads.destroy());

  const run = (job: SeedJob): Promise<RunReport> => threads.run(job);

  async function passFresh(job: Omit<SeedJob, "seed">, { cpuSeconds, minSeeds }: Budget): Promise<RunReport[]> {
    const first = Math.floor(Math.random() * 1_000_000_000);
    const endSeconds = usedCpuSeconds() + cpuSeconds;
    const reports: RunReport[] = [];
    let next = first;
    async function runInTurn(): Promise<void> {
      while (next < first + minSeeds || usedCpuSeconds() < endSeconds) {
        const seed = next++;
        reports.push(
          await run({ ...job, seed }).catch((cause) => Promise.reject(new Error(`seed ${seed} threw`, { cause }))),
        );
      }
    }
    await Promise.all(Array.from({ length: availableParallelism() }, runInTurn));
    const flags = Object.entries(job).map(([name, value]) => (value === true ? `--${name}` : `--${name} ${value}`));
    console.log(`\nnpm run simulate -- --seeds ${first}..${next - 1} ${flags.join(" ")}`);
    reports.forEach(mustPass);
    return reports;
  }

  async function isCaught(mutant: Mutant): Promise<boolean> {
    for (const seed of seedsFor(1, maxMutantSeeds, mutant))
      if (isCaughtBy(await run({ seed, seconds: secondsFor(mutant), nodes: 5, mutant: mutant.name }))) return true;
    return false;
  }

  function catches(mutants: readonly Mutant[]): void {
    // All searches start with the first test, to keep every core busy. Each failure waits for its own test.
    let searches: readonly Promise<unknown>[] | undefined;
    for (const [at, { name }] of mutants.entries())
      it(`catches the mutant ${name}`, async () => {
        searches ??= mutants.map((mutant) => isCaught(mutant).catch((error: unknown) => error));
        assert.equal(await searches[at], true);
      });
  }

  return { run, passFresh, catches };
}

// Runs the limits profile in rounds. Workloads fill tables, which are audited, exposed to a fault, read again and
// deleted. After a violation the run continues on a new cluster, so that one bug does not cause or hide others.

import { type Random, seededRandom } from "../../../src/base/kernel/random.js";
import type { LimitsOptions } from "../chaos/options.js";
import { type Cleanup, createCleanup } from "../live/cleanup.js";
import { printProgress, secondsText } from "../live/figures.js";
import { reset } from "../soak/reset.js";
import { describe, passed } from "../workload/verdict.js";
import { audit, checkDeletion, expectReadable } from "./audit.js";
import { longestStallMs, shortestStallMs } from "./outages.js";
import { faults, planRounds, type Round } from "./plan.js";
import { Testbed } from "./testbed.js";
import { TrackedTable } from "./tracked-table.js";
import { Verdicts } from "./verdicts.js";
import { exclusiveWorkloads, workloads } from "./workloads.js";

/** An exclusive workload is slow, so it starts only if this much time is left. */
const exclusiveRoundMs = 45_000;

export async function runLimitsProfile(options: LimitsOptions, cleanup: Cleanup): Promise<boolean> {
  const run = new LimitsRun(options, cleanup);
  const done = await run.play();
  const { seed, parts, isJson } = options;
  const omitted = parts.filter((name) => !done.has(name));
  const verdicts = run.verdicts.results();
  if (isJson) process.stdout.write(`${JSON.stringify({ seed, omitted, verdicts }, null, 2)}\n`);
  for (const verdict of verdicts) printProgress([describe(verdict), ...verdict.violations].join("\n  "));
  if (omitted.length > 0) printProgress(`not reached in this time: ${omitted.join()}`);
  const hasPassed = verdicts.length > 0 && verdicts.every(passed);
  printProgress(`${hasPassed ? "passed" : "FAILED"}: ${done.size} workloads and faults (seed ${seed})`);
  return hasPassed;
}

function isExclusive(round: Round): boolean {
  return round.workloads.some((name) => name in exclusiveWorkloads);
}

class LimitsRun {
  private readonly startMs = performance.now();
  private readonly log = (line: string): void => printProgress(`${secondsText(this.elapsedMs()).padStart(9)}  ${line}`);
  readonly verdicts = new Verdicts(this.log);
  private bed: Testbed | undefined;
  /** The number of violations when `bed` was started. */
  private earlierViolations = 0;

  constructor(
    private readonly options: LimitsOptions,
    private readonly cleanup: Cleanup,
  ) {}

  /** Returns the parts that were run. */
  async play(): Promise<ReadonlySet<string>> {
    const { seed, parts, durationMs } = this.options;
    const done = new Set<string>();
    const hasShortRounds = !planRounds(seed, parts).every(isExclusive);
    for (let pass = 0; pass === 0 || durationMs !== undefined; pass++)
      for (const round of planRounds(seed + pass, parts)) {
        if (this.leftMs() <= 0) return done;
        if (isExclusive(round) && hasShortRounds && this.leftMs() < exclusiveRoundMs) continue;
        const names = [...round.workloads, round.fault ?? []].flat();
        this.log(`round: ${names.join()}`);
        await this.playRound(round, seededRandom(seed + pass));
        for (const name of names) done.add(name);
      }
    return done;
  }

  private async playRound({ workloads: names, fault }: Round, random: Random): Promise<void> {
    if (isExclusive({ workloads: names })) await this.discardBed();
    let bed = await this.intactBed();
    let tables = (await Promise.all(names.map((name) => this.fill(bed, name, random.fork(name))))).flat();
    if (fault === undefined || this.isSuspect()) {
      await Promise.all(tables.map(checkDeletion));
      tables = [];
    }
    if (fault === undefined) return this.discardBed();
    bed = await this.intactBed();
    await this.verdicts.check("recovery", fault, () => this.disturb(bed, fault, tables, random.fork(fault)));
    if (faults[fault]?.isPermanent) await this.discardBed();
    else if (!this.isSuspect()) await this.verdicts.check("deletes", `after ${fault}`, () => reset(bed.db, new Set()));
  }

  private async fill(bed: Testbed, name: string, random: Random): Promise<readonly TrackedTable[]> {
    let tables: readonly TrackedTable[] = [];
    await this.verdicts.check("replies", name, async () => {
      tables = (await (workloads[name] ?? exclusiveWorkloads[name])?.({ bed, random })) ?? [];
    });
    await Promise.all(tables.map(audit));
    this.log(`checked ${name}`);
    return tables;
  }

  private async disturb(bed: Testbed, name: string, filled: readonly TrackedTable[], random: Random): Promise<void> {
    const fault = faults[name];
    if (fault === undefined) throw new Error(`there is no fault ${name}`);
    const table = await TrackedTable.create({ bed, random }, "observed", { partitioning: "range" });
    await table.grow(5);
    const tables = [...filled, table];
    const observers = await fault.inject({ bed, random, table, tables, stallMs: this.stallMs(name) });
    this.log(`injected ${name}`);
    await observers.check(name, fault.losesLog === true);
    await Promise.all(
      tables.map(async (one) => {
        if (await this.verdicts.check("reads", `${one.name} after ${name}`, () => expectReadable(one)))
          await checkDeletion(one);
      }),
    );
  }

  /** The seed chooses one of the two stalls to be the longest, if the run has time for it. */
  private stallMs(fault: string): number {
    const isLong = (fault === "natsStall") === (this.options.seed % 2 === 1) && this.leftMs() > longestStallMs;
    return isLong ? longestStallMs : shortestStallMs;
  }

  private async intactBed(): Promise<Testbed> {
    if (this.isSuspect()) await this.discardBed();
    if (this.cleanup.hasStarted()) throw new Error("the run was interrupted");
    if (this.bed !== undefined) return this.bed;
    const cleanup = createCleanup();
    this.cleanup.later(cleanup.all);
    this.earlierViolations = this.verdicts.violationCount();
    this.bed = await Testbed.open(cleanup, { ...this.options, verdicts: this.verdicts, log: this.log });
    return this.bed;
  }

  private async discardBed(): Promise<void> {
    await this.bed?.cleanup.all();
    this.bed = undefined;
  }

  private isSuspect(): boolean {
    return this.verdicts.violationCount() > this.earlierViolations;
  }

  private elapsedMs(): number {
    return performance.now() - this.startMs;
  }

  private leftMs(): number {
    return (this.options.durationMs ?? Number.POSITIVE_INFINITY) - this.elapsedMs();
  }
}

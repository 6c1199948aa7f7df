#!/usr/bin/env node
// Runs rounds of the combined workload, scaling and faults on one cluster. Exits with 0 only if all checkers pass, the
// long-lived processes survive, and resource use levels off. Speed is not judged.

import { writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { Command, Option } from "commander";
import { formatDuration } from "../../../src/base/text/duration.js";
import { provenance } from "../comparison/provenance.js";
import { duration, wholeNumber } from "../live/arguments.js";
import { type Cleanup, runTrial, withCleanup } from "../live/cleanup.js";
import { printProgress, printTable } from "../live/figures.js";
import { processTreeOf } from "../live/processes.js";
import { growthFailures, type Sample, trendsOf } from "../soak/levels.js";
import { readResources } from "../soak/resources.js";
import { runRound } from "../soak/round.js";
import { evictStores, openTestbed, type Testbed } from "../soak/testbed.js";
import { describe, passed } from "../workload/verdict.js";

const sampleIntervalMs = 5000;
/** In a shorter run, heaps and logs are still filling during the second third. */
const minJudgedMs = 30 * 60_000;

const command = new Command("check soak")
  .description("Checks that memory, file descriptors, consumers and disk level off under load, scaling and faults.")
  .addOption(
    new Option("--duration <time>", "length of the run; growth is judged from 30m")
      .argParser(duration)
      .default(3_600_000, "1h"),
  )
  .addOption(new Option("--round <time>", "load and faults in each round").argParser(duration).default(90_000, "90s"))
  .option("--seed <number>", "random seed of the first round", wholeNumber, 1)
  .option("--json <file>", "save the results so far after each round, with the commit and the hardware")
  .option("--samples <file>", "save all samples as JSON after each round")
  .parse();
const options = command.opts<{ duration: number; round: number; seed: number; json?: string; samples?: string }>();
const origin = { command: commandLine(), ...(await provenance()) };
const isJudged = options.duration >= minJudgedMs;

/** The command that repeats this run, without the output files. */
function commandLine(): string {
  const values = { duration: `${options.duration / 1000}s`, round: `${options.round / 1000}s`, seed: options.seed };
  const given = Object.entries(values).filter(([name]) => command.getOptionValueSource(name) === "cli");
  return ["npm run check -- soak", ...given.map(([name, value]) => `--${name} ${value}`)].join(" ");
}

class Soak {
  private readonly samples: Sample[] = [];
  private readonly failures: string[] = [];
  private readonly totals = { rounds: 0, checks: 0, faults: 0 };
  private readonly startMs = performance.now();
  private isAborted = false;

  constructor(private readonly testbed: Testbed) {}

  async run(cleanup: Cleanup): Promise<boolean> {
    await this.save();
    const rounds = this.runRounds(cleanup).catch((error: unknown) => {
      this.isAborted = true;
      this.failures.push(`aborted after ${formatDuration(this.elapsedMs)}: ${error}`);
    });
    await Promise.all([rounds, this.sampleRepeatedly()]);
    if (isJudged && !this.isAborted) this.failures.push(...growthFailures(trendsOf(this.samples, options.duration)));
    await this.save();
    for (const failure of this.failures) printProgress(`FAILED: ${failure}`);
    if (this.failures.length > 0) return false;
    printProgress(`all checkers passed; ${isJudged ? "resource use levelled off" : "too short to judge resource use"}`);
    return true;
  }

  private get elapsedMs(): number {
    return Math.round(performance.now() - this.startMs);
  }

  /** A failed check does not end the run, because the remaining samples are still useful. */
  private async runRounds(cleanup: Cleanup): Promise<void> {
    let { survivors } = this.testbed;
    for (let seed = options.seed; seed === options.seed || this.elapsedMs < options.duration; seed++) {
      const { verdicts, faults } = await withCleanup(cleanup, (own) =>
        runRound(own, this.testbed, seed, options.round),
      );
      const alive = new Set((await processTreeOf(process.pid)).map(({ pid }) => pid));
      const failures = [
        ...verdicts
          .filter((one) => !passed(one))
          .map((one) => [describe(one), ...one.violations.slice(0, 3)].join("\n    ")),
        ...survivors.filter(({ pid }) => !alive.has(pid)).map(({ name }) => `${name} exited without being killed`),
      ];
      survivors = survivors.filter(({ pid }) => alive.has(pid));
      const checks = verdicts.reduce((sum, { judged }) => sum + judged, 0);
      this.totals.rounds++;
      this.totals.checks += checks;
      this.totals.faults += faults.length;
      const injected = faults.map(({ kind, name }) => `${kind} ${name}`).join(", ");
      printProgress(`${formatDuration(this.elapsedMs)}: seed ${seed}, ${checks} checks; ${injected}`);
      for (const failure of failures) printProgress(`  ${failure}`);
      this.failures.push(...failures.map((failure) => `seed ${seed}: ${failure}`));
      await this.save();
    }
  }

  private async sampleRepeatedly(): Promise<void> {
    for (let third = 1; third <= 3 && !this.isAborted; third++) {
      for (; this.elapsedMs < (third * options.duration) / 3 && !this.isAborted; await sleep(sampleIntervalMs)) {
        const atMs = this.elapsedMs;
        for (const reading of await readResources(this.testbed)) this.samples.push({ atMs, ...reading });
        await evictStores(this.testbed.cluster.dataDir);
      }
      this.printLevels(third);
    }
  }

  private printLevels(thirds: number): void {
    const times = [1, 2, 3].slice(0, thirds).map((third) => `to ${formatDuration((third * options.duration) / 3)}`);
    const hasVerdicts = isJudged && thirds === 3;
    const rows = trendsOf(this.samples, options.duration).map(({ resource, owner, levels, peak, verdict }) => [
      resource,
      owner,
      ...[...levels.slice(0, thirds), peak].map((value) => value?.toFixed(0) ?? "-"),
      ...(hasVerdicts ? [verdict] : []),
    ]);
    printTable(["lower quartile", "of", ...times, "peak", ...(hasVerdicts ? ["verdict"] : [])], rows);
  }

  private async save(): Promise<void> {
    const { totals, failures, samples } = this;
    const trends = trendsOf(samples, options.duration);
    const results = { ...origin, durationMs: options.duration, totals, failures, trends };
    if (options.json !== undefined) await writeFile(options.json, `${JSON.stringify(results, null, 2)}\n`);
    if (options.samples !== undefined) await writeFile(options.samples, JSON.stringify(samples));
  }
}

await runTrial(async (cleanup) => {
  const testbed = await openTestbed(cleanup);
  printProgress(`cluster ready; never killed: ${testbed.survivors.map(({ name }) => name).join(", ")}`);
  return new Soak(testbed).run(cleanup);
});

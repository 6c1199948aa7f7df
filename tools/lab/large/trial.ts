// Measures reads of the large table, and how a light client on cached rows fares during heavy work.

import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { Cleanup } from "../live/cleanup.js";
import { evictFromPageCache } from "../live/disk-usage.js";
import { mebibytes, percent, printProgress } from "../live/figures.js";
import { type Finding, requirement, target } from "../live/findings.js";
import { observing } from "../live/loops.js";
import { temporaryFolder } from "../live/trial-cluster.js";
import { orderTotalOf } from "../load/orders.js";
import { Clients } from "../load/processes.js";
import { errorsText, type Summary, sum, summarize, summaryText } from "../load/statistics.js";
import { type Distribution, gets } from "../load/workloads.js";
import { costOf, cpuFindings, jsonBytesOf, rateFinding } from "./bulk-cost.js";
import { LightClient } from "./light-client.js";
import { type LargeOptions, type Subject, tables } from "./subject.js";

const deadlineMs = 5000;
const probeSample = { callers: 4, seconds: 5 };
const progressMs = 10_000;
/** With fewer device reads, the share of page faults says nothing. */
const minJudgedReads = 1000;

export class LargeTrial<System extends Subject = Subject> {
  /** Gets per second. */
  readonly rates = new Map<Distribution, number>();
  private idle: Summary | undefined;
  private lightCores: number | undefined;
  private backupFolder: string | undefined;

  private constructor(
    private readonly cleanup: Cleanup,
    readonly subject: System,
    readonly options: LargeOptions,
    private readonly heavyClient: Clients,
    private readonly lightClient: LightClient,
  ) {}

  /** Fills the caches with uniform gets. */
  static async start<System extends Subject>(cleanup: Cleanup, subject: System, options: LargeOptions) {
    const heavy = { rows: options.rows, documents: "orders", deadlineMs, isVerified: false } as const;
    const heavyClient = await Clients.start(cleanup, await subject.addressOf(tables.large), heavy);
    const trial = new LargeTrial(cleanup, subject, options, heavyClient, await LightClient.start(cleanup, subject));
    await trial.read("uniform");
    return trial;
  }

  async gets(): Promise<Finding[]> {
    const { result, readBytes, reads, findings } = await this.read("uniform");
    const skewed = (await this.read("zipfian")).result;
    const kibibytes = readBytes / result.succeeded / 1024;
    const perGet = `${kibibytes.toFixed(1)} KiB in ${(reads / result.succeeded).toFixed(2)} reads`;
    const share = result.goodput / this.readLimit;
    return [
      requirement("no uniform get fails", errorsText(result), result.failed === 0, result),
      requirement("no Zipfian get fails", errorsText(skewed), skewed.failed === 0, skewed),
      requirement("a uniform get reads at most 32 KiB from the device", perGet, reads > 0 && kibibytes <= 32),
      target(
        "uniform gets reach 80 % of the disks' read limit",
        `${percent(share)} of ${this.readLimit}/s`,
        share >= 0.8,
      ),
      ...findings,
    ];
  }

  /** Looks up enough keys while `work` runs that those which miss the cache are twice the disks' limit. */
  async flooding(work: () => Promise<Finding[]>): Promise<Finding[]> {
    const { workload, keys } = this.subject.flood;
    const sample = await this.metered(() => this.heavyClient.run(workload, probeSample).then(summarize));
    const readsPerProbe = Math.min(keys, sample.reads / sample.result.succeeded);
    const rate = (2 * this.readLimit) / Math.max(keys / 2, readsPerProbe);
    const { limiter } = this.subject;
    const [readsBefore, startMs] = [limiter.usage().reads, performance.now()];
    const [seconds, findings] = await this.heavyClient.during(workload, { rate }, work);
    const reads = (1000 * (limiter.usage().reads - readsBefore)) / (performance.now() - startMs);
    const load = summarize(seconds.slice(0, -1));
    printProgress(`  lookups of ${keys} keys: ${summaryText(load)}`);
    const times = (load.sent * readsPerProbe) / this.readLimit;
    const measured = `${times.toFixed(1)} times; ${reads.toFixed(0)} device reads/s`;
    return [requirement("uncached reads are twice the disks' limit", measured, times >= 1.8, load), ...findings];
  }

  async sum(): Promise<Finding[]> {
    const { subject, options } = this;
    let expected = 0;
    for (let row = 0; row < options.rows; row++) expected += orderTotalOf(row);
    let reads = Number.NaN;
    const findings = await this.finishes(async () => {
      const readsBefore = subject.limiter.usage().reads;
      const total = await subject.sumOfTotals();
      if (total !== expected) throw new Error(`the sum is ${total} instead of ${expected}`);
      reads = (1000 * (subject.limiter.usage().reads - readsBefore)) / options.rows;
    });
    return [...findings, target("it makes at most 10 device reads per 1,000 rows", reads.toFixed(1), reads <= 10)];
  }

  async backup(): Promise<Finding[]> {
    const folder = join(await temporaryFolder(this.cleanup), "backup");
    this.backupFolder = folder;
    return this.bulk(() => this.subject.backUp(folder), "a backup", 12);
  }

  async restore(): Promise<Finding[]> {
    if (this.backupFolder === undefined) await this.backup();
    const { subject, options, backupFolder = "" } = this;
    await evictFromPageCache(backupFolder);
    const findings = await this.bulk(() => subject.restore(backupFolder), "a restore", 40);
    const rows = await subject.dropRestored();
    await rm(backupFolder, { recursive: true });
    return [...findings, requirement("it has all rows", String(rows), rows === options.rows)];
  }

  /** `bytesOf` returns the size of the documents that `work` has handled. */
  async bulk(
    work: () => Promise<unknown>,
    what: string,
    maxCpuPerGb: number,
    bytesOf = () => jsonBytesOf(this.options.rows),
  ): Promise<Finding[]> {
    const costs: Finding[] = [];
    this.lightCores ??= await this.lightClient.cores(this.options.seconds);
    const { lightCores } = this;
    const findings = await this.finishes(async () => {
      const cost = await costOf(this.subject, work);
      costs.push(rateFinding(cost, bytesOf()), ...cpuFindings(cost, lightCores, bytesOf(), what, maxCpuPerGb));
    });
    return [...findings, ...costs];
  }

  /** Runs a long operation beside the light client. One that exceeds the time limit continues in the background. */
  finishes(operation: () => Promise<unknown>): Promise<Finding[]> {
    const checkTime = (seconds: number): void => {
      if (seconds > this.options.timeout) throw new Error(`not within ${this.options.timeout} s`);
    };
    return this.besideLightClient(async () => {
      const startMs = performance.now();
      const error = await observing(operation(), checkTime).then(() => undefined, String);
      const seconds = `${((performance.now() - startMs) / 1000).toFixed(1)} s`;
      return [
        requirement("it finishes", error === undefined ? seconds : `after ${seconds}: ${error}`, error === undefined),
      ];
    });
  }

  async besideLightClient(work: () => Promise<Finding[]>): Promise<Finding[]> {
    const { lightClient, options } = this;
    this.idle ??= await lightClient.alone(options.seconds);
    const { result, findings } = await this.metered(() => lightClient.beside(work));
    const { load } = result;
    return [
      ...result.result,
      result.finding,
      target(
        "its p99 is within three times its idle value",
        `${load.overallP99Ms.toFixed(0)} ms; idle ${this.idle.p99Ms.toFixed(1)} ms`,
        load.overallP99Ms <= 3 * this.idle.p99Ms,
      ),
      ...findings,
    ];
  }

  private get readLimit(): number {
    return this.options.nodeReads * this.subject.servers;
  }

  private async read(distribution: Distribution) {
    const { callers, seconds } = this.options;
    const phase = await this.metered(() =>
      this.heavyClient.run({ ...gets, distribution }, { callers, seconds }).then(summarize),
    );
    printProgress(`  ${distribution} gets: ${summaryText(phase.result)}`);
    this.rates.set(distribution, phase.result.goodput);
    return phase;
  }

  /** Counts the device reads during `work`, and checks what must hold in every phase. */
  private async metered<T>(work: () => Promise<T>) {
    const { limiter, loopFaults, checkLeases } = this.subject;
    const [before, faultsBefore] = [limiter.usage(), await loopFaults?.()];
    const since = (field: keyof typeof before): number => limiter.usage()[field] - before[field];
    const report = (seconds: number): void =>
      printProgress(`  ${seconds.toFixed(0)} s: ${since("reads")} device reads, ${mebibytes(since("readBytes"))}`);
    const result = await observing(work(), report, progressMs);
    const [reads, readBytes, { oomKills }] = [since("reads"), since("readBytes"), limiter.usage()];
    const findings = [requirement("no out-of-memory kill so far", String(oomKills), oomKills === 0)];
    if (checkLeases) findings.push(await checkLeases());
    if (loopFaults && reads >= minJudgedReads) {
      const faults = sum([...(await loopFaults())].map(([pid, count]) => count - (faultsBefore?.get(pid) ?? 0)));
      const criterion = "event loops take under 1 % of the reads as page faults";
      findings.push(requirement(criterion, `${faults} of ${reads}`, faults < reads / 100));
    }
    return { result, reads, readBytes, findings };
  }
}

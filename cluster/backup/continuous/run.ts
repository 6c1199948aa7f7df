// Runs a continuous backup until it is stopped. Errors of the cluster are retried for as long as it takes. An error of
// the folder ends the run, and leaves the last checkpoint intact.

import { backupStopped } from "../../../src/control/ledger/backup-reports.js";
import { pause } from "../../bulk/retry.js";
import { type Client, FaultError } from "../../client/index.js";
import { loadHash } from "../../platform/hash.js";
import { ClusterCopy } from "../cluster/copy.js";
import { isOtherWriter } from "../faults.js";
import { createRateLimiter } from "../rate-limit.js";
import { isInBucket } from "../storage/location.js";
import { type Catalog, newFileName, readSettings } from "./catalog.js";
import { CatalogWriter } from "./catalog-writer.js";
import { type Coverage, coversAllTables } from "./coverage.js";
import { explainWriteError, type FolderOptions, inspectFiles, lockBackup, openCatalog } from "./folder.js";
import { identifyCluster, minPauseMs } from "./journals.js";
import { Recorder } from "./recorder.js";
import { Reporter } from "./reporter.js";
import { Scrubber } from "./scrubber.js";

export interface ContinuousOptions extends FolderOptions {
  /** Limits the copies of tables and the verification of files. Changes are read as fast as they arrive. */
  readonly rateBytes: number;
  /** Ends the backup, once it covers the writes that were acknowledged before. */
  readonly signal: AbortSignal;
  /** Called once this process is the only writer. */
  onOpened?(): void;
  /** Called after each checkpoint at which every table can be restored. */
  onCovered?(coverage: Coverage): void;
}

const checkpointEveryMs = 1000;
/** While a drop waits for the backup. */
const hurriedCheckpointMs = 100;
const retryAfterMs = 500;
const stopTimeoutMs = 10_000;
/** Shorter interruptions, such as a failover, are not worth reporting. */
const quietMs = 5000;

export async function runContinuousBackup(client: Client, options: ContinuousOptions): Promise<Coverage> {
  try {
    const cluster = await identifyCluster(client);
    const unlock = await lockBackup(options.folder);
    try {
      const writer = new CatalogWriter(options.folder);
      const coverage = await record(client, options, await openCatalog(options, cluster, writer), writer);
      await writer.release();
      return coverage;
    } finally {
      await unlock();
    }
  } catch (error) {
    throw explainWriteError(error, options.folder);
  }
}

async function record(
  client: Client,
  options: ContinuousOptions,
  catalog: Catalog,
  writer: CatalogWriter,
): Promise<Coverage> {
  const { folder } = options;
  const warn = (text: string): void => options.onWarning?.(text);
  options.onOpened?.();
  const lastSettings = catalog.settings.at(-1);
  const settings = lastSettings === undefined ? {} : await writer.unlessDeposed(readSettings(folder, lastSettings));
  const pace = createRateLimiter(options.rateBytes);
  const newName = (): string => newFileName(catalog, "cluster");
  const copy =
    catalog.tables === null ? new ClusterCopy({ client, folder, newName, warn }, catalog.cluster) : undefined;
  const recorder = new Recorder({ client, folder, catalog, writer, hash: await loadHash(), pace, cluster: copy, warn });
  const reporter = new Reporter(client, catalog, recorder, warn);
  const ending = new AbortController();
  const reporting = reporter.reportRepeatedly(ending.signal);
  void reporter.watchSettings(settings, ending.signal);
  void new Scrubber(folder, options.rateBytes, ending.signal).run((damage) => reporter.setDamage(damage));
  // A writer that cannot read the cluster gives way to one that may.
  void writer.keepRenewing(() => reporter.problem === undefined, ending.signal);
  // Listing a large bucket takes longer than the backup may pause.
  const failed = new AbortController();
  if (isInBucket(folder)) inspectFiles(folder, catalog, writer, ending.signal).catch((error) => failed.abort(error));
  const signal = AbortSignal.any([options.signal, failed.signal]);
  const loop = new Loop(recorder, reporter, { ...options, signal }, catalog);
  let isReplaced = false;
  try {
    await copy?.copyPlanning();
    void copy?.followPlanning(ending.signal);
    await loop.follow();
    failed.signal.throwIfAborted();
    await recorder.bases.close();
    await loop.catchUp();
    reporter.problem = backupStopped;
    return recorder.coverage;
  } catch (error) {
    isReplaced = isOtherWriter(error);
    const explained = explainWriteError(error, folder);
    reporter.problem = `the backup has failed: ${explained instanceof Error ? explained.message : explained}`;
    throw explained;
  } finally {
    ending.abort();
    await Promise.all([recorder.bases.close(), reporting, copy?.close()]);
    if (!loop.isOtherCluster && !isReplaced) await reporter.report();
  }
}

class Loop {
  isOtherCluster = false;
  private wasCovered = false;

  constructor(
    private readonly recorder: Recorder,
    private readonly reporter: Reporter,
    private readonly options: ContinuousOptions,
    private readonly catalog: Catalog,
  ) {}

  async follow(): Promise<void> {
    const { recorder, options } = this;
    const { signal } = options;
    let pauseMs = 0;
    for (let dueMs = 0; await this.pass(signal); await pause(Math.min(pauseMs, dueMs - performance.now()), signal)) {
      pauseMs = recorder.journals.nextPauseMs();
      if (performance.now() < dueMs - minPauseMs && !recorder.journals.isDropPending) continue;
      // A second pass makes the times of the first one final.
      if (!(await this.pass(signal))) return;
      await recorder.checkpoint();
      recorder.startCopies();
      await this.announce();
      dueMs = performance.now() + (recorder.journals.isDropPending ? hurriedCheckpointMs : checkpointEveryMs);
    }
  }

  /** A drop waits only for backups that the cluster knows, so the first report precedes `onCovered`. */
  private async announce(): Promise<void> {
    const { recorder, catalog } = this;
    const isCovered = coversAllTables(catalog);
    if (recorder.journals.isDropPending || (isCovered && !this.wasCovered)) await this.reporter.report();
    this.wasCovered = isCovered;
    if (isCovered) this.options.onCovered?.(recorder.coverage);
  }

  async catchUp(): Promise<void> {
    const late = new AbortController();
    const timer = setTimeout(() => late.abort(), stopTimeoutMs);
    try {
      // The first pass lists finished copies, whose first time is just after the latest write.
      for (let goalMs: number | undefined; await this.pass(late.signal); await pause(minPauseMs, late.signal)) {
        goalMs ??= this.recorder.latestMs + 1;
        await this.recorder.checkpoint();
        if (this.catalog.coveredMs >= goalMs) return;
      }
      this.options.onWarning?.("the cluster did not answer in time, so the last writes are not in the backup yet");
    } finally {
      clearTimeout(timer);
    }
  }

  /** Retries until a pass is complete. Returns false if the signal is aborted first. */
  private async pass(signal: AbortSignal): Promise<boolean> {
    const { recorder, reporter, options } = this;
    for (const startMs = performance.now(); !signal.aborted; await pause(retryAfterMs, signal)) {
      try {
        await recorder.pass(signal);
        if (reporter.problem !== undefined) options.onWarning?.("the backup continues");
        reporter.problem = undefined;
        return true;
      } catch (error) {
        if (signal.aborted) break;
        if (!(error instanceof FaultError)) throw error;
        this.isOtherCluster = error.detail.isOtherCluster === true;
        if (this.isOtherCluster || error.code === "FORBIDDEN") throw error;
        if (performance.now() < startMs + quietMs) continue;
        if (reporter.problem === undefined) options.onWarning?.(`the backup is waiting: ${error.message}`);
        reporter.problem = error.message;
      }
    }
    return false;
  }
}

// The slow work of a continuous backup: reports its progress to the cluster, and watches quotas and publications.
// Neither delays the reading of the journals, and a failure of either is only retried.

import { backupStopped, isRestorable } from "../../../src/control/ledger/backup-reports.js";
import { pause } from "../../bulk/retry.js";
import { type Client, FaultError } from "../../client/index.js";
import { settingsOf } from "../settings.js";
import type { Catalog, Settings } from "./catalog.js";
import type { Recorder } from "./recorder.js";
import { expectReport, isRolledBack } from "./rollback.js";
import { clockTimeOf } from "./timeline.js";

const reportEveryMs = 10_000;
/** A new gap, problem or clock jump is reported after at most this long. */
const checkEveryMs = 1000;
const deadlineMs = 3000;

export class Reporter {
  /** What keeps the journals from being read. */
  problem: string | undefined;
  private damage: string | undefined;
  private readonly startedMs = Date.now();
  private refusal: string | undefined;

  constructor(
    private readonly client: Client,
    private readonly catalog: Catalog,
    private readonly recorder: Recorder,
    private readonly warn: (text: string) => void,
  ) {}

  private get worstProblem(): string | undefined {
    return this.damage ?? this.problem ?? this.recorder.problem;
  }

  setDamage(damage: string | undefined): void {
    if (damage !== undefined && damage !== this.damage) this.warn(damage);
    this.damage = damage;
  }

  async reportRepeatedly(signal: AbortSignal): Promise<void> {
    let last = { atMs: Number.NEGATIVE_INFINITY, state: "" };
    while (await pause(checkEveryMs, signal)) {
      const { coverage } = this.recorder;
      const { coveredMs } = this.catalog;
      const clockMs = clockTimeOf(this.catalog, coveredMs);
      const isBehind = coverage.coveredUntilMs < clockMs - reportEveryMs;
      const isWell = this.worstProblem === undefined;
      const state = [coverage.gaps.length, isRestorable(coverage), isBehind, isWell, coveredMs - clockMs].join();
      if (state === last.state && performance.now() < last.atMs + reportEveryMs) continue;
      if (await this.report()) last = { atMs: performance.now(), state };
    }
  }

  /** Returns whether the cluster has stored the report. */
  async report(): Promise<boolean> {
    const { coverage } = this.recorder;
    const problem = this.worstProblem;
    const hasBegun = coverage.coveredUntilMs !== 0;
    if (!hasBegun && (problem === undefined || problem === backupStopped)) return false;
    try {
      if (await isRolledBack(this.client, this.catalog)) return false;
      expectReport(this.catalog, coverage.coveredUntilMs);
      await this.client.admin.reportBackup({
        name: this.catalog.name,
        ...(hasBegun ? coverage : { oldestMs: this.startedMs, coveredUntilMs: this.startedMs, gaps: [] }),
        ...(problem && { problem }),
        deadlineMs,
      });
      if (hasBegun) this.catalog.reportedMs = coverage.coveredUntilMs;
      return true;
    } catch (error) {
      if (!(error instanceof FaultError)) throw error;
      if (error.retry === "no" && error.message !== this.refusal)
        this.warn(`doctor cannot see this backup: ${error.message}`);
      this.refusal = error.message;
      return false;
    }
  }

  async watchSettings(saved: Settings, signal: AbortSignal): Promise<void> {
    let known = saved;
    do {
      const read = await settingsOf(this.client, { tables: this.catalog.tables ?? undefined }).catch(() => known);
      const now = { quotas: read.quotas ?? known.quotas, publications: read.publications ?? known.publications };
      if (JSON.stringify(now) !== JSON.stringify(known)) this.recorder.setSettings(now);
      known = now;
    } while (await pause(reportEveryMs, signal));
  }
}

// The last report of each continuous backup. The first control partition stores them, so that a backup's lag can be
// reported after its process has died.

import * as z from "zod";
import type { Immutable } from "../../base/kernel/immutable.js";

export const maxBackups = 32;
export const maxBackupGaps = 32;
export const maxProblemLength = 1024;
/** The `problem` in the last report of a backup that was stopped on purpose. */
export const backupStopped = "the backup was stopped";
/** A running backup reports every 10 seconds. */
const silentAfterMs = 15_000;

export const backupName = z.string().min(1).max(256);
export const backupTime = z.number().min(0).max(1e15);
export const backupGap = z.object({ fromMs: backupTime, toMs: backupTime });
export type BackupGap = Immutable<z.output<typeof backupGap>>;

export const backupProgress = z.object({
  name: backupName,
  coveredUntilMs: backupTime,
  oldestMs: backupTime,
  gaps: z.array(backupGap).max(maxBackupGaps),
  problem: z.string().max(maxProblemLength).optional(),
});
export type BackupProgress = Immutable<z.output<typeof backupProgress>>;

/** Decoding puts the fields in a fixed order. `reportedAtMs` is cluster time. */
export const backupReportSchema = backupProgress.extend({ reportedAtMs: z.number() });
export type BackupReport = Immutable<z.output<typeof backupReportSchema>>;

/** Until every table has been copied once, the period is empty: both of its ends are the time at which it began. */
export function isRestorable(period: Pick<BackupProgress, "oldestMs" | "coveredUntilMs">): boolean {
  return period.oldestMs < period.coveredUntilMs;
}

/** Whether the backup is running, but may still lack writes from before `timeMs`. */
export function isCatchingUp({ problem, reportedAtMs, coveredUntilMs }: BackupReport, timeMs: number): boolean {
  return problem !== backupStopped && reportedAtMs > timeMs - silentAfterMs && coveredUntilMs < timeMs;
}

/** Sorts the gaps, and joins the oldest ones if there are too many. Every given gap stays covered. */
export function boundedGaps(gaps: readonly BackupGap[]): readonly BackupGap[] {
  const sorted = [...gaps].sort((a, b) => a.fromMs - b.fromMs);
  if (sorted.length <= maxBackupGaps) return sorted;
  const oldest = sorted.splice(0, sorted.length - maxBackupGaps + 1);
  const toMs = oldest.reduce((latest, gap) => Math.max(latest, gap.toMs), 0);
  return [{ fromMs: oldest[0]?.fromMs ?? 0, toMs }, ...sorted];
}

// Health checks of continuous backups, from the reports that the cluster keeps even after a backup's process has died.

import * as z from "zod";
import type { Immutable } from "../../../src/base/kernel/immutable.js";
import { formatDuration } from "../../../src/base/text/duration.js";
import { backupProgress, isRestorable } from "../../../src/control/ledger/backup-reports.js";
import { thresholds } from "../tuning.js";
import type { Check } from "./checks.js";

export const backupHealth = backupProgress.extend({ reportAgeMs: z.number(), lagMs: z.number() });
export type BackupHealth = Immutable<z.output<typeof backupHealth>>;

const name = "backup";

export function backupChecks(backups: readonly BackupHealth[]): Check[] {
  return backups.flatMap((backup) => [progressCheck(backup), ...gapChecks(backup)]);
}

function progressCheck({ name: backup, oldestMs, coveredUntilMs, lagMs, reportAgeMs, problem }: BackupHealth): Check {
  const lag = `lag ${formatDuration(Math.max(0, lagMs))}`;
  const isUsable = isRestorable({ oldestMs, coveredUntilMs });
  const evidence = [
    isUsable ? `it can restore ${timeText(oldestMs)} to ${timeText(coveredUntilMs)}` : "not every table has a copy",
  ];
  if (isUsable && lagMs <= thresholds.lateBackupMs && problem === undefined)
    return { name, state: "well", found: `${backup} is up to date (${lag})`, remedy: "", evidence };
  const isSilent = reportAgeMs > thresholds.lateBackupMs;
  const why = problem ?? (isSilent ? `it has not reported for ${formatDuration(reportAgeMs)}` : "it is catching up");
  const remedy =
    problem === undefined && !isSilent
      ? "if the lag does not shrink, raise or omit --rate, or give the backup a faster machine"
      : `fix the cause and keep foreshard backup --continuous running, or retire it: foreshard backup --forget '${backup}'`;
  const state = lagMs > thresholds.veryLateBackupMs ? "wrong" : "warning";
  const found = `${backup} ${isUsable ? "is behind" : "cannot be restored yet"} (${lag}): ${why}`;
  return { name, state, found, remedy, evidence };
}

function gapChecks({ name: backup, gaps }: BackupHealth): Check[] {
  if (gaps.length === 0) return [];
  return [
    {
      name,
      state: "warning",
      found: `${backup} has ${gaps.length === 1 ? "a gap" : `${gaps.length} gaps`}, in which some tables cannot be restored`,
      remedy:
        "keep interruptions short and clocks synchronized; a gap is reported until it leaves the retention period",
      evidence: gaps.slice(-5).map(({ fromMs, toMs }) => `${timeText(fromMs)} to ${timeText(toMs)}`),
    },
  ];
}

function timeText(timeMs: number): string {
  return new Date(timeMs).toISOString();
}

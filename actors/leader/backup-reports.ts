// Records and lists the reports of continuous backups. `timeMs` is the cluster time.

import type { BackupLine } from "../../src/api/protocol/admin.js";
import { clockJumpMs } from "../../src/base/kernel/cluster-clock.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { type BackupProgress, maxBackups } from "../../src/control/ledger/backup-reports.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import type { ClusterView } from "../../src/control/ledger/view.js";

export function reportBackup(
  view: ClusterView,
  progress: BackupProgress,
  timeMs: number,
): Result<readonly LedgerEvent[]> {
  if (view.backups.size >= maxBackups && !view.backups.has(progress.name))
    return fail(
      "NOT_POSSIBLE",
      `the cluster already tracks ${maxBackups} backups; remove one with reportBackup({name, remove: true})`,
      { limit: maxBackups },
    );
  return ok([{ kind: "backupReported", report: { ...progress, reportedAtMs: Math.round(timeMs) } }]);
}

const aheadOfClock = "its last report is ahead of the cluster's clock, which was set back; it may lack recent writes";

/** A time in the future counts with its distance, so that a clock that was set back does not hide a dead backup. */
export function backupLines({ backups }: ClusterView, timeMs: number): readonly BackupLine[] {
  const isAhead = (thenMs: number): boolean => thenMs > timeMs + clockJumpMs;
  const since = (thenMs: number): number =>
    Math.round(isAhead(thenMs) ? thenMs - timeMs : Math.max(0, timeMs - thenMs));
  return [...backups.values()]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map((report) => ({
      ...report,
      ...(isAhead(report.coveredUntilMs) && { problem: report.problem ?? aheadOfClock }),
      reportAgeMs: since(report.reportedAtMs),
      lagMs: since(report.coveredUntilMs),
    }));
}

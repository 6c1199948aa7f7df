// Records and lists the reports of continuous backups. `timeMs` is the cluster time.

import { fail, ok, type Result } from "../../src/kernel/fault.js";
import { type BackupProgress, maxBackups } from "../../src/ledger/backup-reports.js";
import type { LedgerEvent } from "../../src/ledger/event.js";
import { unsupportedByCluster } from "../../src/ledger/node-versions.js";
import type { ClusterView } from "../../src/ledger/view.js";
import type { BackupLine } from "../../src/protocol/admin.js";

export function reportBackup(
  view: ClusterView,
  progress: BackupProgress,
  timeMs: number,
): Result<readonly LedgerEvent[]> {
  const unsupported = unsupportedByCluster(view, "backupReports", "reporting a backup");
  if (unsupported !== undefined) return unsupported;
  if (view.backups.size >= maxBackups && !view.backups.has(progress.name))
    return fail(
      "NOT_POSSIBLE",
      `the cluster already tracks ${maxBackups} backups; remove one with reportBackup({name, remove: true})`,
      { limit: maxBackups },
    );
  return ok([{ kind: "backupReported", report: { ...progress, reportedAtMs: Math.round(timeMs) } }]);
}

export function backupLines({ backups }: ClusterView, timeMs: number): readonly BackupLine[] {
  const since = (thenMs: number): number => Math.max(0, Math.round(timeMs - thenMs));
  return [...backups.values()]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map((report) => ({ ...report, reportAgeMs: since(report.reportedAtMs), lagMs: since(report.coveredUntilMs) }));
}

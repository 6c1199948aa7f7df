// Types for the progress that continuous backups report to the cluster. Times are milliseconds since 1970.

import type { Deadline } from "./table-types.js";

/** A period that cannot be restored. */
export interface BackupGap {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface BackupReport {
  /** Identifies the backup; at most 256 characters. */
  readonly name: string;
  /** The latest time that can be restored. */
  readonly coveredUntilMs: number;
  /** The earliest time that can be restored. It equals `coveredUntilMs` while nothing can be restored yet. */
  readonly oldestMs: number;
  /** Beyond 32 gaps, the cluster joins the oldest ones. */
  readonly gaps: readonly BackupGap[];
  /** What keeps the backup from making progress. The cluster stores the first 1,024 characters. */
  readonly problem?: string;
}

export type ReportBackupOptions = (BackupReport | { readonly name: string; readonly remove: true }) & Deadline;

export interface BackupInfo extends BackupReport {
  /** Cluster time of the report. */
  readonly reportedAtMs: number;
  /** Time since the report. It keeps growing if the backup process has stopped. */
  readonly reportAgeMs: number;
  /** Time since `coveredUntilMs`. */
  readonly lagMs: number;
}

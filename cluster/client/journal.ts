// Types of the operations by which a backup reads the logs of all tables.

import type { TableInfo } from "./cluster-types.js";

export interface JournalTable extends TableInfo {
  /** Differs between tables that had the same name. */
  readonly id: number;
  /** For the table of a unique index or of range updates: the table that it belongs to. */
  readonly valuesOf?: string;
  /** The unique indexes that have a table of their own. Absent before release 0.5. */
  readonly spanningIndexes?: readonly string[];
}

export interface JournalTables {
  readonly tables: readonly JournalTable[];
  readonly clusterCreatedMs: number;
  /** Absent from release 0.3, which replies only at version 3. */
  readonly clusterVersion?: number;
}

export interface JournalOptions {
  readonly table: string;
  readonly id: number;
  readonly detail: "rows" | "locks";
  /** `start`, `now`, or the cursor of an earlier reply. */
  readonly from: string;
  readonly hashes?: boolean;
  readonly deadlineMs?: number;
}

export interface JournalReply {
  /** Encoded in an internal format. */
  readonly pages: readonly Uint8Array[];
  readonly cursor: string;
  /** False if the pages reach the end of every log. */
  readonly more: boolean;
}

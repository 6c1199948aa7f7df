// The state of a fragment that a batch is decided on, and the rules that it enforces.

import type { Bytes } from "../../base/kernel/bytes.js";
import type { Fault } from "../../base/kernel/fault.js";
import type { Position } from "../table/table.js";
import type { ClaimRule } from "./claim-rule.js";
import type { RowChange } from "./record.js";
import type { Replica } from "./replica.js";
import type { QuotaCheck } from "./row-growth.js";
import type { RowLocks } from "./row-locks.js";
import type { RowTime } from "./step.js";
import type { Store } from "./store.js";
import type { RequestWindow } from "./window.js";

/** Constraints across rows. */
export interface RowRule {
  /** `rowAt` returns a row as of the batch plus these changes. */
  (changes: readonly RowChange[], rowAt: (position: Position) => Bytes | undefined): Fault | undefined;
  /** Makes later checks of the batch see changes that were checked earlier, when their transaction was prepared. */
  commit(changes: readonly RowChange[]): void;
}

export interface BatchOptions {
  readonly replica: Replica;
  readonly store: Store;
  readonly window: RequestWindow;
  readonly time: RowTime;
  /** The record ends before the request that would exceed this size, but holds at least one. */
  readonly maxBytes: number;
  /** Unique indexes that this fragment enforces alone. */
  readonly rule: RowRule | undefined;
  /** Unique indexes that span fragments. */
  readonly exchanges: ClaimRule | undefined;
  /** Storage quotas. */
  readonly watch: QuotaCheck | undefined;
  readonly holds: RowLocks;
  /** New transactions are rejected, for example during a backup. */
  readonly isPaused: boolean;
}

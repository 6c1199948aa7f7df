// The interface of a fault in the limits profile.

import type { Observers } from "./observers.js";
import type { Context } from "./testbed.js";
import type { TrackedTable } from "./tracked-table.js";

export interface FaultContext extends Context {
  /** A range table that the fault may write. */
  readonly table: TrackedTable;
  /** The tables that must be intact afterwards. A fault may add to them. */
  readonly tables: TrackedTable[];
  readonly stallMs: number;
}

export interface Fault {
  /** Whether records may disappear from the log. */
  readonly losesLog?: true;
  /** Whether the cluster stays damaged, so that the next round needs a new one. */
  readonly isPermanent?: true;
  /** Injects the fault and takes the steps that the manual prescribes. The observers date from before the fault. */
  inject(context: FaultContext): Promise<Observers>;
}

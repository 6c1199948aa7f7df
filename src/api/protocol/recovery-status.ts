// A leader's report on the recovery of its ledger.

import * as z from "zod";
import type { Immutable } from "../../base/kernel/immutable.js";
import { count } from "./fields.js";

const nodeLine = z.object({
  node: z.string(),
  /**
   * - `complete`: it stopped cleanly or kept running.
   * - `incomplete`: it crashed, or its disk is an older copy.
   * - `missing`: it does not report, or has another disk.
   * - `excluded`: its replicas belong to another cluster or history, so it cannot join.
   */
  state: z.enum(["complete", "incomplete", "missing", "excluded"]),
  isRunning: z.boolean(),
  /** The last ledger record on its disk; 0 if unknown. */
  seq: count,
});
export type RecoveryNode = Immutable<z.output<typeof nodeLine>>;

export const recoveryStatus = z.object({
  partition: count,
  /**
   * - `checking`: the leader is waiting for the nodes' first reports.
   * - `intact`: no recovery is needed.
   * - `recovering`: the leader is reading the nodes' metadata.
   * - `waiting`: recovery needs confirmation, because of `risks`.
   * - `blocked`: the ledger cannot be rebuilt from the nodes; see `remedy`.
   */
  state: z.enum(["checking", "intact", "recovering", "waiting", "blocked"]),
  cause: z.string(),
  /** The node with the newest metadata, and the tables in it. */
  source: z.string(),
  tables: z.array(z.string()),
  nodes: z.array(nodeLine),
  risks: z.array(z.string()),
  remedy: z.string(),
});
export type RecoveryStatus = Immutable<z.output<typeof recoveryStatus>>;

export const recoveryAnswer = z.object({ partitions: z.array(recoveryStatus) });

// Follows the keys that are written to fragments of range tables, to find those that grow with time.

import type { Op } from "../../src/data/query/exec.js";
import { KeyTrend } from "../../src/prediction/load/key-trend.js";
import type { ShardSlot } from "./state.js";

export function noteWrittenKeys(slot: ShardSlot, ops: readonly Op[], nowMs: number): void {
  if (slot.table.partitioning !== "range") return;
  for (const op of ops) {
    if (op.op !== "write") continue;
    slot.trend ??= new KeyTrend();
    for (const { act, position } of op.steps) if (act !== "delete" && act !== "check") slot.trend.note(position, nowMs);
  }
}

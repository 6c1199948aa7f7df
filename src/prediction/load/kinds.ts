// Classifies operations for load accounting.
// The order of the kinds is part of the sample wire format: append new kinds at the end.

import type { Op, OpResult } from "../../data/query/exec.js";

export const loadKinds = ["get", "put", "insert", "update", "delete", "batch", "scan", "aggregate", "watch"] as const;

/** Extra kind for load rejected for lack of capacity and never served (`unserved.ts`). Older readers skip it. */
export const unservedKind = loadKinds.length;
export const countedKinds = loadKinds.length + 1;

const kindOfOp = { get: 0, scan: 6, aggregate: 7, changes: 8 } as const;
/** A change computed by the primary counts as an update; a transaction check counts as a read. */
const kindOfAct = { put: 1, insert: 2, update: 3, delete: 4, change: 3, check: 0 } as const;
const batchKind = 5;

/** Index into `loadKinds`. */
export function kindOf(op: Op): number {
  if (op.op !== "write") return kindOfOp[op.op];
  const [step] = op.steps;
  return op.steps.length === 1 && step !== undefined ? kindOfAct[step.act] : batchKind;
}

export function isWrite(kind: number): boolean {
  return kind >= kindOfAct.put && kind <= batchKind;
}

/** Whether any replica may serve the operation. Routers spread such reads over all replicas. */
export function isForAnyCopy(op: Op): boolean {
  return "read" in op && op.read.level !== "strong";
}

/** Approximate request size. */
export function opRequestBytes(op: Op): number {
  return op.op === "write" ? op.steps.reduce((sum, step) => sum + step.document.length + step.position.length, 64) : 64;
}

/** Approximate reply size. */
export function opReplyBytes(result: OpResult): number {
  switch (result.op) {
    case "get":
      return result.row === undefined ? 0 : result.row.document.length;
    case "scan":
      return result.rows.reduce((sum, row) => sum + row.document.length + row.position.length, 0);
    case "aggregate":
      return result.groups.length;
    case "changes":
      return result.changes.reduce((sum, change) => sum + (change.document?.length ?? 0) + change.position.length, 0);
    default:
      return 0;
  }
}

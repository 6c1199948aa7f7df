// Answers the phases of a transaction as a primary would, but stores nothing.

import assert from "node:assert/strict";
import { executeStep } from "../../../src/data/fragment/step.js";
import type { Op, OpResult } from "../../../src/data/query/exec.js";
import type { Position } from "../../../src/data/table/table.js";

type RowAt = (position: Position) => { readonly version: number; readonly document: Uint8Array } | undefined;

/** Serves gets from `rowAt`, and checks the conditions of a prepare against it. */
export function serveFrom(rowAt: RowAt, op: Op): OpResult {
  if (op.op === "get") return { op: "get", row: rowAt(op.position) };
  assert.ok(op.op === "write" && op.phase !== undefined);
  const reply = { op: "write", versions: [] } as const;
  if (op.phase.kind === "end") return { ...reply, vote: { state: op.phase.committed ? "committed" : "refused" } };
  if (op.phase.kind !== "prepare") return { ...reply, vote: { state: "done" } };
  for (const step of op.steps) {
    const before = rowAt(step.position) ?? { version: 0, document: undefined };
    const after = executeStep(step, before, { timeMs: 1, ttlMs: Number.POSITIVE_INFINITY });
    if (!after.ok) return { ...reply, vote: { state: "refused", why: after.fault } };
  }
  return { ...reply, vote: { state: "held" } };
}

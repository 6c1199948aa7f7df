// Plans the reads behind a write: its rows and their lock entries, the replies to earlier attempts, and unique checks.

import { byteText } from "../../src/base/kernel/bytes.js";
import { readRow, rowKey } from "../../src/data/fragment/layout.js";
import { lockPosition } from "../../src/data/fragment/lock-entry.js";
import type { RowChange } from "../../src/data/fragment/record.js";
import { receiptKey } from "../../src/data/fragment/request-set.js";
import { executeStep, type Stored } from "../../src/data/fragment/step.js";
import type { ReadPlan } from "../../src/data/fragment/store.js";
import { Budget } from "../../src/data/query/budget.js";
import type { Position } from "../../src/data/table/table.js";
import type { WriteJob } from "./jobs.js";
import { indexesOf } from "./shared-state.js";
import type { ShardState } from "./state.js";
import { countingTime } from "./time.js";
import { isLocalUnique, uniquePlan } from "./unique.js";

type Write = WriteJob["op"];

export function* writePlan(state: ShardState, op: Write): ReadPlan {
  const keys = positionsOf(op).map((position) => rowKey(state.replica.prefix, position));
  for (const id of rememberedIds(op)) keys.push(...state.window.keysOf(id));
  yield keys;
  const defs = indexesOf(state)?.defs;
  if (defs?.some(isLocalUnique)) yield* uniquePlan(state, defs.filter(isLocalUnique), () => likelyChanges(state, op));
}

/** The positions that a write reads. */
export function positionsOf({ steps, phase }: Write): readonly Position[] {
  const rows = steps.map(({ position }) => position);
  return phase === undefined ? rows : [...rows, ...rows.map((row) => lockPosition(row, phase.id))];
}

/** What the write looks up in the request window. */
function rememberedIds({ requestId, phase }: Write): readonly string[] {
  if (phase === undefined) return [requestId];
  if (phase.kind === "result") return phase.receipts.rows.map((row) => receiptKey({ tag: phase.receipts.tag, row }));
  return "once" in phase && phase.once !== undefined ? [phase.id, phase.once.requestId] : [phase.id];
}

/** The rows that the write would produce if no other came first. Costly ones are left out, and read when needed. */
function likelyChanges(state: ShardState, { steps }: Write): readonly RowChange[] {
  const pacer = state.wiring.shared.pacers.writes;
  const { name } = state.config.table;
  if (pacer.pauseMs(name, state.stepAtMs) > 0) return [];
  const budget = new Budget();
  const time = countingTime(state, state.stepAtMs, budget);
  const rows = new Map<string, Stored & RowChange>();
  for (const step of steps) {
    if (budget.shouldYield) break;
    const { position } = step;
    const value = state.wiring.store.get(rowKey(state.replica.prefix, position));
    const before = rows.get(byteText(position)) ?? (value ? readRow(value) : { version: 0, document: undefined });
    const after = executeStep(step, before, time);
    if (after.ok && step.act !== "check")
      rows.set(byteText(position), { position, version: before.version, document: after.value });
  }
  pacer.charge(name, budget.steps, state.stepAtMs);
  return [...rows.values()];
}

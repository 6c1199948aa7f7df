// Remembers why costly writes were rejected. A router repeats a write that waits for long, and a rejection is not
// logged, so each copy in the queue would otherwise be evaluated again and make the others wait longer still.
// Invariant: a rejection is repeated only while evaluating the write would give the same one.

import { encodeStep } from "../../../src/api/protocol/exec-codec.js";
import type { Fault, FaultCode } from "../../../src/base/kernel/fault.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import type { Batch } from "../../../src/data/fragment/batch.js";
import { expiryOf } from "../../../src/data/fragment/expiry.js";
import { versionOf } from "../../../src/data/fragment/record.js";
import type { WriteJob } from "../core/messages.js";
import { indexesOf } from "../core/shard.js";
import { timeMs } from "../core/time.js";
import { isLocalUnique } from "../indexes/index.js";
import { shardTuning } from "../tuning.js";
import { $writes, type WithWrites } from "./state.js";

/** Other faults depend on other rows, on quotas or on the load. */
const repeatable: ReadonlySet<FaultCode> = new Set([
  "CONFLICT",
  "NOT_FOUND",
  "NOT_POSSIBLE",
  "BAD_DOCUMENT",
  "DOCUMENT_TOO_LARGE",
  "TOO_LARGE",
]);

export function rememberRejection(state: WithWrites, batch: Batch, { op }: WriteJob, fault: Fault): void {
  const inputs = repeatable.has(fault.code) ? inputsOf(state, batch, op, fault) : undefined;
  if (inputs === undefined) return;
  const { rejections } = state[$writes];
  rejections.set(op.requestId, { fault, assignment: state.assignment, inputs });
  const [oldest = ""] = rejections.keys();
  if (rejections.size > shardTuning.writes.costlyRejections) rejections.delete(oldest);
}

export function earlierRejection(state: WithWrites, batch: Batch, { op }: WriteJob): Fault | undefined {
  const known = state[$writes].rejections.get(op.requestId);
  if (known?.assignment !== state.assignment || batch.findReply(op) !== undefined) return undefined;
  return inputsOf(state, batch, op, known.fault) === known.inputs ? known.fault : undefined;
}

/** A hash of the write and its rows. Undefined if a row is not logged yet, because its version may then be reused. */
function inputsOf(
  state: WithWrites,
  batch: Batch,
  { steps, returnDoc }: WriteJob["op"],
  why: Fault,
): bigint | undefined {
  const { lsn } = state.replica;
  const nowMs = timeMs(state, state.stepAtMs);
  const rows = steps.map(({ position }) => batch.read(position));
  if (rows.some(({ version }) => version >= versionOf(lsn + 1, 0))) return undefined;
  const states = rows.map(({ version, document }) => [version, document !== undefined && expiryOf(document) > nowMs]);
  // The work of a unique check depends on the other rows too.
  const hasSearched = why.code === "TOO_LARGE" && indexesOf(state)?.defs.some(isLocalUnique) === true;
  return state.wiring.hash.h64(pack([steps.map(encodeStep), returnDoc === true, states, hasSearched ? lsn : 0]));
}

// Buffers log records that arrive during a copy or catch-up. Without the buffer, a replica under constant writes would
// never catch up.
// - The buffer is bounded and holds the newest records, without gaps. Older ones are read from the log.
// - Buffered records are validated like any other.
// - A step applies a bounded number of data records, or one control record. A split reads the results of earlier
//   records from the store, and a commit is visible only in the next step.

import type { Effect, Effects, LogRecord } from "../../../src/base/kernel/effect.js";
import { type FragmentRecord, lsnBefore } from "../../../src/data/fragment/record.js";
import { classify } from "../../../src/data/fragment/replica.js";
import { maxSteps } from "../../../src/data/query/budget.js";
import { readRecord } from "../log/index.js";
import { isReady } from "../reshape/index.js";
import { shardTuning } from "../tuning.js";
import { apply } from "./apply.js";
import { $replication, type WithReplication } from "./state.js";

const { maxRecords, maxBytes, recordsPerStep, bytesPerStep } = shardTuning.recordBuffer;

/** Buffers a record. Its bytes are copied because they outlive the message. */
export function bufferRecord(
  { [$replication]: { buffer } }: WithReplication,
  record: FragmentRecord,
  log: LogRecord,
): void {
  const before = lsnBefore(record);
  if (buffer.items.at(-1)?.lsn !== before) buffer.take();
  buffer.push({ before, lsn: record.lsn, log: { ...log, bytes: new Uint8Array(log.bytes) }, bytes: log.bytes.length });
  buffer.trim(maxRecords, maxBytes);
}

/** Whether a delivered record is a delayed append: the log has a higher LSN before it, which is buffered. */
export function isDelayedAppend(state: WithReplication, log: LogRecord): boolean {
  const last = state[$replication].buffer.items.at(-1);
  if (last === undefined || last.log.seq >= log.seq || state.replica.copying) return false;
  return (readRecord(state, log)?.lsn ?? last.lsn) < last.lsn;
}

/** Whether the replica's next record is buffered. */
export function isNextBuffered({ [$replication]: { buffer }, replica }: WithReplication): boolean {
  while ((buffer.items[0]?.lsn ?? Number.POSITIVE_INFINITY) <= replica.lsn) buffer.shift();
  return buffer.items[0]?.before === replica.lsn;
}

/** The buffered records for one step. */
export function nextBuffered(state: WithReplication): readonly LogRecord[] {
  if (!isNextBuffered(state)) return [];
  const records: LogRecord[] = [];
  let bytes = 0;
  for (const { log } of state[$replication].buffer.items) {
    bytes += log.bytes.length;
    if (records.push(log) >= recordsPerStep || bytes >= bytesPerStep) break;
  }
  return records;
}

/** Applies up to `maxCount` buffered records, and schedules another step if more remain. */
export function applyBuffered(state: WithReplication, maxCount: number): Effects {
  const { buffer } = state[$replication];
  if (state.replica.copying) return [];
  const effects: Effect[] = [];
  const indexWork = state.wiring.indexes.work;
  const lastStep = indexWork.steps + maxSteps.turn;
  for (let count = 0; count < maxCount && indexWork.steps < lastStep && isNextBuffered(state); count++) {
    const [next] = buffer.items;
    const record = next === undefined ? undefined : readRecord(state, next.log);
    if (count > 0 && record !== undefined && record.kind !== "data") break;
    buffer.shift();
    if (next === undefined || record === undefined || classify(state.replica, record) !== "apply") break;
    if (isReady(state, record) !== "yes") return effects;
    effects.push(...apply(state, record, next.log.seq));
    if (record.kind !== "data") break;
  }
  if (!isNextBuffered(state) || state[$replication].isDraining) return effects;
  state[$replication].isDraining = true;
  effects.push({ kind: "tell", to: state.config.self, message: { kind: "held" } });
  return effects;
}

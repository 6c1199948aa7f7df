// Plans the reads of applying log records: old rows for index maintenance, and request ids for a split or merge.

import type { LogRecord } from "../../src/base/kernel/effect.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import { lockIndexRange, positionOfRowKey, rowKey, windowRange } from "../../src/data/fragment/layout.js";
import { decodeRecord, type FragmentRecord, lsnBefore } from "../../src/data/fragment/record.js";
import { readReplica } from "../../src/data/fragment/reshape.js";
import { type ReadPlan, spanOf } from "../../src/data/fragment/store.js";
import { indexesOf } from "./shared-state.js";
import type { ShardState } from "./state.js";
import { uniquePlan, unvalidatedDefs } from "./unique.js";

const allEntries = Number.MAX_SAFE_INTEGER;

/** Plans nothing unless the record is the replica's next one. */
export function nextRecordPlan(state: ShardState, log: LogRecord): ReadPlan {
  const records = unapplied(state, [log]).filter((record) => lsnBefore(record) === state.replica.lsn);
  return planOf(state, records);
}

export function recordsPlan(state: ShardState, logs: readonly LogRecord[]): ReadPlan {
  return planOf(state, unapplied(state, logs));
}

/** A serving primary has read everything when it built the record. */
function unapplied({ mode, replica, wiring }: ShardState, logs: readonly LogRecord[]): readonly FragmentRecord[] {
  if (mode.kind === "serving" || replica.copying) return [];
  return logs.flatMap(({ bytes }) => {
    const record = decodeRecord(bytes, wiring.hash);
    return record.ok && record.value.lsn > replica.lsn ? record.value : [];
  });
}

function* planOf(state: ShardState, records: readonly FragmentRecord[]): ReadPlan {
  for (const { mark } of records)
    if (mark !== undefined) yield* reshapePlan(state, mark.kind === "absorb" ? mark.right : undefined);
  const indexes = indexesOf(state);
  if (indexes === undefined) return;
  const changes = records.flatMap((record) => record.changes);
  yield changes.map(({ position }) => rowKey(state.replica.prefix, position));
  yield* uniquePlan(state, unvalidatedDefs(indexes), () => changes);
}

/** The reads of a split, or of a merge with `right`. */
export function* reshapePlan({ replica, wiring: { store } }: ShardState, right?: FragmentId): ReadPlan {
  yield [spanOf(windowRange(replica.fragment), allEntries)];
  const other = right === undefined ? undefined : readReplica(store, right);
  if (other === undefined) return;
  const locks = lockIndexRange(other.prefix, other.range);
  yield [spanOf(windowRange(other.fragment), allEntries), spanOf(locks, allEntries)];
  yield Array.from(store.range(locks.from, locks.to, false), ({ key }) => rowKey(other.prefix, positionOfRowKey(key)));
}

// Replays logs of version 0.2, whose primaries went on deleting expired rows that a split had given away.
// Other replicas may have applied such a deletion already, so skipping it would make the replicas differ. It is applied
// only to an expired row from before the split: a row that the new owner has written since is never touched.

import type { Effects } from "../../../src/base/kernel/effect.js";
import { expiryOf } from "../../../src/data/fragment/expiry.js";
import { readRow, rowKey } from "../../../src/data/fragment/layout.js";
import { contains } from "../../../src/data/fragment/range.js";
import { type FragmentRecord, versionOf } from "../../../src/data/fragment/record.js";
import type { Replica } from "../../../src/data/fragment/replica.js";
import type { Position } from "../../../src/data/table/table.js";
import type { ShardReport } from "../core/messages.js";
import { timeMs } from "../core/time.js";
import type { WithLog } from "./state.js";

export function isWithinRange({ range }: Replica, { changes }: Pick<FragmentRecord, "changes">): boolean {
  for (const { position } of changes) if (!contains(range, position)) return false;
  return true;
}

/** Whether the record is within the replica's range, except for stale deletions. These always come last. */
export function isReplayable({ range, cut, joined }: Replica, { changes }: FragmentRecord): boolean {
  const first = changes.findIndex(({ position }) => !contains(range, position));
  if (first < 0) return true;
  return (cut ?? joined) !== undefined && changes.slice(first).every(({ document }) => document === undefined);
}

export function withoutHarmfulDeletions(state: WithLog, record: FragmentRecord): FragmentRecord {
  const { range } = state.replica;
  const changes = record.changes.filter(({ position }) => contains(range, position) || isLeftOver(state, position));
  return { ...record, changes };
}

function isLeftOver(state: WithLog, position: Position): boolean {
  const { prefix, cut, joined } = state.replica;
  const value = state.wiring.store.get(rowKey(prefix, position));
  if (value === undefined) return false;
  const { version, document } = readRow(value);
  return version < versionOf((cut ?? joined)?.lsn ?? 0, 0) && expiryOf(document) <= timeMs(state, state.stepAtMs);
}

export function reportStaleDeletions({ config }: WithLog, { fragment, lsn }: FragmentRecord): Effects {
  const message: ShardReport = { kind: "countsSuspect", fragment };
  return [
    { kind: "log", level: "warn", event: "recordOutOfRange", fields: { fragment, lsn } },
    { kind: "tell", to: config.parent, message },
  ];
}

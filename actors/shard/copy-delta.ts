// The destination's side of a copy over rows that are already in its store: parked ones, or those of an outdated replica.
// Invariant: a chunk replaces the whole key range that it covers. A local row in that range remains only if the source
// has matched its fingerprint, so no deleted row survives. Rows beyond the cursor belong to an incomplete replica and
// are never served.

import { supports } from "../../src/config/versions.js";
import { rowsPart } from "../../src/fragment/chunk.js";
import { entriesWithin } from "../../src/fragment/copy-rate.js";
import { comparedPerCopied, fingerprintsOf, isMatched, maxFingerprints } from "../../src/fragment/delta.js";
import { isRowKey, positionOfRowKey, rowRange } from "../../src/fragment/layout.js";
import { isEmptyRange, type StoreEntry, salvage, spanOf } from "../../src/fragment/store.js";
import { afterBytes, type Bytes, compareBytes, emptyBytes, joinBytes } from "../../src/kernel/bytes.js";
import type { StoreClear, StoreWrite } from "../../src/kernel/effect.js";
import type { CopyChunk, HeldRows } from "../../src/protocol/peer.js";
import { empty } from "./attach.js";
import type { CopyRun, Delta } from "./copy-runs.js";
import { leaveOrphans } from "./indexes.js";
import { inBackground, startLoad } from "./loading.js";
import type { ShardState } from "./state.js";
import { reportIncident } from "./status.js";
import { wake } from "./timers.js";

/** What a chunk does to the local rows in its range. */
export interface Replacement {
  readonly kept: readonly StoreEntry[];
  readonly deletions: readonly StoreWrite[];
  readonly clears: readonly StoreClear[];
}

const nothingReplaced: Replacement = { kept: [], deletions: [], clears: [] };

/** Undefined if the copy has no local rows to compare. A replica that lost a vote is copied in full. */
export function startDelta(state: ShardState): Delta | undefined {
  const { replica, assignment, checks, wiring } = state;
  const mayReuse = supports(assignment, "parkedRows") && checks.damage === undefined;
  if (replica.place === undefined && !mayReuse) return undefined;
  const isEmpty = isEmptyRange(wiring.store, keysAfter(state, replica.place?.cursor ?? emptyBytes));
  return isEmpty ? undefined : { offered: [], isDamaged: false };
}

/** Like `empty`, but keeps the rows if the copy will compare them. */
export function emptyFor(state: ShardState, { delta }: CopyRun): readonly StoreClear[] {
  return empty(state).filter(({ from }) => delta === undefined || !isRowKey(from));
}

/** Whether the rows for `offerRows` are still being loaded. The copy's timer fires when they are cached. */
export function awaitsLocalRows(state: ShardState, { delta, cursor }: CopyRun, maxBytes: number): boolean {
  if (delta === undefined) return false;
  if (delta.load?.cursor === cursor) return !delta.load.isDone;
  const rows = spanOf(keysAfter(state, cursor), rowsPerOffer(maxBytes) + 1, maxBytes * (comparedPerCopied + 1));
  const load = { cursor, isDone: false };
  delta.load = load;
  load.isDone = !startLoad(state, [[rows]], inBackground, () => {
    load.isDone = true;
    return [wake("copy", 0)];
  });
  return !load.isDone;
}

function rowsPerOffer(maxBytes: number): number {
  return Math.min(maxFingerprints, entriesWithin(maxBytes));
}

/** Describes the local rows after the cursor. Once there are none, the copy continues as an ordinary one. */
export function offerRows(state: ShardState, copy: CopyRun, maxBytes: number): HeldRows | undefined {
  const { delta } = copy;
  if (delta === undefined) return undefined;
  const maxRows = rowsPerOffer(maxBytes);
  const rows: StoreEntry[] = [];
  let bytes = 0;
  let until: Bytes | null = null;
  for (const row of salvage(state.wiring.store, keysAfter(state, copy.cursor))) {
    if (rows.length >= maxRows || bytes >= maxBytes * comparedPerCopied) {
      until = positionOfRowKey((rows.at(-1) ?? row).key);
      break;
    }
    if (row.value.length === 0) reportDamage(state, delta);
    rows.push(row);
    bytes += row.value.length;
  }
  delta.offered = rows;
  if (rows.length === 0) copy.delta = undefined;
  const contents = rows.map(({ key, value }) => joinBytes(positionOfRowKey(key), value));
  return rows.length === 0 ? undefined : { fingerprints: fingerprintsOf(contents, state.wiring.hash), until };
}

/** `matches` is the source's bitmap. It is absent if no rows were offered or the source is of an older version. */
export function replaceRows(
  state: ShardState,
  { delta }: CopyRun,
  { cursor, nextCursor, done }: CopyChunk,
  matches: Bytes | undefined,
): Replacement {
  if (delta === undefined) return nothingReplaced;
  const { from, to: last } = keysAfter(state, cursor);
  const to = done ? last : keysAfter(state, nextCursor).from;
  const compared = matches === undefined ? [] : delta.offered.filter(({ key }) => compareBytes(key, to) < 0);
  const kept: StoreEntry[] = [];
  const deletions: StoreWrite[] = [];
  for (const [at, row] of compared.entries()) {
    if (isMatched(matches ?? emptyBytes, at)) kept.push(row);
    else deletions.push({ key: row.key, value: undefined });
  }
  const lastCompared = compared.at(-1)?.key;
  const rest = { from: lastCompared === undefined ? from : afterBytes(lastCompared), to };
  const clears = isEmptyRange(state.wiring.store, rest) ? [] : [rest];
  if (deletions.length + clears.length > 0) leaveOrphans(state, [keysAfter(state, emptyBytes)]);
  return { kept, deletions, clears };
}

/** The keys of the replica's rows after a cursor. The range is empty once the cursor has left the rows. */
function keysAfter({ replica: { prefix, range } }: ShardState, cursor: Bytes): StoreClear {
  const all = rowRange(prefix, range);
  if (cursor.length === 0) return all;
  if (cursor[0] !== rowsPart) return { from: all.to, to: all.to };
  return rowRange(prefix, { from: afterBytes(cursor.subarray(1)), to: range.to });
}

function reportDamage({ wiring, config: { node, fragment } }: ShardState, delta: Delta): void {
  if (delta.isDamaged) return;
  delta.isDamaged = true;
  const note = `rows that ${node} had kept of fragment ${fragment} are damaged; they are copied from another replica`;
  const kind = { what: "storeCorrupt", subtype: "parkedDamaged", outcome: "noticed" } as const;
  reportIncident(wiring.shared, { ...kind, node, fragments: [fragment], note });
}

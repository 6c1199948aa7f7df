// Turns a chunk of a copy into one commit of rows, request ids, index entries and the cursor.

import type { CopyChunk } from "../../../src/api/protocol/peer.js";
import { type Bytes, byteText, copyBytes, emptyBytes, joinBytes } from "../../../src/base/kernel/bytes.js";
import type { Effect, Effects, StoreWrite } from "../../../src/base/kernel/effect.js";
import { matchesPart, readChunk, rowsPart } from "../../../src/data/fragment/chunk.js";
import { costBytes } from "../../../src/data/fragment/copy-rate.js";
import { comparedPerCopied } from "../../../src/data/fragment/delta.js";
import { positionOfRowKey, rowKeyBytes, writeRowKey } from "../../../src/data/fragment/layout.js";
import { contains } from "../../../src/data/fragment/range.js";
import { type CopyProgress, metadataWrite } from "../../../src/data/fragment/replica.js";
import { SealedWrite } from "../../../src/data/fragment/sealed-write.js";
import type { StoreEntry } from "../../../src/data/fragment/store.js";
import { resumableCursor } from "../../../src/data/fragment/window-transfer.js";
import { indexWrites } from "../../../src/data/indexes/maintenance.js";
import type { ShardReport } from "../core/messages.js";
import { indexesOf } from "../core/shard.js";
import { maintainIndexes } from "../indexes/index.js";
import { noteStamp, receiveWindowEntry } from "../log/index.js";
import { notifyLeft } from "../reshape/index.js";
import { trackTtlAndLocks } from "../upkeep/index.js";
import { indexedBaselines, type Replacement, replaceRows } from "./delta.js";
import { type Adopted, adopt } from "./range.js";
import type { CopyRun, WithCopies } from "./state.js";
import { spendOnRows } from "./strain.js";

const rowPrefix = 5;

export type Commit = Extract<Effect, { kind: "commit" }>;

interface Taken {
  readonly commit: Commit;
  readonly notifications: Effects;
}

/** Builds the commit for a chunk's rows and cursor, or returns an error message. */
export function takeChunk(state: WithCopies, copy: CopyRun, chunk: CopyChunk): Taken | string {
  const { replica } = state;
  const entries = readChunk(chunk.block);
  if (!entries.ok) return "malformed chunk";
  const adopted = replica.place === undefined ? adopt(state, copy, chunk.shape) : nothingNew;
  if (adopted === undefined) return "another local fragment still overlaps this key range";
  copy.range = replica.range;
  const start = replica.place ?? beginningAt(chunk);
  if (chunk.lsn >= replica.wholeLsn) replica.wholeHash = copyBytes(chunk.hash);
  replica.wholeLsn = Math.max(replica.wholeLsn, chunk.lsn);
  copy.lagLsn = replica.wholeLsn - start.lsn;
  copy.totalRows = copy.delta?.changes?.totalRows ?? chunk.rows;
  copy.totalBytes = Math.round(chunk.bytes * (copy.totalRows / Math.max(1, chunk.rows)));
  const matches = entries.value.at(-1)?.key[0] === matchesPart ? entries.value.pop()?.value : undefined;
  const replacement = replaceRows(state, copy, chunk, matches);
  const { kept, outdated, clears } = replacement;
  const keptBytes = kept.reduce((sum, { key, value }) => sum + positionOfRowKey(key).length + value.length, 0);
  replica.rows += kept.length;
  replica.bytes += keptBytes;
  const cost = costBytes(chunk.block.length + keptBytes / comparedPerCopied, entries.value.length + kept.length);
  spendOnRows(state, copy.pace, cost, chunk.lateMs);
  const received = writesOf(state, copy, entries.value);
  const rows = [...deletionsOf(outdated), ...received];
  // Kept rows may have lost their lock keys, so these are derived as for received rows.
  const derived = [...trackTtlAndLocks(state, [...rows, ...kept]), ...indexChunk(state, received, replacement)];
  if (chunk.done || copy.delta === undefined) replica.baselines = [];
  if (chunk.done) {
    const { cursor: _cursor, stampMs, ...reached } = start;
    Object.assign(replica, reached, { copying: false, place: undefined });
    if (stampMs > 0) replica.stampMs = stampMs;
    noteStamp(state);
  } else replica.place = { ...start, cursor: durableCursor(chunk.nextCursor) };
  const writes = [...adopted.writes, ...rows, ...derived, metadataWrite(replica)];
  const notifications = chunk.done
    ? [...adopted.notifications, ...notifyLeft(state), ...releaseMerged(state)]
    : adopted.notifications;
  return { commit: { kind: "commit", writes, clears: [...adopted.clears, ...clears] }, notifications };
}

/** The node keeps a merged fragment until its left neighbour has passed the merge, which a copy may have skipped. */
function releaseMerged({ wiring, config }: WithCopies): Effects {
  const message: ShardReport = { kind: "reshaped", fragment: config.fragment, gone: [] };
  return !wiring.merges.hasRetired ? [] : [{ kind: "tell", to: config.parent, message }];
}

/** The position from which the log is replayed. Bytes are copied because they outlive the message. */
function beginningAt({
  lsn,
  seq,
  epoch,
  hash,
  stampMs,
  rows,
  bytes,
  shape: { changedLsn, sealed, cut, joined },
}: CopyChunk): CopyProgress {
  const ownCut = cut === undefined ? undefined : { ...cut, at: cut.at.slice(), hash: cut.hash.slice() };
  return {
    cursor: emptyBytes,
    lsn,
    seq,
    epoch,
    hash: hash.slice(),
    stampMs,
    rows,
    bytes,
    changedLsn,
    sealed,
    cut: ownCut,
    joined,
  };
}

const nothingNew: Adopted = { writes: [], clears: [], notifications: [] };

/** Builds a chunk's store writes. Values and sealed rows point into the message, and other row keys share a block. */
function writesOf(state: WithCopies, copy: CopyRun, entries: readonly StoreEntry[]): StoreWrite[] {
  const { replica } = state;
  let size = 0;
  for (const { key } of entries) if (key[0] === rowsPart) size += rowKeyBytes(key) - 1;
  const slab = new Uint8Array(size);
  let at = 0;
  const writes: StoreWrite[] = [];
  for (const entry of entries) {
    const { key, value } = entry;
    if (entry instanceof SealedWrite) {
      replica.rows++;
      replica.bytes += key.length - rowPrefix + value.length;
      writes.push(entry);
    } else if (key[0] === rowsPart) {
      const position = key.subarray(1);
      const own = slab.subarray(at, at + rowKeyBytes(position));
      at += own.length;
      writeRowKey(own, replica.prefix, position);
      replica.rows++;
      replica.bytes += position.length + value.length;
      writes.push({ key: own, value });
    } else writes.push(...receiveWindowEntry(state, copy, key.subarray(1), value));
  }
  return writes;
}

function durableCursor(cursor: Bytes): Bytes {
  return cursor[0] === rowsPart
    ? cursor.slice()
    : joinBytes(cursor.subarray(0, 1), resumableCursor(cursor.subarray(1)));
}

/** The index writes for a chunk's commit. */
function indexChunk(state: WithCopies, received: readonly StoreWrite[], { kept, outdated }: Replacement): StoreWrite[] {
  const indexes = indexesOf(state);
  if (indexes === undefined) return [];
  const { prefix } = state.replica;
  const baselines = indexedBaselines(state.replica);
  const isIndexed = (key: Bytes): boolean => baselines.some(({ range }) => contains(range, positionOfRowKey(key)));
  const readable = outdated.filter(({ value }) => value.length > 0);
  const values = new Map(readable.map(({ key, value }) => [byteText(key), value]));
  const before = (key: Bytes): Bytes | undefined => values.get(byteText(key));
  // A row without a baseline may lack entries, so its old ones are deleted and all new ones are written.
  const unindexed = (rows: readonly StoreEntry[]) => rows.filter(({ key }) => !isIndexed(key));
  const rows = [...deletionsOf(outdated), ...received, ...unindexed(kept)];
  return [
    ...indexWrites(indexes, prefix, deletionsOf(unindexed(readable)), before),
    ...maintainIndexes(state, rows, (key) => (isIndexed(key) ? before(key) : undefined)),
  ];
}

function deletionsOf(rows: readonly StoreEntry[]): StoreWrite[] {
  return rows.map(({ key }) => ({ key, value: undefined }));
}

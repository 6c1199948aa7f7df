// Turns a chunk of a copy into one commit of rows, request ids, index entries and the cursor. See also `copy.ts`.

import type { CopyChunk } from "../../src/api/protocol/peer.js";
import { type Bytes, copyBytes, emptyBytes, joinBytes } from "../../src/base/kernel/bytes.js";
import type { Effect, Effects, StoreWrite } from "../../src/base/kernel/effect.js";
import { matchesPart, readChunk, rowsPart } from "../../src/data/fragment/chunk.js";
import { costBytes, spend } from "../../src/data/fragment/copy-rate.js";
import { comparedPerCopied } from "../../src/data/fragment/delta.js";
import { positionOfRowKey, rowKeyBytes, writeRowKey } from "../../src/data/fragment/layout.js";
import { type CopyProgress, metadataWrite } from "../../src/data/fragment/replica.js";
import { SealedWrite } from "../../src/data/fragment/sealed-write.js";
import type { StoreEntry } from "../../src/data/fragment/store.js";
import { resumableCursor } from "../../src/data/fragment/window-transfer.js";
import { replaceRows } from "./copy-delta.js";
import { deletionsOf, indexChunk } from "./copy-indexes.js";
import { type Adopted, adopt } from "./copy-range.js";
import type { CopyRun } from "./copy-runs.js";
import { receiveWindowEntry } from "./request-window.js";
import { notifyLeft } from "./reshape.js";
import type { ShardReport, ShardState } from "./state.js";
import { trackTtlAndLocks } from "./ttl.js";

const rowPrefix = 5;

export type Commit = Extract<Effect, { kind: "commit" }>;

interface Taken {
  readonly commit: Commit;
  readonly notifications: Effects;
}

/** Builds the commit for a chunk's rows and cursor, or returns an error message. */
export function takeChunk(state: ShardState, copy: CopyRun, chunk: CopyChunk): Taken | string {
  const { replica } = state;
  const entries = readChunk(chunk.block);
  if (!entries.ok) return "malformed chunk";
  const adopted = replica.place === undefined ? adopt(state, copy, chunk.shape) : nothingNew;
  if (adopted === undefined) return "another local fragment still overlaps this key range";
  copy.range = replica.range;
  const start = replica.place ?? beginningAt(chunk);
  if (chunk.lsn >= replica.wholeLsn && copy.isTracked) replica.wholeHash = copyBytes(chunk.hash);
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
  spend(copy.pace, costBytes(chunk.block.length + keptBytes / comparedPerCopied, entries.value.length + kept.length));
  const received = writesOf(state, copy, entries.value);
  const rows = [...deletionsOf(outdated), ...received];
  // Kept rows may have lost their lock keys, so these are derived as for received rows.
  const derived = [
    ...trackTtlAndLocks(state, [...rows, ...kept]),
    ...indexChunk(state, copy, chunk, received, replacement),
  ];
  if (chunk.done || copy.delta === undefined) replica.baselines = [];
  if (chunk.done) {
    const { cursor: _cursor, stampMs, ...reached } = start;
    Object.assign(replica, reached, { copying: false, place: undefined });
    if (stampMs > 0) replica.stampMs = stampMs;
    state.replication.stampedAtMs = state.stepAtMs;
  } else replica.place = copy.unwritten === undefined ? { ...start, cursor: durableCursor(chunk.nextCursor) } : start;
  const writes = [...adopted.writes, ...rows, ...derived, metadataWrite(replica)];
  const notifications = chunk.done
    ? [...adopted.notifications, ...notifyLeft(state), ...releaseMerged(state)]
    : adopted.notifications;
  return { commit: { kind: "commit", writes, clears: [...adopted.clears, ...clears] }, notifications };
}

/** The node keeps a merged fragment until its left neighbour has passed the merge, which a copy may have skipped. */
function releaseMerged({ wiring, config }: ShardState): Effects {
  const message: ShardReport = { kind: "reshaped", fragment: config.fragment, gone: [] };
  return wiring.shared.retired.size === 0 ? [] : [{ kind: "tell", to: config.parent, message }];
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
function writesOf(state: ShardState, copy: CopyRun, entries: readonly StoreEntry[]): StoreWrite[] {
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

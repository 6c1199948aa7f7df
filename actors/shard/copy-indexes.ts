// Derives the index entries of copied rows.
// The entries of one chunk are spread over the whole index, so writing them at once would rewrite a page for each. Those
// of new rows are therefore collected over many chunks and written in key order.
// Invariant: the stored cursor does not pass a row whose entries are unwritten. After an interruption such rows are
// compared again, which derives their entries.

import type { CopyChunk } from "../../src/api/protocol/peer.js";
import { type Bytes, byteText, copyBytes, emptyBytes } from "../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../src/base/kernel/effect.js";
import { KeySorter } from "../../src/base/kernel/key-sorter.js";
import { rowsPart } from "../../src/data/fragment/chunk.js";
import { indexOfKey, positionOfRowKey } from "../../src/data/fragment/layout.js";
import { contains } from "../../src/data/fragment/range.js";
import { metadataWrite } from "../../src/data/fragment/replica.js";
import type { StoreEntry } from "../../src/data/fragment/store.js";
import { indexWrites } from "../../src/data/indexes/maintenance.js";
import { indexedBaselines, type Replacement } from "./copy-delta.js";
import type { CopyRun } from "./copy-runs.js";
import { maintainIndexes } from "./indexes.js";
import { indexesOf } from "./shared-state.js";
import type { ShardState } from "./state.js";
import { unvalidatedDefs } from "./unique.js";

/** The limit on collected entries, as a multiple of the chunk size. */
const bufferedChunks = 32;
const entriesPerCommit = 1024;

/** The index writes for the commit of `chunk`. */
export function indexChunk(
  state: ShardState,
  copy: CopyRun,
  chunk: CopyChunk,
  received: readonly StoreWrite[],
  { kept, outdated }: Replacement,
): StoreWrite[] {
  const indexes = indexesOf(state);
  if (indexes === undefined) return [];
  const { prefix } = state.replica;
  if (mayDefer(state, copy, chunk)) {
    copy.unwritten ??= { entries: new KeySorter(), isDue: false };
    for (const { key } of indexWrites(indexes, prefix, received)) copy.unwritten.entries.add(key);
    return [];
  }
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

export function deletionsOf(rows: readonly StoreEntry[]): StoreWrite[] {
  return rows.map(({ key }) => ({ key, value: undefined }));
}

/** The search for duplicates needs the entries of all earlier rows. */
function mayDefer(state: ShardState, { isTracked, delta }: CopyRun, { nextCursor }: CopyChunk): boolean {
  const indexes = indexesOf(state);
  const isValidated = indexes !== undefined && unvalidatedDefs(indexes).length === 0;
  return isTracked && delta === undefined && nextCursor[0] === rowsPart && isValidated;
}

/** Whether collected entries must be written before `chunk` is applied. */
export function awaitsEntries(state: ShardState, copy: CopyRun, chunk: CopyChunk): boolean {
  const { unwritten } = copy;
  if (unwritten === undefined) return false;
  const isFull = unwritten.entries.bytes >= bufferedChunks * state.config.copyBounds.chunkBytes;
  unwritten.isDue ||= isFull || !mayDefer(state, copy, chunk);
  return unwritten.isDue;
}

/** The next collected entries, and with the last ones the cursor. */
export function writeEntries(state: ShardState, copy: CopyRun, entries: KeySorter): StoreWrite[] {
  const { replica } = state;
  const defs = indexesOf(state)?.defs ?? [];
  const writes = entries
    .take(entriesPerCommit)
    .filter((key) => defs.some(({ id }) => id === indexOfKey(key)))
    .map((key) => ({ key, value: emptyBytes }));
  if (entries.peek() !== undefined) return writes;
  copy.unwritten = undefined;
  replica.place &&= { ...replica.place, cursor: copyBytes(copy.cursor) };
  return [...writes, metadataWrite(replica)];
}

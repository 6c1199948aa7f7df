// Collects the entries of a large index build in memory and writes them in key order. In row order, each entry would
// rewrite its own page of the index.
// - A node has one run at a time, which bounds the memory. Other large builds wait for it.
// - The stored cursor advances only with a run's last entries, so a run may be abandoned at any time.
// - Writes maintain the index meanwhile. A collected entry that one of them has deleted is left out.

import { type Bytes, byteText, emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../../src/base/kernel/effect.js";
import { KeySorter } from "../../../src/base/kernel/key-sorter.js";
import { isCompleteReplica } from "../../../src/data/fragment/replica.js";
import { indexesOf, type ShardWiring } from "../core/shard.js";
import type { IndexRun } from "../services/index.js";
import type { WithIndexes } from "./state.js";
import { unvalidatedDefs } from "./unique.js";

const minRows = 4096;
const maxBytes = 16 * 1024 * 1024;
const maxDeleted = 32_768;
const entriesPerSlice = 1024;

/** Drops the node's run if its replica has changed. */
export function dropInvalidRun({ indexes }: ShardWiring): void {
  if (indexes.run?.isValid() === false) indexes.run = undefined;
}

export function ownRun({ wiring, config }: WithIndexes): IndexRun | undefined {
  const run = wiring.indexes.run;
  return run?.fragment === config.fragment && run.isValid() ? run : undefined;
}

/** Starts a run at `cursor` if the build should use one. Returns false if it must wait for that of another replica. */
export function acquireRun(state: WithIndexes, cursor: Bytes): boolean {
  const { replica, wiring } = state;
  const { fragment, indexes: coverage } = replica;
  const indexes = indexesOf(state);
  // The search for duplicates needs the entries of all earlier rows.
  if (indexes === undefined || replica.rows < minRows || unvalidatedDefs(indexes).length > 0) return true;
  if (wiring.indexes.run?.isValid() === true) return ownRun(state) !== undefined;
  const isValid = (): boolean =>
    replica.indexes === coverage && indexesOf(state) === indexes && isCompleteReplica(replica);
  wiring.indexes.run = { fragment, cursor, entries: new KeySorter(), deleted: new Set(), isValid };
  return true;
}

export function isCollecting({ cursor, entries, deleted }: IndexRun): boolean {
  return cursor !== undefined && entries.bytes < maxBytes && deleted.size < maxDeleted;
}

export function noteDeletedEntries(state: WithIndexes, entries: readonly StoreWrite[]): void {
  const run = ownRun(state);
  if (run === undefined) return;
  for (const { key, value } of entries) if (value === undefined) run.deleted.add(byteText(key));
}

export function takeEntries({ entries, deleted }: IndexRun): StoreWrite[] {
  return entries
    .take(entriesPerSlice)
    .filter((key) => deleted.size === 0 || !deleted.has(byteText(key)))
    .map((key) => ({ key, value: emptyBytes }));
}

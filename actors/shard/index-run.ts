// Collects the entries of a large index build in memory and writes them in key order. In row order, each entry would
// rewrite its own page of the index.
// - A node has one run at a time, which bounds the memory. Other large builds wait for it.
// - The stored cursor advances only with a run's last entries, so a run may be abandoned at any time.
// - Writes maintain the index meanwhile. A collected entry that one of them has deleted is left out.

import { type Bytes, byteText, emptyBytes } from "../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../src/base/kernel/effect.js";
import { KeySorter } from "../../src/base/kernel/key-sorter.js";
import { isCompleteReplica } from "../../src/data/fragment/replica.js";
import type { IndexRun } from "./shared-copies.js";
import { indexesOf } from "./shared-state.js";
import type { ShardState, ShardWiring } from "./state.js";
import { unvalidatedDefs } from "./unique.js";

const minRows = 4096;
const maxBytes = 16 * 1024 * 1024;
const maxDeleted = 32_768;
const entriesPerSlice = 1024;

/** Drops the node's run if its replica has changed or stopped. */
export function dropInvalidRun({ shared }: ShardWiring): void {
  if (shared.indexRun?.isValid() === false) shared.indexRun = undefined;
}

export function ownRun({ wiring, config }: ShardState): IndexRun | undefined {
  const run = wiring.shared.indexRun;
  return run?.fragment === config.fragment && run.isValid() ? run : undefined;
}

/** Starts a run at `cursor` if the build should use one. Returns false if it must wait for that of another replica. */
export function acquireRun(state: ShardState, cursor: Bytes): boolean {
  const { replica, wiring } = state;
  const { fragment, indexes: coverage } = replica;
  const indexes = indexesOf(state);
  // The search for duplicates needs the entries of all earlier rows.
  if (indexes === undefined || replica.rows < minRows || unvalidatedDefs(indexes).length > 0) return true;
  if (wiring.shared.indexRun?.isValid() === true) return ownRun(state) !== undefined;
  const listener = wiring.shared.listeners.get(fragment);
  const isRunning = (): boolean => wiring.shared.listeners.get(fragment) === listener;
  const isValid = (): boolean =>
    isRunning() && replica.indexes === coverage && indexesOf(state) === indexes && isCompleteReplica(replica);
  wiring.shared.indexRun = { fragment, cursor, entries: new KeySorter(), deleted: new Set(), isValid };
  return true;
}

export function isCollecting({ cursor, entries, deleted }: IndexRun): boolean {
  return cursor !== undefined && entries.bytes < maxBytes && deleted.size < maxDeleted;
}

export function noteDeletedEntries(state: ShardState, entries: readonly StoreWrite[]): void {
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

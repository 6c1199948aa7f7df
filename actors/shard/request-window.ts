// Fills a shard's request window from the store or from another replica, and adds its horizon to new records.

import { supports } from "../../src/base/config/versions.js";
import type { Bytes } from "../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../src/base/kernel/effect.js";
import { lsnOfWindowKey, windowKey, windowRange } from "../../src/data/fragment/layout.js";
import { hashOf } from "../../src/data/fragment/request-digest.js";
import type { RequestSet } from "../../src/data/fragment/request-set.js";
import { createWindow, type RequestWindow } from "../../src/data/fragment/window.js";
import { type Assembly, assemble } from "../../src/data/fragment/window-transfer.js";
import type { ShardState } from "./state.js";

export function emptyWindow({ config, wiring }: Pick<ShardState, "config" | "wiring">): RequestWindow {
  return createWindow(wiring.store, config.fragment, hashOf(config.writer, 0));
}

export function loadWindow(state: ShardState): void {
  state.window = emptyWindow(state);
  const { from, to } = windowRange(state.config.fragment);
  for (const { key, value } of state.wiring.store.range(from, to, false))
    state.window.restore(lsnOfWindowKey(key), value);
}

/** Takes an entry or piece from another replica. Returns the write for an entry that is complete. */
export function receiveWindowEntry(state: ShardState, assembly: Assembly, key: Bytes, value: Bytes): StoreWrite[] {
  const entry = assemble(assembly, key, value);
  if (entry === undefined) return [];
  state.replica.stampMs = Math.max(state.replica.stampMs, state.window.restore(entry.number, entry.value) ?? 0);
  state.replication.stampedAtMs = state.stepAtMs;
  return [{ key: windowKey(state.config.fragment, entry.number), value: entry.value }];
}

export function logsHorizon({ assignment }: ShardState): boolean {
  return supports(assignment, "boundedRequestWindow");
}

/** Completes the requests of the primary's next record. */
export function withHorizon(state: ShardState, requests: RequestSet, stampMs: number): RequestSet {
  if (!logsHorizon(state)) return requests;
  const { writes, receipts, outcomes, legacyMarks } = requests;
  return { writes, receipts, outcomes, legacyMarks, horizon: state.window.horizonAt(state.replica.lsn + 1, stampMs) };
}

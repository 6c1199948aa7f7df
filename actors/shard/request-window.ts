// Creates a shard's request deduplication window, empty or from the store.

import { lsnOfWindowKey, windowRange } from "../../src/fragment/layout.js";
import { hashOf } from "../../src/fragment/request-digest.js";
import { createWindow, decodeWindowEntry, type RequestWindow, storedRequests } from "../../src/fragment/window.js";
import type { ShardState } from "./state.js";

export function emptyWindow({ config, wiring }: Pick<ShardState, "config" | "wiring">): RequestWindow {
  return createWindow(storedRequests(wiring.store, config.fragment), hashOf(config.writer, 0));
}

export function loadWindow(state: ShardState): void {
  state.window = emptyWindow(state);
  const { from, to } = windowRange(state.config.fragment);
  for (const { key, value } of state.wiring.store.range(from, to, false)) {
    const entry = decodeWindowEntry(value);
    if (entry !== undefined) state.window.restore({ lsn: lsnOfWindowKey(key), ...entry });
  }
}

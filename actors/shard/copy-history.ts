// Fetches the change history after the first chunk of a copy. The history tells which local rows are out of date, and
// is stored, so that this replica can be the source of a later catch-up.

import type { PeerRequest } from "../../src/api/protocol/peer.js";
import type { Bytes } from "../../src/base/kernel/bytes.js";
import type { Effect, StoreWrite } from "../../src/base/kernel/effect.js";
import { subjects } from "../../src/base/names/subjects.js";
import { baselinesWithin } from "../../src/data/fragment/baseline.js";
import { spend } from "../../src/data/fragment/copy-rate.js";
import { coalesce, withoutRange } from "../../src/data/fragment/range.js";
import { uncopiedRange } from "../../src/data/fragment/replica.js";
import type { PositionRange } from "../../src/data/table/table.js";
import { HistoryWalk } from "../../src/replication/tracking/history-walk.js";
import type { LogPoint } from "../../src/replication/tracking/summary.js";
import { trackingTuning } from "../../src/replication/tracking/tuning.js";
import { indexedBaselines } from "./copy-delta.js";
import type { CopyRun, HistoryFetch } from "./copy-runs.js";
import { historyOf } from "./shared-copies.js";
import type { ShardState } from "./state.js";

/** Call once the copy's starting LSN is known. */
export function startHistory(state: ShardState, copy: CopyRun): void {
  const { replica, wiring } = state;
  const range = uncopiedRange(replica);
  if (!copy.isTracked || replica.place === undefined || range === undefined) return;
  // Damage in a row that is skipped would later stop the node, and with it any replica that exists only here.
  const maySkipRows = copy.delta !== undefined && wiring.shared.soleReplicas.size === 0;
  const walk = new HistoryWalk({
    ...replica.place,
    fragment: replica.fragment,
    range: copy.delta === undefined ? replica.range : range,
    baselines: maySkipRows ? baselinesWithin(indexedBaselines(replica), range) : [],
    horizonMs: historyOf(wiring).horizonMs,
  });
  copy.history = { walk, ticket: 0, peer: copy.source, lacking: [] };
  finishIfWalked(state, copy, walk);
}

export function askHistory(state: ShardState, fetch: HistoryFetch, { fragment, lsn, hash }: LogPoint): Effect {
  const { config } = state;
  fetch.ticket = state.tickets.asks.issue("chunk");
  const body: PeerRequest = { kind: "history", fragment: config.fragment, upTo: { fragment, lsn, hash } };
  const timeoutMs = config.timing.askTimeoutMs * 2;
  return { kind: "ask", subject: subjects.peer(fetch.peer), body, timeoutMs, ticket: fetch.ticket };
}

/** `bytes` is empty if the peer lacks the page. The others are then asked, provided that it could shorten the copy. */
export function takeHistory(state: ShardState, copy: CopyRun, fetch: HistoryFetch, bytes: Bytes): StoreWrite[] {
  const { walk } = fetch;
  spend(copy.pace, bytes.length);
  const page = walk.take(bytes);
  fetch.lacking = page === undefined ? [...fetch.lacking, fetch.peer] : [];
  if (page === undefined) {
    const other = state.assignment.livePeers.find((peer) => walk.isSearching && !fetch.lacking.includes(peer));
    fetch.peer = other ?? copy.source;
    if (other !== undefined) return [];
    fetch.lacking = [];
    walk.skip();
  }
  finishIfWalked(state, copy, walk);
  return page === undefined ? [] : [historyOf(state.wiring).append(state.replica.prefix, page)];
}

function finishIfWalked({ replica }: ShardState, copy: CopyRun, { next, reached, changed }: HistoryWalk): void {
  if (next !== undefined) return;
  copy.history = undefined;
  if (copy.delta === undefined || reached.length === 0) return;
  const rest = reached.reduce<readonly PositionRange[]>(withoutRange, [uncopiedRange(replica) ?? replica.range]);
  copy.delta.changes = {
    ranges: coalesce(reached),
    positions: changed,
    next: [],
    rowsPerRequest: trackingTuning.requests.minRows,
    totalRows: rest.length === 0 ? replica.rows + changed.count : undefined,
  };
}

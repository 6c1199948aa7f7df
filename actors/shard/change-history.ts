// Adds a replica's records to the node's change history, and serves that history to the destinations of copies.

import type { PeerAnswer } from "../../src/api/protocol/peer.js";
import { supports } from "../../src/base/config/versions.js";
import { emptyBytes } from "../../src/base/kernel/bytes.js";
import { type Effects, none, type ReplyTo, type StoreSpan, type StoreWrite } from "../../src/base/kernel/effect.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import type { FragmentRecord } from "../../src/data/fragment/record.js";
import { readPage } from "../../src/replication/tracking/change-history.js";
import { encodeSummary, type Link, type LogPoint } from "../../src/replication/tracking/summary.js";
import { inBackground, startLoad } from "./loading.js";
import { historyOf } from "./shared-copies.js";
import type { ShardState } from "./state.js";

/** The writes that belong to the record's commit. Call before the record changes the replica's range. */
export function trackChanges(state: ShardState, record: FragmentRecord): StoreWrite[] {
  if (!supports(state.assignment, "changeTracking")) return [];
  const { fragment, lsn, previousHash, mark } = record;
  if (mark === undefined) return [summarize(state, fragment, record)];
  if (mark.kind === "split") {
    const parent = { fragment, lsn: lsn - 1, hash: previousHash, from: emptyBytes };
    return [summarize(state, fragment, record), summarize(state, mark.child, record, parent)];
  }
  const { to: from = emptyBytes } = state.replica.range;
  return [summarize(state, fragment, record, { fragment: mark.right, lsn: mark.rightLsn, hash: mark.rightHash, from })];
}

function summarize(state: ShardState, fragment: FragmentId, record: FragmentRecord, link?: Link): StoreWrite {
  const page = { fragment, firstLsn: record.lsn, lastLsn: record.lsn, bytes: encodeSummary(record, link) };
  return historyOf(state.wiring).append(state.replica.prefix, page);
}

export function onHistoryRequest(state: ShardState, point: LogPoint, to: ReplyTo): Effects {
  const search = ([span, ...older]: readonly StoreSpan[]): Effects => {
    if (span === undefined) return [{ kind: "reply", to, body: { history: emptyBytes } satisfies PeerAnswer }];
    const read = (): Effects => {
      const history = readPage(state.wiring.store, span, point);
      return history.length === 0 ? search(older) : [{ kind: "reply", to, body: { history } satisfies PeerAnswer }];
    };
    return startLoad(state, [[span]], inBackground, read) ? none : read();
  };
  return search(historyOf(state.wiring).spansUpTo(state.replica.prefix, point));
}

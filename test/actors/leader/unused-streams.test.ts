import assert from "node:assert/strict";
import { createUnusedStreams } from "../../../actors/leader/unused-streams.js";
import type { Effects, StreamState } from "../../../src/base/kernel/effect.js";
import { countingTickets } from "../../../src/base/kernel/tickets.js";
import { streams } from "../../../src/base/names/subjects.js";
import { emptyView } from "../../../src/control/ledger/fold.js";
import type { LogHistory } from "../../../src/control/ledger/log-history.js";
import type { ClusterView, FragmentView } from "../../../src/control/ledger/view.js";

const group = 3;
const stream: StreamState = { firstSeq: 1, lastSeq: 500, messages: 500, bytes: 50_000, created: "a" };
const viewWith = (...groups: number[]): ClusterView => ({
  ...emptyView(0),
  seq: 40,
  fragments: new Map(groups.map((one, id) => [id, { id, group: one } as FragmentView])),
});

const withHistory = (history: LogHistory): ClusterView => ({ ...viewWith(2), logHistories: new Map([[0, history]]) });
const merged = (right: number, left: number, group: number) => ({
  right,
  left,
  group,
  lsn: 1,
  rightLsn: 1,
  changedLsn: 1,
});

/** Polls the stream twice, and answers a read of the ledger. */
function outcome({ first = stream, view = viewWith(), later = view, ledgerSeq = 40 }: Case): Effects {
  const unused = createUnusedStreams(countingTickets());
  assert.deepEqual(unused.observe(group, first, view), []);
  const [read] = unused.observe(group, stream, view);
  if (read?.kind !== "readStream") return [];
  assert.equal(read.stream, streams.ledger(0));
  const state = { ...stream, lastSeq: ledgerSeq };
  return unused.on({ kind: "streamRead", ticket: read.ticket, outcome: { kind: "state", state } }, later) ?? [];
}

interface Case {
  readonly first?: StreamState;
  readonly view?: ClusterView;
  readonly later?: ClusterView;
  readonly ledgerSeq?: number;
}

describe("unused log streams", () => {
  it("are trimmed to their last message", () => {
    assert.deepEqual(outcome({ view: { ...viewWith(2), taken: [merged(9, 8, group)] } }), [
      { kind: "trimStream", stream: streams.log(group), belowSeq: 500 },
    ]);
  });

  const kept: Record<string, Case> = {
    "a fragment uses it": { view: viewWith(2, group) },
    "a fragment has just been assigned to it": { later: viewWith(group) },
    "a log has moved away from it": { view: withHistory({ fragment: 0, segment: 2, earlier: [group, 1] }) },
    "a log is moving to it": { view: withHistory({ fragment: 0, segment: 0, earlier: [], next: group }) },
    "its fragment was merged twice": { view: { ...viewWith(2), taken: [merged(9, 8, group), merged(8, 0, 2)] } },
    "it is still being written": { first: { ...stream, lastSeq: 499 } },
    "it was recreated": { first: { ...stream, created: "b" } },
    "the view is behind the ledger": { ledgerSeq: 41 },
  };
  for (const [why, given] of Object.entries(kept))
    it(`a stream is kept if ${why}`, () => assert.deepEqual(outcome(given), []));
});

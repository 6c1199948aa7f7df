// Tests the ledger tail: it loads a snapshot, then applies each record once. Gaps, truncation and incomplete snapshots
// never make the view regress or skip records.

import assert from "node:assert/strict";
import type { Effect, WorldMessage } from "../../../../src/base/kernel/effect.js";
import { countingTickets } from "../../../../src/base/kernel/tickets.js";
import { streams, subjects } from "../../../../src/base/names/subjects.js";
import type { LedgerRecord } from "../../../../src/control/ledger/event.js";
import { emptyView, fold } from "../../../../src/control/ledger/fold.js";
import { encodeLedgerRecord } from "../../../../src/control/ledger/record.js";
import { cutSnapshot } from "../../../../src/control/ledger/snapshot.js";
import { createTail, type Tail } from "../../../../src/control/ledger/tail.js";
import type { ClusterView } from "../../../../src/control/ledger/view.js";

const stream = streams.ledger(0);

function record(seq: number): LedgerRecord {
  return {
    term: 1,
    member: "c1",
    nonce: `r${seq}`,
    events: [{ kind: "nodeJoined", node: `n${seq}`, zone: "", weight: 1, storeId: "d", bootCount: 1 }],
  };
}

function viewAt(seq: number): ClusterView {
  const view = emptyView(0);
  for (let at = 1; at <= seq; at++) fold(view, at, record(at));
  return view;
}

/** A tail over snapshot records `snapshots`; collects what it asks for. */
function rig(snapshots: Uint8Array[]) {
  const tail: Tail = createTail({ partition: 0, tickets: countingTickets() });
  const follows: number[] = [];
  const waits: string[] = [];
  let reloads = 0;
  const carryOut = (effects: readonly Effect[]): void => {
    for (const effect of effects) {
      if (effect.kind === "follow") follows.push(effect.fromSeq);
      if (effect.kind === "wake") waits.push(effect.name);
      if (effect.kind !== "readLog") continue;
      const at = effect.at === "last" ? snapshots.length : effect.seq;
      const bytes = snapshots[at - 1];
      send({
        kind: "logRead",
        ticket: effect.ticket,
        outcome: bytes === undefined ? { kind: "none" } : { kind: "record", record: { seq: at, bytes, timeMs: 0 } },
      });
    }
  };
  const send = (message: WorldMessage) => {
    const step = tail.on(message);
    if (step?.reloaded === true) reloads++;
    carryOut(step?.effects ?? []);
    return step;
  };
  const followed = (seq: number) =>
    send({
      kind: "followed",
      stream,
      subject: subjects.ledger(0),
      record: { seq, bytes: encodeLedgerRecord(record(seq)), timeMs: 0 },
      pending: 0,
    });
  carryOut(tail.start());
  return {
    tail,
    follows,
    waits,
    send,
    followed,
    reloads: () => reloads,
    wake: () => send({ kind: "woke", name: "tail/0" }),
  };
}

describe("ledger tail", () => {
  it("starts from nothing and folds every record once", () => {
    const { tail, follows, followed } = rig([]);
    assert.deepEqual(follows, [1]);
    const step = followed(1);
    assert.equal(step?.advanced, true);
    assert.equal(step?.events.length, 1);
    assert.equal(followed(1)?.advanced, false);
    followed(2);
    assert.deepEqual(tail.view, viewAt(2));
  });

  it("starts from the last complete snapshot and skips an incomplete one", () => {
    const whole = cutSnapshot(viewAt(5), 100);
    const torn = cutSnapshot(viewAt(9), 100).slice(0, 2);
    assert.ok(whole.length > 2);
    const { tail, follows } = rig([...cutSnapshot(viewAt(3)), ...whole, ...torn, Uint8Array.of(0xc1)]);
    assert.equal(tail.view.seq, 5);
    assert.deepEqual(follows, [6]);
  });

  it("finds a single-record snapshot between incomplete ones", () => {
    const torn = cutSnapshot(viewAt(9), 100);
    assert.ok(torn.length > 3);
    const { tail } = rig([...torn.slice(0, 2), ...cutSnapshot(viewAt(4)), ...torn.slice(2)]);
    assert.equal(tail.view.seq, 4);
  });

  it("waits at a gap for a later snapshot", () => {
    const snapshots: Uint8Array[] = [];
    const { tail, follows, followed, wake, reloads } = rig(snapshots);
    followed(1);
    followed(3);
    assert.equal(tail.view.seq, 1);
    assert.equal(tail.gapBefore, 3);
    assert.equal(followed(2)?.advanced, false);
    wake();
    assert.deepEqual(follows, [1, 2]);
    followed(3);
    snapshots.push(...cutSnapshot(viewAt(7)));
    wake();
    assert.equal(tail.view.seq, 7);
    assert.equal(reloads(), 1);
    assert.deepEqual(follows, [1, 2, 8]);
  });

  it("reports no gap while the snapshots cannot be read", () => {
    const { tail, followed, send } = rig([]);
    followed(3);
    assert.equal(tail.gapBefore, 3);
    const [read] = tail.on({ kind: "woke", name: "tail/0" })?.effects ?? [];
    assert.ok(read?.kind === "readLog");
    send({ kind: "logRead", ticket: read.ticket, outcome: { kind: "unknown" } });
    assert.equal(tail.gapBefore, 0);
  });

  it("detects records that exist but are not delivered", () => {
    const { tail, followed, send, waits } = rig([]);
    followed(1);
    send({ kind: "followNews", stream, news: "idle", lastSeq: 1, created: "x" });
    assert.deepEqual(waits, []);
    send({ kind: "followNews", stream, news: "idle", lastSeq: 4, created: "x" });
    assert.deepEqual(waits, ["tail/0"]);
    assert.equal(tail.gapBefore, 5);
  });

  it("keeps its view after the ledger is truncated, until there is a newer snapshot", () => {
    const snapshots = cutSnapshot(viewAt(2));
    const { tail, followed, send, wake } = rig(snapshots);
    followed(3);
    followed(4);
    send({ kind: "followNews", stream, news: "regressed", lastSeq: 2, created: "x" });
    wake();
    assert.equal(tail.view.seq, 4);
    followed(3);
    assert.deepEqual(tail.view, viewAt(4));
    const ahead = viewAt(4);
    ahead.seq = 1004;
    snapshots.push(...cutSnapshot(ahead));
    send({ kind: "followNews", stream, news: "recreated", lastSeq: 0, created: "y" });
    wake();
    assert.equal(tail.view.seq, 1004);
  });

  it("treats an undecodable record as empty", () => {
    const { tail, send } = rig([]);
    const step = send({
      kind: "followed",
      stream,
      subject: subjects.ledger(0),
      record: { seq: 1, bytes: Uint8Array.of(0xc1), timeMs: 0 },
      pending: 0,
    });
    assert.equal(tail.view.seq, 1);
    assert.ok(step?.effects.some(({ kind }) => kind === "log"));
  });

  it("replaces its consumer if an expected record does not arrive, but not while it advances or twice in a row", () => {
    const { tail, followed } = rig([]);
    const replaces = (seq: number, nowMs: number): boolean => tail.expect(seq, nowMs).length > 0;
    assert.deepEqual([replaces(0, 0), replaces(0, 1000), replaces(3, 2000)], [false, false, false]);
    followed(1);
    assert.deepEqual([replaces(3, 2400), replaces(3, 2800), replaces(3, 6000)], [false, true, false]);
    assert.deepEqual(tail.expect(3, 13_000), [{ kind: "refilter", stream }]);
  });
});

import assert from "node:assert/strict";
import { InvariantViolation } from "../../../../src/base/kernel/invariant.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { countingTickets } from "../../../../src/base/kernel/tickets.js";
import { streams, subjects } from "../../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../../src/control/ledger/event.js";
import { emptyView, fold } from "../../../../src/control/ledger/fold.js";
import { historiesKept, pointOf, relationOf } from "../../../../src/control/ledger/history.js";
import { checkEvent } from "../../../../src/control/ledger/invariants.js";
import { encodeLedgerRecord } from "../../../../src/control/ledger/record.js";
import { copyView, encodeSnapshot } from "../../../../src/control/ledger/snapshot.js";
import { StoredView } from "../../../../src/control/ledger/stored-view.js";
import { createTail } from "../../../../src/control/ledger/tail.js";
import type { ClusterView } from "../../../../src/control/ledger/view.js";
import { SimStore } from "../../../sim/store.js";

const election = (history: string): LedgerEvent => ({ kind: "leaderElected", term: 1, member: "c1", history });
const table = (id: number, fragment = id * 16): LedgerEvent => ({
  kind: "tableCreated",
  table: { id, name: `t${id}`, partitioning: "hash", key: { partition: "string" }, replicas: 1 },
  fragments: [{ id: fragment, from: new Uint8Array(0), to: undefined, group: 0, replicas: ["n1"] }],
});

function append(view: ClusterView, ...events: readonly LedgerEvent[]): Uint8Array {
  const record = { term: 1, member: "c1", nonce: "", follows: pointOf(view).history, events };
  fold(view, view.seq + 1, record);
  return encodeLedgerRecord(record);
}

function created(): ClusterView {
  const view = emptyView(0);
  append(view, { kind: "clusterCreated", logGroups: 1, partitions: 1, createdMs: 5 }, election("first"));
  return view;
}

describe("the history of a ledger", () => {
  it("includes exactly its ancestors, however often it was rolled back", () => {
    const random = seededRandom(7);
    const root = created();
    const lines = [[root]];
    for (let step = 0; step < 150; step++) {
      const isRollback = random.below(4) === 0;
      const line = lines.at(isRollback ? random.below(lines.length) : -1) ?? [];
      const view = copyView(line.at(-1) ?? root);
      append(view, ...(isRollback ? [election(`h${step}`)] : []));
      lines.push([...line, view]);
    }
    for (const line of lines)
      for (const other of lines.map((one) => one.at(-1) ?? root))
        assert.equal(relationOf(pointOf(other), line.at(-1) ?? root) === "included", line.includes(other));
  });

  it("is bounded, and accepts a node that has missed more elections than it lists", () => {
    const view = created();
    const old = pointOf(view);
    for (let term = 0; term <= historiesKept; term++) append(view, election(`h${term}`));
    assert.deepEqual([view.histories.length, relationOf(old, view)], [historiesKept, "included"]);
    assert.equal(relationOf({ ...old, seq: view.seq }, view), "forked");
    assert.equal(relationOf({ ...old, createdMs: 6 }, view), "foreign");
  });

  it("keeps a reader from applying the next record of another history", () => {
    const [own, other] = [created(), created()];
    append(own, table(1));
    append(other, election("second"));
    const tail = createTail({ partition: 0, tickets: countingTickets() });
    tail.skipTo(own);
    const record = { seq: 3, bytes: append(other, table(2)), timeMs: 0 };
    tail.on({ kind: "followed", stream: streams.ledger(0), subject: subjects.ledger(0), record, pending: 0 });
    assert.deepEqual([tail.view.seq, tail.view.tables.size, tail.gapBefore], [2, 1, 4]);
  });

  it("never reuses the id of a dropped table or fragment", () => {
    const view = created();
    append(view, table(1), { kind: "tableDropped", table: 1 });
    checkEvent(view, table(2));
    for (const event of [table(1, 32), table(2, 16)]) assert.throws(() => checkEvent(view, event), InvariantViolation);
  });
});

describe("a node's copy of the view", () => {
  it("equals the view after every record, in a bounded number of entries", () => {
    const [store, view] = [new SimStore("disk"), created()];
    const stored = new StoredView(store, 0);
    for (let id = 1; id <= 80; id++) {
      store.commit(stored.save(view, append(view, table(id))), [], undefined);
      assert.deepEqual(encodeSnapshot(new StoredView(store, 0).load() ?? emptyView(0)), encodeSnapshot(view));
    }
    assert.equal(store.size, 16);
    assert.throws(() => stored.save(created(), undefined), InvariantViolation);
    store.commit(stored.erase(), [], undefined);
    assert.equal(store.size, 0);
  });
});

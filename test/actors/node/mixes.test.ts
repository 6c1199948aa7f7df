// The workload mix that a node reports for its primaries.

import assert from "node:assert/strict";
import { noteMixes } from "../../../actors/node/mixes.js";
import { Reports } from "../../../actors/shard/services/reports.js";
import type { ReplicaStatus } from "../../../src/api/protocol/control.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { emptyView, fold } from "../../../src/control/ledger/fold.js";
import type { Op } from "../../../src/data/query/exec.js";
import { addAnyCopy, addTo, createCounter } from "../../../src/prediction/load/counter.js";
import { isForAnyCopy, kindOf, loadKinds } from "../../../src/prediction/load/kinds.js";
import type { MixMeter } from "../../../src/prediction/load/mix.js";

const led = 0;
const followed = 16;
const nodes = ["n1", "n2", "n3"];
const ledger: readonly LedgerEvent[] = [
  { kind: "clusterCreated", logGroups: 1, partitions: 1, createdMs: 5 },
  ...nodes.map((node): LedgerEvent => ({ kind: "nodeJoined", node, zone: "", weight: 1, storeId: node, bootCount: 1 })),
  ...nodes.map((node): LedgerEvent => ({ kind: "nodeUp", node, incarnation: `${node}-1`, bootCount: 1 })),
  {
    kind: "tableCreated",
    table: { id: 1, name: "t", partitioning: "hash", key: { partition: "string" }, replicas: 3 },
    fragments: [
      { id: led, from: new Uint8Array(0), to: Uint8Array.of(128), group: 0, replicas: ["n1", "n2", "n3"] },
      { id: followed, from: Uint8Array.of(128), to: undefined, group: 0, replicas: ["n2", "n1", "n3"] },
    ],
  },
];

const status: ReplicaStatus = {
  fragment: led,
  state: "serving",
  sparse: false,
  epoch: 1,
  lsn: 1,
  markerLsn: 1,
  durableSeq: 1,
  rows: 1,
  bytes: 1,
};

function home() {
  const view = emptyView(0);
  fold(view, 1, { term: 1, member: "c1", nonce: "n", events: ledger });
  const services = { reports: new Reports() };
  services.reports.amend(status, false);
  services.reports.amend({ ...status, fragment: followed, state: "following" }, false);
  return { config: { id: "n1" }, partitions: [{ tail: { view } }], services, mixes: new Map<number, MixMeter>(), view };
}

const position = Uint8Array.of(1);
const read = (level: "strong" | "any"): Op => ({ op: "get", position, read: { level } });

describe("workload mix reports", () => {
  it("report the share of follower-eligible reads, for primaries only", () => {
    const here = home();
    const counter = createCounter();
    const count = (fragment: number, op: Op): void => {
      const cell = counter.cell(fragment, 1, "people");
      addTo(cell, kindOf(op), 1, 1);
      if (isForAnyCopy(op)) addAnyCopy(cell);
    };
    // This replica receives a third of the 300 follower-eligible reads, and 100 strong reads.
    for (let at = 0; at < 100; at++) {
      for (const fragment of [led, followed]) count(fragment, read("any"));
      count(led, read("strong"));
    }
    noteMixes(here, counter.take());
    assert.deepEqual(here.services.reports.statuses.get(led), { ...status, mix: { spread: 0.75, writes: 0 } });
    assert.deepEqual([...here.services.reports.changed], [led]);
    assert.equal(here.services.reports.statuses.get(followed)?.mix, undefined);
  });

  it("are not repeated while unchanged, and are dropped with the primary role", () => {
    const here = home();
    const writes = (ops: number) => [
      {
        fragment: led,
        table: 1,
        group: "people",
        ops: [{ kind: loadKinds.indexOf("put"), count: ops, bytes: 0, serviceMs: 0 }],
        anyCopy: 0,
        anyCopyWork: 0,
        work: ops,
        unservedWork: 0,
        applyWork: 0,
        diskReads: 0,
      },
    ];
    noteMixes(here, writes(100));
    assert.deepEqual(here.services.reports.mixOf(led), { spread: 0, writes: 1 });
    here.services.reports.markSent(led);
    noteMixes(here, writes(200));
    assert.deepEqual([...here.services.reports.changed], []);
    const events: LedgerEvent[] = [
      { kind: "primariesChanged", changes: [{ fragment: led, epoch: 2, primary: "n2" }], cause: "test" },
    ];
    fold(here.view, 2, { term: 1, member: "c1", nonce: "m", events });
    noteMixes(here, []);
    assert.deepEqual([here.mixes.size, here.services.reports.mixOf(led)], [0, undefined]);
  });
});

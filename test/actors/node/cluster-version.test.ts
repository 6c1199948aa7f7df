import assert from "node:assert/strict";
import { createNode, type NodeMessage } from "../../../actors/node.js";
import { defaultTiming } from "../../../src/base/config/limits.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { encodeLedgerRecord } from "../../../src/control/ledger/record.js";
import type { Store } from "../../../src/data/fragment/store.js";
import { testHash } from "../../hash.js";

const own = { zone: "z", weight: 1, storeId: "s", bootCount: 1, incarnation: "0" };

/** Returns a function that appends a record to a partition's ledger, and gives the node's changes. */
function startNode(partitions: number, features: Partial<Store> = {}) {
  const config = { ...own, id: "n1", partitions, logGroups: 1, timing: defaultTiming };
  const node = createNode(config, { store: { get: () => undefined, range: () => [], ...features }, hash: testHash });
  const send = (message: NodeMessage) => node.step(message, { nowMs: 0, wallMs: 0, random: seededRandom(1) });
  for (const effect of send({ kind: "start" }))
    if (effect.kind === "readLog") send({ kind: "logRead", ticket: effect.ticket, outcome: { kind: "none" } });
  const seqs = new Map<number, number>();
  return (partition: number, ...events: LedgerEvent[]): string[] => {
    const seq = (seqs.get(partition) ?? 0) + 1;
    seqs.set(partition, seq);
    const record = { seq, bytes: encodeLedgerRecord({ term: 1, member: "c1", nonce: "", events }), timeMs: 0 };
    const [stream, subject] = [streams.ledger(partition), subjects.ledger(partition)];
    return send({ kind: "followed", stream, subject, pending: 0, record })
      .map(({ kind }) => kind)
      .filter((kind) => kind === "spawn" || kind === "commit");
  };
}

describe("a node of a cluster that an earlier release wrote", () => {
  it("lets its store be converted only once every control partition is at version 5", () => {
    let calls = 0;
    const append = startNode(2, { allowConversion: () => void calls++ });
    const created: LedgerEvent = { kind: "clusterCreated", logGroups: 1, partitions: 2, createdMs: 5 };
    for (const partition of [0, 1]) append(partition, created, { kind: "clusterVersionRaised", version: 4 });
    append(0, { kind: "clusterVersionRaised", version: 5 });
    assert.equal(calls, 0);
    append(1, { kind: "clusterVersionRaised", version: 5 });
    assert.equal(calls, 1);
  });

  it("opens no replica and stores no view until the cluster version is 4", () => {
    const changes = startNode(1).bind(undefined, 0);
    const atVersion2 = changes(
      { kind: "clusterCreated", logGroups: 1, partitions: 1, createdMs: 5 },
      { kind: "nodeJoined", node: "n1", ...own },
      { kind: "nodeUp", node: "n1", ...own },
      {
        kind: "tableCreated",
        table: { id: 1, name: "t", partitioning: "range", key: { partition: "string" }, replicas: 1 },
        fragments: [{ id: 0, from: new Uint8Array(0), to: undefined, group: 0, replicas: ["n1"] }],
      },
    );
    assert.deepEqual([atVersion2, changes({ kind: "clusterVersionRaised", version: 3 })], [[], []]);
    assert.deepEqual(new Set(changes({ kind: "clusterVersionRaised", version: 4 })), new Set(["commit", "spawn"]));
  });
});

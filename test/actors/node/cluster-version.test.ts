import assert from "node:assert/strict";
import { createNode, type NodeMessage } from "../../../actors/node.js";
import { defaultTiming } from "../../../src/base/config/limits.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { encodeLedgerRecord } from "../../../src/control/ledger/record.js";
import { testHash } from "../../hash.js";

describe("a node of a cluster that an earlier release wrote", () => {
  it("opens no replica and stores no view until the cluster version is 4", () => {
    const own = { zone: "z", weight: 1, storeId: "s", bootCount: 1, incarnation: "0" };
    const config = { ...own, id: "n1", partitions: 1, logGroups: 1, timing: defaultTiming };
    const node = createNode(config, { store: { get: () => undefined, range: () => [] }, hash: testHash });
    const send = (message: NodeMessage) => node.step(message, { nowMs: 0, wallMs: 0, random: seededRandom(1) });
    for (const effect of send({ kind: "start" }))
      if (effect.kind === "readLog") send({ kind: "logRead", ticket: effect.ticket, outcome: { kind: "none" } });
    let seq = 0;
    const changes = (...events: LedgerEvent[]): string[] => {
      const record = { seq: ++seq, bytes: encodeLedgerRecord({ term: 1, member: "c1", nonce: "", events }), timeMs: 0 };
      return send({ kind: "followed", stream: streams.ledger(0), subject: subjects.ledger(0), pending: 0, record })
        .map(({ kind }) => kind)
        .filter((kind) => kind === "spawn" || kind === "commit");
    };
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

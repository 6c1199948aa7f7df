// Which shared log subjects a node follows, and how it scrubs them.

import assert from "node:assert/strict";
import { scrubTimer } from "../../../actors/node/scrub.js";
import { subscriptionsTimer } from "../../../actors/node/subscriptions.js";
import { createNode, type NodeMessage } from "../../../actors/node.js";
import { decodeHeartbeat } from "../../../src/api/protocol/control.js";
import { defaultTiming } from "../../../src/base/config/limits.js";
import { minClusterVersion } from "../../../src/base/config/versions.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { encodeLedgerRecord } from "../../../src/control/ledger/record.js";
import { encodeShared } from "../../../src/replication/log/shared-message.js";
import { testHash } from "../../hash.js";
import { must } from "../../results.js";
import { FakeLog } from "../shard/replica-world.js";

const disk = { zone: "z", weight: 1, storeId: "s", bootCount: 1 };
const joins = (node: string, incarnation: string): LedgerEvent[] => [
  { kind: "nodeJoined", node, ...disk },
  { kind: "nodeUp", node, incarnation, bootCount: 1, protocolVersion: minClusterVersion },
];

/** `n1` and `n2` hold one fragment. */
function nodeOver(log: FakeLog) {
  const config = {
    id: "n1",
    incarnation: "0",
    ...disk,
    partitions: 1,
    logGroups: 1,
    timing: defaultTiming,
  };
  const node = createNode(config, { store: { get: () => undefined, range: () => [] }, hash: testHash });
  const send = (message: NodeMessage): Effects =>
    node.step(message, { nowMs: 0, wallMs: 0, random: seededRandom(1) }).flatMap((effect) => {
      if (effect.kind !== "readLog") return [effect];
      const from = effect.log.stream === streams.log(0) ? log : new FakeLog();
      return send({ kind: "logRead", ticket: effect.ticket, outcome: from.read(effect.at, effect.seq) });
    });
  const follow = (...events: LedgerEvent[]): Effects => {
    const bytes = encodeLedgerRecord({ term: 1, member: "c1", nonce: "1", events });
    const place = { stream: streams.ledger(0), subject: subjects.ledger(0), pending: 0 };
    return send({ kind: "followed", ...place, record: { seq: 1, bytes, timeMs: 0 } });
  };
  send({ kind: "start" });
  const effects = follow(
    { kind: "clusterCreated", logGroups: 1, partitions: 1, createdMs: 5 },
    { kind: "clusterVersionRaised", version: minClusterVersion },
    ...["n1", "n2"].flatMap((id) => joins(id, "0")),
    {
      kind: "tableCreated",
      table: { id: 1, name: "t", partitioning: "range", key: { partition: "string" }, replicas: 2 },
      fragments: [{ id: 16, from: new Uint8Array(0), to: undefined, group: 0, replicas: ["n1", "n2"] }],
    },
  );
  return { send, effects };
}

/** Scrubs messages whose predecessors have the given sequences. */
function scrubbed(previous: readonly number[], damage: (log: FakeLog) => void = () => undefined): string[] {
  const log = new FakeLog();
  for (const [number, previousSeq] of previous.entries())
    log.append(encodeShared({ number, previousSeq, entries: [] }, testHash), number);
  damage(log);
  const { send } = nodeOver(log);
  send({ kind: "woke", name: scrubTimer });
  const beat = send({ kind: "woke", name: "beat" }).find((effect) => effect.kind === "ask");
  return must(decodeHeartbeat(beat?.body)).incidents.map(({ what }) => what);
}

describe("node: shared subjects", () => {
  it("are delivered only for the node's replicas", () => {
    const { send, effects } = nodeOver(new FakeLog());
    const subscriptions = () =>
      [...effects, ...send({ kind: "woke", name: subscriptionsTimer })].flatMap((effect) =>
        (effect.kind === "follow" || effect.kind === "refilter") && effect.stream === streams.log(0)
          ? [[effect.kind, effect.subjects?.length]]
          : [],
      );
    // The fragment's own subject, and a shared one for each of its two nodes.
    assert.deepEqual(subscriptions(), [["follow", 3]]);
  });

  it("are scrubbed: a missing and a damaged message are reported, a trimmed head is not", () => {
    assert.deepEqual(
      scrubbed([0, 1, 2], (log) => log.trim(2)),
      [],
    );
    assert.deepEqual(scrubbed([0, 1.5, 2]), ["logGap"]);
    assert.deepEqual(
      scrubbed([0, 1, 2], (log) => log.rot()),
      ["recordCorrupt"],
    );
  });
});

import assert from "node:assert/strict";
import { createNode, type NodeMessage } from "../../../actors/node.js";
import { decodeExecReply, encodeExec } from "../../../src/api/protocol/exec-codec.js";
import { defaultTiming } from "../../../src/base/config/limits.js";
import { minClusterVersion } from "../../../src/base/config/versions.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import { encodeLedgerRecord } from "../../../src/control/ledger/record.js";
import type { Op } from "../../../src/data/query/exec.js";
import { testHash } from "../../hash.js";
import { must } from "../../results.js";
import { end, prepare } from "../shard/phases.js";
import { put } from "../shard/replica-world.js";

/** Returns a function that tells which operations the node throttles. Time stands still, and it has no shards. */
function throttledBy(limit: "rate quota" | "capacity limit"): (...ops: Op[]) => boolean[] | undefined {
  const identity = { id: "n1", zone: "z", weight: 1, incarnation: "i", storeId: "s", bootCount: 1 };
  const gate = limit === "capacity limit" ? ({ capacityLimit: { kind: "queries", perSecond: 1 } } as const) : {};
  const node = createNode(
    { ...identity, ...gate, partitions: 1, logGroups: 1, timing: defaultTiming },
    { store: { get: () => undefined, range: () => [] }, hash: testHash },
  );
  const send = (message: NodeMessage) => node.step(message, { nowMs: 1, wallMs: 0, random: seededRandom(1) });
  const read = send({ kind: "start" }).find((effect) => effect.kind === "readLog");
  assert.ok(read?.kind === "readLog");
  send({ kind: "logRead", ticket: read.ticket, outcome: { kind: "none" } });
  const quota =
    limit === "rate quota" ? [{ kind: "quotaSet", quota: { group: "acme", perSecond: 1, keys: [] } } as const] : [];
  const leader = { term: 1, member: "c1" };
  const created = { kind: "clusterCreated", logGroups: 1, partitions: 1, createdMs: 5 } as const;
  const bytes = encodeLedgerRecord({
    ...leader,
    nonce: "1",
    events: [
      { kind: "leaderElected", ...leader },
      created,
      { kind: "clusterVersionRaised", version: minClusterVersion },
      ...quota,
    ],
  });
  const record = { seq: 1, bytes, timeMs: 0 };
  send({ kind: "followed", stream: streams.ledger(0), subject: subjects.ledger(0), record, pending: 0 });
  return (...ops) => {
    const body = encodeExec({ timeLeftMs: 1000, groups: ["acme"], parts: [{ fragment: 16, epoch: 1, group: 0, ops }] });
    const effects = send({ kind: "request", subject: subjects.exec("n1"), body, from: { reply: 1 }, user: "" });
    const reply = effects.find((effect) => effect.kind === "reply");
    const results = reply && must(decodeExecReply(reply.body)).results[0];
    return results?.map((result) => result.op === "fault" && result.fault.code === "OVERLOADED");
  };
}

describe("a node that throttles", () => {
  for (const limit of ["rate quota", "capacity limit"] as const)
    it(`lets commits and aborts pass its ${limit}`, () => {
      const throttled = throttledBy(limit);
      const row = put("a", 1);
      for (let n = 0; n < 10; n++) throttled(row);
      // Beyond the capacity, the row waits, and so does the reply.
      assert.deepEqual(throttled(row, end(3, true, row)), limit === "rate quota" ? [true, false] : undefined);
      assert.deepEqual(throttled(end(1, true, row), end(2, false, row)), [false, false]);
    });

  it("passes no more of a large batch than one second's rate", () => {
    assert.deepEqual(throttledBy("rate quota")(put("a", 1), put("b", 1), put("c", 1)), [false, true, true]);
  });

  it("charges a transaction to a rate quota only at its home", () => {
    const throttled = throttledBy("rate quota");
    const part = prepare(1, put("a", 1));
    assert.ok(part.op === "write" && part.phase?.kind === "prepare");
    const home = { ...part, phase: { ...part.phase, others: [] } };
    for (let n = 0; n < 16; n++) assert.deepEqual(throttled(part), [false]);
    assert.deepEqual([throttled(home), throttled(home, part)], [[false], [true, false]]);
    for (let n = 0; n < 256; n++) throttled(part);
    assert.deepEqual(throttled(part), [true]);
  });
});

import assert from "node:assert/strict";
import { admissionTimer } from "../../../actors/node/admission.js";
import { createNode, type NodeConfig, type NodeMessage } from "../../../actors/node.js";
import { decodeExecReply, encodeExec } from "../../../src/api/protocol/exec-codec.js";
import { defaultTiming } from "../../../src/base/config/limits.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { subjects } from "../../../src/base/names/subjects.js";
import type { Op } from "../../../src/data/query/exec.js";
import { testHash } from "../../hash.js";
import { must } from "../../results.js";
import { end } from "../shard/phases.js";
import { put } from "../shard/replica-world.js";

/** A node that starts one request per turn. It has no shards, so a started request is answered at once. */
function slowNode(config: Partial<NodeConfig> = {}, needsBackpressure = (): boolean => false) {
  const identity = { id: "n1", zone: "z", weight: 1, incarnation: "i", storeId: "s", bootCount: 1 };
  const admission = { admissionSlice: { work: 1, pauseMs: 10 }, latencyObjectiveMs: 1, ...config };
  const node = createNode(
    { ...identity, ...admission, partitions: 1, logGroups: 1, timing: defaultTiming },
    { store: { get: () => undefined, range: () => [], needsBackpressure }, hash: testHash },
  );
  let nowMs = 0;
  const step = (message: NodeMessage): string[] =>
    node.step(message, { nowMs, wallMs: 0, random: seededRandom(1) }).flatMap((effect) => {
      if (effect.kind !== "reply") return [];
      const result = must(decodeExecReply(effect.body)).results[0]?.[0];
      assert.ok(result?.op === "fault");
      return `${effect.to.reply} ${result.fault.code === "WRONG_FRAGMENT" ? "started" : result.fault.code}`;
    });
  return {
    request(group: string, op: Op = put("a", 1), timeLeftMs = 5000): string[] {
      const body = encodeExec({
        timeLeftMs,
        groups: [group],
        parts: [{ fragment: 16, epoch: 1, group: 0, ops: [op] }],
      });
      return step({ kind: "request", subject: subjects.exec("n1"), body, from: { reply: group }, user: "" });
    },
    turn(): string[] {
      nowMs += 10;
      return step({ kind: "woke", name: admissionTimer });
    },
  };
}

describe("a node's admission control", () => {
  it("pushes back a flooding group, and serves another group and commits first", () => {
    const node = slowNode();
    const replies: string[] = [];
    for (let turn = 0; turn < 250; turn++)
      replies.push(...node.request("flood"), ...node.request("flood"), ...node.turn());
    assert.equal(replies.filter((reply) => reply === "flood started").length, 251);
    assert.ok(replies.filter((reply) => reply === "flood OVERLOADED").length > 80);
    assert.deepEqual(node.request("flood", end(1, true, put("a", 1))), ["flood started"]);
    assert.deepEqual(node.request("light"), []);
    assert.ok([...node.turn(), ...node.turn()].includes("light started"));
  });

  it("pushes nothing back for missing the latency objective", () => {
    const node = slowNode();
    const replies = Array.from({ length: 50 }, () => node.request("a")).flat();
    for (let turn = 0; turn < 300; turn++) replies.push(...node.request("a"), ...node.turn());
    assert.deepEqual(replies, new Array(301).fill("a started"));
  });

  it("delays writes, but not reads or commits, while the store has a backlog", () => {
    let isBehind = true;
    const node = slowNode({ admissionSlice: undefined }, () => isBehind);
    const get: Op = { op: "get", position: Uint8Array.of(1), read: { level: "strong" } };
    assert.deepEqual([...node.request("a"), ...node.turn()], []);
    for (const op of [get, end(1, true, put("a", 1))]) assert.deepEqual(node.request("a", op), ["a started"]);
    isBehind = false;
    assert.deepEqual(node.turn(), ["a started"]);
  });

  it("serves a configured capacity, of which a light group gets all that it asks for", () => {
    const node = slowNode({ admissionSlice: undefined, capacityLimit: { kind: "queries", perSecond: 300 } });
    const replies: string[] = [];
    for (let turn = 0; turn < 200; turn++) {
      for (let n = 0; n < 10; n++) replies.push(...node.request(n === 9 ? "light" : "flood"));
      replies.push(...node.turn());
    }
    const countOf = (wanted: string): number => replies.filter((reply) => reply === wanted).length;
    // Two seconds of capacity, a burst of 100 ms, and one operation on credit.
    assert.deepEqual([countOf("light started"), countOf("flood started")], [200, 631 - 200]);
  });

  it("does not start a request whose deadline passed in the queue", () => {
    const node = slowNode();
    assert.deepEqual([...node.request("a"), ...node.request("b", put("a", 1), 5)], ["a started"]);
    assert.deepEqual(node.turn(), ["b DEADLINE_EXCEEDED"]);
  });
});

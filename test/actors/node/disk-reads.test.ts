import assert from "node:assert/strict";
import { DiskReads } from "../../../actors/node/disk-reads.js";
import { nodeTuning } from "../../../actors/node/tuning.js";
import type { Loaded, LoadRequest } from "../../../actors/shard/core/messages.js";
import { limits } from "../../../src/base/config/limits.js";
import type { Effects } from "../../../src/base/kernel/effect.js";

const { readsAtOnce } = nodeTuning.diskReads;

describe("node: disk reads", () => {
  let reads: DiskReads;
  let tickets: number;
  beforeEach(() => {
    reads = new DiskReads();
    tickets = 0;
  });

  function add(count: number, group: string, lane: LoadRequest["lane"] = "request"): Effects {
    const requester = { group, member: "t", shard: "shard", deadlineAtMs: 1000 };
    return Array.from({ length: count }, () =>
      reads.add({ kind: "load", fragment: 1, ticket: ++tickets, reads: [Uint8Array.of(1)], lane }, requester, 0),
    ).flat();
  }
  const started = (effects: Effects): number[] => effects.flatMap((one) => (one.kind === "prefetch" ? one.ticket : []));
  const answers = (effects: Effects): string[] =>
    effects.flatMap((one) => (one.kind === "tell" ? ((one.message as Loaded).fault?.code ?? "loaded") : []));

  it("bounds a flood, and serves a light group within two turns", () => {
    const flood = add(limits.nodeOps / 2, "heavy");
    assert.equal(started(flood).length, readsAtOnce);
    assert.deepEqual(answers(flood), Array(limits.nodeOps / 4 - readsAtOnce).fill("OVERLOADED"));
    assert.deepEqual(add(1, "light"), []);
    assert.ok(started([...reads.onPrefetched(1, 1), ...reads.onPrefetched(2, 1)]).includes(tickets));
  });

  it("starts replication and background reads while requests queue", () => {
    add(readsAtOnce + 36, "heavy");
    const effects = [...add(1, "", "replication"), ...add(1, "", "background")];
    assert.deepEqual(
      effects.map((one) => one.kind === "prefetch" && one.background),
      [false, true],
    );
  });

  it("answers each load once, by its deadline, if the disk stalls", () => {
    add(readsAtOnce + 36, "heavy");
    assert.deepEqual(answers(reads.onTimer(749)), []);
    assert.deepEqual(answers(reads.onTimer(750)), Array(36).fill("OVERLOADED"));
    assert.deepEqual(answers(reads.onTimer(1000)), Array(readsAtOnce).fill("DEADLINE_EXCEEDED"));
    assert.deepEqual(started(add(1, "light")), []);
    assert.deepEqual(answers(reads.onPrefetched(1, 1001)), ["DEADLINE_EXCEEDED"]);
  });
});

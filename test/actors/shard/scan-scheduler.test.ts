import assert from "node:assert/strict";
import { ScanScheduler } from "../../../actors/shard/services/scan-scheduler.js";
import type { Effects } from "../../../src/base/kernel/effect.js";

const idsOf = (effects: Effects): number[] =>
  effects.flatMap((effect) => (effect.kind === "tell" && "id" in effect.message ? Number(effect.message.id) : []));

describe("ScanScheduler", () => {
  it("queues few slices at once, and finishes both short and old scans early", () => {
    const scheduler = new ScanScheduler();
    const left = [...Array<number>(100).fill(50), 1];
    const queue = left.flatMap((_, id) => idsOf(scheduler.request("shard", id)));
    const finishedAt = new Map<number, number>();
    for (let slices = 0, id = queue.shift(); id !== undefined; slices++, id = queue.shift()) {
      scheduler.release(id);
      left[id] = (left[id] ?? 0) - 1;
      if (left[id] === 0) finishedAt.set(id, slices);
      queue.push(...idsOf(left[id] === 0 ? scheduler.grant() : scheduler.request("shard", id)));
      assert.ok(queue.length <= 4);
    }
    assert.equal(finishedAt.size, 101);
    assert.ok(Number(finishedAt.get(100)) < 250, "the short scan waits for one round");
    assert.ok([...finishedAt.values()].filter((slices) => slices < 2500).length > 25, "round robin would finish one");
  });

  it("passes on the turns of a stopped shard", () => {
    const scheduler = new ScanScheduler();
    for (let id = 0; id < 6; id++) scheduler.request("stopped", id);
    assert.deepEqual(scheduler.request("other", 6), []);
    scheduler.remove("stopped");
    assert.deepEqual(idsOf(scheduler.grant()), [6]);
  });
});

import assert from "node:assert/strict";
import type { Flow } from "../../../../src/base/flow/fair-queue.js";
import { SendWindow } from "../../../../src/base/flow/send-window.js";
import { fault } from "../../../../src/base/kernel/fault.js";

describe("the send window", () => {
  const heavy = { group: "app", member: "heavy" };
  const light = { group: "app", member: "light" };
  const other = { group: "other", member: "heavy" };
  const pushback = { fault: fault("OVERLOADED", "not now"), untilMs: 100, isForGroup: false };

  /** Queues `count` items, and returns how many items then get a slot. */
  function offer(window: SendWindow<Flow>, flow: Flow, count: number, nowMs = 0): number {
    for (let n = 0; n < count; n++) window.wait(flow, false, nowMs);
    const before = window.inFlight;
    while (window.next(nowMs) !== undefined);
    return window.inFlight - before;
  }

  it("keeps slots for light flows while a heavy one gets no reply, and never exceeds its size", () => {
    const window = new SendWindow(200, 1);
    assert.deepEqual([offer(window, heavy, 500), offer(window, light, 10), offer(window, other, 10)], [100, 10, 10]);
    for (let n = 0; n < 100; n++) offer(window, { group: `g${n}`, member: "" }, 50);
    assert.equal(window.inFlight, 200);
  });

  it("pauses a flow that is pushed back, and then doubles its slots with each round trip", () => {
    const window = new SendWindow(200, 1);
    window.pushBack(heavy, pushback);
    assert.equal(offer(window, heavy, 500), 0);
    const rounds = Array.from({ length: 8 }, () => {
      const sent = offer(window, heavy, 0, 100);
      for (let n = 0; n < sent; n++) {
        window.release(heavy);
        window.accepted(heavy);
      }
      return sent;
    });
    assert.deepEqual(rounds, [1, 2, 4, 8, 16, 32, 64, 100]);
  });

  for (const isForGroup of [false, true])
    it(`throttles only the ${isForGroup ? "group" : "flow"} that is pushed back, and not for ever`, () => {
      const window = new SendWindow(200, 1);
      window.pushBack(heavy, { ...pushback, isForGroup });
      assert.deepEqual(
        [heavy, light, other].map((flow) => offer(window, flow, 5)),
        [0, isForGroup ? 0 : 5, 5],
      );
      assert.deepEqual([window.obstacleOf(heavy), window.obstacleOf(other)], [pushback.fault, undefined]);
      offer(window, heavy, 0, 10_000);
      assert.deepEqual([window.inFlight, window.isThrottled], [15, false]);
    });
});

import assert from "node:assert/strict";
import { ShortQueue } from "../../../../actors/router/overload/short-queue.js";

const detector = { servedPerMs: 20, timeoutMs: 5000 };

describe("the queue of an overloaded group", () => {
  it("holds 250 ms of work while nodes are the bottleneck", () => {
    const queue = new ShortQueue(512);
    assert.deepEqual(
      [4999, 5000, 4999].map((ahead) => queue.isFull(ahead, detector, false, 0)),
      [false, true, false],
    );
  });

  it("shrinks when a busy client overflows it, and later admits a batch that fits again", () => {
    const queue = new ShortQueue(512);
    const isFull = (ahead: number, nowMs: number): boolean => queue.isFull(ahead, detector, true, nowMs);
    assert.deepEqual(
      [isFull(2000, 0), isFull(5000, 0), isFull(511, 1), isFull(2000, 2999)],
      [false, true, false, true],
    );
    assert.equal(isFull(2000, 3000), false);
  });

  it("does not shrink because one request has a short deadline", () => {
    const queue = new ShortQueue(512);
    assert.equal(queue.isFull(600, { ...detector, timeoutMs: 10 }, true, 0), true);
    assert.equal(queue.isFull(600, detector, true, 1), false);
  });
});

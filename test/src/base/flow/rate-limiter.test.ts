import assert from "node:assert/strict";
import { RateLimiter } from "../../../../src/base/flow/rate-limiter.js";

describe("the rate limiter", () => {
  const ann = { name: "ann", perSecond: 10 };

  it("allows a burst, and then the rate", () => {
    const limiter = new RateLimiter();
    const passedAt = (nowMs: number): number => {
      let passed = 0;
      for (; limiter.waitMs(ann, 1, nowMs) === 0; passed++) limiter.charge(ann, 1, nowMs);
      return passed;
    };
    assert.deepEqual([0, 500, 60_000].map(passedAt), [10, 5, 10]);
    assert.equal(limiter.waitMs(ann, 6, 60_000), 600);
    assert.equal(limiter.waitMs({ ...ann, name: "bob" }, 6, 60_000), 0);
  });

  it("passes an amount beyond the burst, and remembers the debt among many other buckets", () => {
    const limiter = new RateLimiter();
    assert.equal(limiter.waitMs(ann, 50, 0), 0);
    limiter.charge(ann, 50, 0);
    for (let n = 0; n < 3000; n++) limiter.charge({ ...ann, name: `u${n}` }, 1, n);
    assert.equal(limiter.waitMs(ann, 1, 3000), 1100);
  });

  it("applies a changed rate to a debt at once", () => {
    const limiter = new RateLimiter();
    limiter.charge({ ...ann, perSecond: 0 }, 4, 0);
    assert.deepEqual(
      [0, 1000].map((perSecond) => limiter.waitMs({ ...ann, perSecond }, 1, 0)),
      [60_000, 5],
    );
  });
});

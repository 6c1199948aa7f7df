// The clock that decides row expiry.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { ClusterClock, clockJumpMs } from "../../../../src/base/kernel/cluster-clock.js";

describe("cluster clock", () => {
  it("uses local time until the leader reports, then the leader's time plus elapsed monotonic time", () => {
    const clock = new ClusterClock();
    assert.equal(clock.at(10, 5000), 5000);
    clock.synchronize(90_000, 10);
    assert.equal(clock.at(25, 5000), 90_015);
  });

  it("runs at half speed while it is ahead of the leader", () => {
    const clock = new ClusterClock();
    clock.synchronize(1000, 0);
    clock.synchronize(900, 0);
    assert.equal(clock.at(0, 0), 1000);
    assert.equal(clock.at(100, 0), 1050);
    assert.equal(clock.at(200, 0), 1100);
    assert.equal(clock.at(300, 0), 1200);
  });

  it("follows a jump back at once, but does not take a delayed reply for one", () => {
    const clock = new ClusterClock();
    clock.synchronize(100_000, 0);
    clock.synchronize(100_400, 20_000, 400);
    assert.equal(clock.at(20_000, 0), 120_000);
    clock.synchronize(50_000, 20_010, 20_000);
    assert.equal(clock.at(20_020, 0), 50_010);
  });

  it("is monotonic while the leader's time does not jump, and never behind the latest leader time", async () => {
    const steps = fc.array(fc.record({ after: fc.nat(1000), skew: fc.nat(clockJumpMs) }), { minLength: 1 });
    await fc.assert(
      fc.property(steps, (heard) => {
        const clock = new ClusterClock();
        let [nowMs, last] = [0, 0];
        for (const { after, skew } of heard) {
          nowMs += after;
          const reference = nowMs + skew;
          clock.synchronize(reference, nowMs);
          const time = clock.at(nowMs, 0);
          assert.ok(time >= last && time >= reference);
          nowMs += 3;
          last = clock.at(nowMs, 0);
          assert.ok(last >= time);
        }
      }),
    );
  });
});

import assert from "node:assert/strict";
import { ClusterClock } from "../../../../src/base/kernel/cluster-clock.js";
import { jumpDelayMs, ReferenceClock } from "../../../../src/base/kernel/reference-clock.js";

const epochMs = 1e12;
const hourMs = 3_600_000;

/** A leader and a node that exchange heartbeats. */
class Hosts {
  leader = new ReferenceClock();
  nowMs = 0;
  private readonly node = new ClusterClock();

  /** Runs with the leader's wall clock off by `errorMs`, and returns the node's error. */
  run(forMs: number, errorMs: number): number {
    for (const endMs = this.nowMs + forMs; this.nowMs < endMs; this.nowMs += 500) {
      const { nowMs, node } = this;
      const times = { nowMs, wallMs: epochMs + nowMs + errorMs };
      node.synchronize(this.leader.advance(1, node.isSet ? node.at(nowMs, 0) : undefined, times), nowMs);
    }
    return this.node.at(this.nowMs, 0) - epochMs - this.nowMs;
  }
}

describe("the cluster time after the leader's clock jumps", () => {
  let hosts: Hosts;
  beforeEach(() => {
    hosts = new Hosts();
  });

  for (const errorMs of [hourMs, 192 * hourMs, 10_000, -10_000, -hourMs]) {
    it(`ignores a brief error of ${errorMs} ms, also under a new leader`, () => {
      assert.deepEqual([hosts.run(5000, 0), hosts.run(5000, errorMs)], [0, 0]);
      hosts.leader = new ReferenceClock();
      assert.deepEqual([hosts.run(jumpDelayMs, errorMs), hosts.run(500, 0), hosts.run(5000, errorMs)], [0, 0, 0]);
    });

    it(`follows a lasting error of ${errorMs} ms, and its correction at once`, () => {
      hosts.run(5000, 0);
      const errors = [hosts.run(jumpDelayMs + 500, errorMs), hosts.run(500, 0), hosts.run(5000, errorMs)];
      assert.deepEqual(errors, [errorMs, 0, 0]);
    });

    it(`recovers from a start with an error of ${errorMs} ms`, () => {
      assert.deepEqual([hosts.run(5000, errorMs), hosts.run(jumpDelayMs + 500, 0)], [errorMs, 0]);
    });
  }

  it("is not set back for long by a delayed first heartbeat", () => {
    hosts.run(20_000, 0);
    hosts.leader = new ReferenceClock();
    hosts.leader.advance(1, epochMs, { nowMs: hosts.nowMs, wallMs: epochMs + hosts.nowMs });
    hosts.nowMs += 5000;
    assert.equal(hosts.run(500, 0), 0);
  });

  it("gives a node that missed a correction no say over the others, whichever reports first", () => {
    for (const errors of [
      [hourMs, 0],
      [0, hourMs, 0],
    ]) {
      const leader = new ReferenceClock();
      const replies = errors.map((errorMs) => leader.advance(1, epochMs + errorMs, { nowMs: 0, wallMs: epochMs }));
      assert.equal(replies.at(-1), epochMs);
    }
  });

  it("slows down until a small error is gone", () => {
    assert.deepEqual([hosts.run(5000, 0), hosts.run(500, 4000), hosts.run(10_000, 0)], [0, 4000, 0]);
  });

  it("does not let a deadline from before a jump back become valid again", () => {
    hosts.run(5000, 0);
    hosts.run(jumpDelayMs + 500, -hourMs);
    const deadlines = [epochMs + hosts.nowMs - 1000, epochMs + hosts.nowMs - hourMs + 2500];
    assert.deepEqual(
      deadlines.map((deadlineMs) => hosts.leader.predatesJump(deadlineMs, hosts.nowMs)),
      [true, false],
    );
  });
});

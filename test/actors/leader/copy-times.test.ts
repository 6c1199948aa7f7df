// Tests the estimates of move and fill times from recent moves.

import assert from "node:assert/strict";
import { withMeasuredMoveTimes } from "../../../actors/leader/planner/copy-times.js";
import { measuredFillTime } from "../../../actors/leader/scaling/fill-time.js";
import { defaultPolicy } from "../../../src/base/config/policy.js";
import type { PastMove } from "../../../src/control/ledger/move.js";

const mib = 1024 * 1024;

function moved(fragment: number, tookS: number, more: Partial<PastMove> = {}): PastMove {
  const [startedMs, endedMs] = [1_000_000, 1_000_000 + tookS * 1000];
  const ends = { from: "n1", to: "n2", role: true, cause: "plan", by: "planner", why: "" } as const;
  const plain = { id: fragment, fragment, strategy: "log-shipping", startedMs, endedMs, deadlineMs: 0 } as const;
  return { ...plain, ...ends, phases: [], outcome: "done", end: "", verdict: "", ...more };
}

describe("copy rate estimate", () => {
  const speedOf = (past: readonly PastMove[], bytes = 100 * mib): number =>
    withMeasuredMoveTimes(defaultPolicy(), past, () => bytes).prices.copyBytesPerSecond;
  const usual = defaultPolicy().prices.copyBytesPerSecond;

  it("is the median of recent moves", () => {
    assert.equal(speedOf([moved(1, 50), moved(2, 100), moved(3, 20)]), 2 * mib);
    const longAgo = Array.from({ length: 20 }, (_, at) => moved(at, 1000));
    const ofLate = Array.from({ length: 15 }, (_, at) => moved(at, 10));
    assert.equal(speedOf([...longAgo, ...ofLate]), 10 * mib);
  });

  it("falls back to the policy if there are too few usable moves", () => {
    const role = moved(3, 50, { strategy: "leader-only" });
    const unfinished = moved(3, 50, { outcome: "cancelled" });
    for (const third of [[], [role], [unfinished]])
      assert.equal(speedOf([moved(1, 50), moved(2, 50), ...third]), usual);
    for (const bytes of [0, mib]) assert.equal(speedOf([moved(1, 50), moved(2, 50), moved(3, 50)], bytes), usual);
  });

  it("raises the minimum durations to those of small moves and handovers", () => {
    const pricesAfter = (tookS: number, more: Partial<PastMove>) =>
      withMeasuredMoveTimes(
        defaultPolicy(),
        [1, 2, 3].map((at) => moved(at, tookS, more)),
        () => 14 * mib,
      ).prices;
    assert.equal(pricesAfter(16, {}).copyAtLeastMs, 16_000);
    assert.equal(pricesAfter(3, { strategy: "leader-only" }).handOverMs, 3000);
    assert.deepEqual(pricesAfter(1, {}), defaultPolicy().prices);
  });

  it("leaves the rest of the policy as it is", () => {
    const policy = withMeasuredMoveTimes(defaultPolicy(), [moved(1, 50), moved(2, 50), moved(3, 50)], () => 100 * mib);
    assert.deepEqual({ ...policy, prices: { ...policy.prices, copyBytesPerSecond: usual } }, defaultPolicy());
  });
});

describe("fill time estimate", () => {
  /** Eight moves of 10 s to one node, `atOnce` at a time, with a pause of 1 s between them. */
  function joined(atOnce: number, fromMs = 0): PastMove[] {
    return Array.from({ length: 8 }, (_, at) => {
      const startedMs = fromMs + 11_000 * Math.floor(at / atOnce);
      return moved(at, 10, { cause: "join", startedMs, endedMs: startedMs + 10_000 });
    });
  }
  /** For a node with eight replicas, without the 3 s that it waits before it is filled. */
  const copyingMs = (past: readonly PastMove[]): number =>
    measuredFillTime(past, 32, 0, 4, defaultPolicy()).moveMs - 3000;

  it("is the time that recent joins took, including pauses", () => {
    assert.equal(copyingMs(joined(4)), 21_000);
    assert.equal(copyingMs(joined(1)), 87_000);
    assert.equal(copyingMs([...joined(4), ...joined(4, 3_600_000)]), 21_000);
  });

  it("assumes the policy's minimum duration of a copy until there have been moves", () => {
    assert.equal(copyingMs([]), 2 * defaultPolicy().prices.copyAtLeastMs);
  });

  it("assumes full concurrency if only separate moves were seen", () => {
    assert.equal(copyingMs([moved(1, 10), moved(2, 10), moved(3, 10)]), 20_000);
  });
});

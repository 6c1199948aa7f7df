import assert from "node:assert/strict";
import { WriteThrottle } from "../../../actors/shard/log/throttle.js";

const tickMs = 10;

/** Offers one record per tick. Returns the records written and the backlog for each period of 10 s. */
function run(recordBytes: number, appliedPerTick: (nowMs: number) => number): { written: number; backlog: number }[] {
  const throttle = new WriteThrottle();
  let [lsn, applied, nowMs] = [0, 0, 0];
  return Array.from({ length: 18 }, () => {
    const before = lsn;
    for (const endMs = nowMs + 10_000; nowMs < endMs; nowMs += tickMs) {
      if (throttle.delayMs(nowMs) < tickMs) throttle.charge(++lsn, recordBytes, nowMs);
      applied = Math.min(lsn, applied + appliedPerTick(nowMs));
      if (throttle.startPoll(lsn, nowMs, false)) throttle.observe("n2", Math.floor(applied), nowMs);
    }
    return { written: lsn - before, backlog: lsn - applied };
  });
}

describe("WriteThrottle", () => {
  for (const recordBytes of [4000, 200_000])
    for (const rate of [0.2, 0.8])
      it(`settles at a follower's rate of ${rate} times the demand, with records of ${recordBytes} bytes`, () => {
        for (const { written, backlog } of run(recordBytes, () => rate).slice(-3)) {
          assert.ok(Math.abs(written / (1000 * rate) - 1) < 0.15, `${written} written`);
          assert.ok(backlog < 1200 * rate && backlog * recordBytes < 40e6, `${backlog} behind`);
        }
      });

  const unlimited: Record<string, (nowMs: number) => number> = {
    "keeps up": () => 1,
    "has stopped": (nowMs) => (nowMs < 20_000 ? 1 : 0),
    "is catching up after a pause": (nowMs) => (nowMs < 30_000 ? 0 : 1.2),
  };
  for (const [name, rate] of Object.entries(unlimited))
    it(`does not limit writes for a follower that ${name}`, () => {
      assert.deepEqual(new Set(run(4000, rate).map(({ written }) => written)), new Set([1000]));
    });

  it("lifts the limit when a slow follower recovers or stops", () => {
    for (const later of [0, 5]) assert.equal(run(4000, (nowMs) => (nowMs < 60_000 ? 0.2 : later))[8]?.written, 1000);
  });
});

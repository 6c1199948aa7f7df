import assert from "node:assert/strict";
import { MovePacer, minPace } from "../../../../src/prediction/load/move-pacer.js";

const objectiveMs = 200;

/** Returns the pace of each window. */
function run(pacer: MovePacer, windows: number, hasMoves: boolean, latencyAt: (pace: number) => number): number[] {
  return Array.from({ length: windows }, () => {
    const { pace } = pacer;
    pacer.replied(latencyAt(pace), 100);
    pacer.closeWindow(hasMoves, objectiveMs);
    return pace;
  });
}

function steadyAt(latencyMs: number): MovePacer {
  const pacer = new MovePacer();
  run(pacer, 100, false, () => latencyMs);
  return pacer;
}

describe("the pace of moves", () => {
  it("starts slowly and reaches the maximum while latency holds, even above the objective", () => {
    for (const latencyMs of [1, 20, 900]) {
      const paces = run(steadyAt(latencyMs), 8, true, () => 1.3 * latencyMs);
      assert.deepEqual([paces[0], paces.at(-1)], [0.25, 1]);
    }
  });

  it("keeps latency near twice its steady value, however long the moves last", () => {
    for (const cost of [30, 60, 90]) {
      const latencyAt = (pace: number): number => 20 + cost * pace;
      const worst = Math.max(...run(steadyAt(20), 2000, true, latencyAt).map(latencyAt));
      assert.ok(worst > 30 && worst < 45, `${worst} ms at a cost of ${cost}`);
    }
  });

  it("recovers within seconds if slowing down does not help", () => {
    const paces = run(steadyAt(5), 20, true, () => 700);
    assert.deepEqual([Math.min(...paces), paces.at(-1)], [minPace, 1]);
  });

  it("follows the objective on a node without a baseline", () => {
    assert.deepEqual(
      [40, 80].map((latencyMs) => run(new MovePacer(), 2, true, () => latencyMs)[1]),
      [1, 0.5],
    );
  });

  it("lowers the background budget during a copy that is not part of a move, and only then", () => {
    const [pacer, shares] = [steadyAt(5), [] as number[]];
    pacer.budget = { setShare: (share) => shares.push(share) };
    run(pacer, 1, false, () => 50);
    pacer.onChunk();
    run(pacer, 2, false, () => 500);
    assert.deepEqual(shares, [1, 1 / 4, 1 / 8, 1]);
  });
});

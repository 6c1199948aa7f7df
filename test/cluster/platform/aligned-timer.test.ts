import assert from "node:assert/strict";
import fc from "fast-check";
import { alignedAfterMs, alignedBeforeMs, alignedDelayMs } from "../../../cluster/platform/aligned-timer.js";

describe("aligned timers", () => {
  it("reach a multiple of the period within four periods, none of them much shorter or longer", () => {
    const aligns = (startMs: number, periodMs: number): void => {
      let wallMs = startMs;
      for (let period = 0; period < 4; period++) {
        const delayMs = alignedDelayMs(periodMs, wallMs);
        assert.ok(delayMs >= 0.75 * periodMs && delayMs <= periodMs + 2, `${delayMs}`);
        wallMs += delayMs;
      }
      assert.equal(wallMs % periodMs, 0);
    };
    fc.assert(fc.property(fc.nat(), fc.constantFrom(200, 400, 1000), aligns), { seed: 1 });
  });

  it("fire at the first multiple of the period after a deadline", () => {
    const follows = (minMs: number, wallMs: number): void => {
      const delayMs = alignedAfterMs(minMs, 400, wallMs);
      assert.ok(delayMs > minMs && delayMs <= minMs + 400 && (wallMs + delayMs) % 400 === 0, `${delayMs}`);
    };
    fc.assert(fc.property(fc.nat(3000), fc.nat(), follows), { seed: 1 });
  });

  it("fire at the last multiple of the period before a deadline, unless that is now", () => {
    const delays = [700, 799, 800, 1700].map((wallMs) =>
      [200, 2000].map((maxMs) => alignedBeforeMs(maxMs, 800, wallMs)),
    );
    assert.deepEqual(delays, [
      [100, 1700],
      [undefined, 1601],
      [undefined, 1600],
      [undefined, 1500],
    ]);
  });

  it("stay aligned after firing slightly early or late", () => {
    assert.deepEqual(
      [799, 800, 830].map((wallMs) => wallMs + alignedDelayMs(400, wallMs)),
      [1200, 1200, 1200],
    );
  });
});

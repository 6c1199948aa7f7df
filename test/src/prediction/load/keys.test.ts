import assert from "node:assert/strict";
import { compareBytes } from "../../../../src/base/kernel/bytes.js";
import {
  createKeyLoad,
  halvingCut,
  isIndivisible,
  type KeyLoad,
  shareFrom,
} from "../../../../src/prediction/load/keys.js";

const key = (index: number): Uint8Array => new TextEncoder().encode(`k${String(index).padStart(3, "0")}`);
const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);
const anywhere = (position: Uint8Array): Uint8Array => position;

/** `times` accesses to each of a hundred keys, and `more` to one of them. */
function asked(times: number, more: number, hot = 50): KeyLoad {
  const load = createKeyLoad(7);
  for (let round = 0; round < times; round++) for (let index = 0; index < 100; index++) load.touch(key(index), 0);
  for (let round = 0; round < more; round++) load.touch(key(hot), 0);
  return load;
}

describe("a fragment's key samples", () => {
  it("yield a split key unless one key dominates", () => {
    for (const [load, indivisible] of [
      [asked(100, 0), false],
      [asked(100, 3000), false],
      [asked(1, 10_000), true],
      [asked(1, 10_000, 0), true],
      [asked(0, 10_000), true],
      [asked(1, 0), false],
    ] as const) {
      const sample = load.sample();
      assert.equal(isIndivisible(sample, halvingCut(sample, anywhere)), indivisible);
    }
  });

  it("estimate the load above a split key once there are enough samples", () => {
    const share = shareFrom(asked(200, 0).sample(), key(30)) ?? -1;
    assert.ok(share > 0.55 && share < 0.85, `${share}`);
    assert.equal(shareFrom(asked(0, 50).sample(), key(30)), undefined);
  });

  it("are divided between the halves of a split", () => {
    const lower = asked(100, 3000);
    const before = lower.perSecond(5000);
    const upper = lower.splitOff(key(50), 9);
    const isUpper = (one: Uint8Array): boolean => compareBytes(one, key(50)) >= 0;
    assert.ok(upper.sample().length > 0 && lower.sample().length > 0);
    assert.ok(upper.sample().every(isUpper) && !lower.sample().some(isUpper));
    assert.ok(!lower.heaviest(64).some((heavy) => isUpper(heavy.key)));
    const [hottest] = upper.heaviest(1);
    assert.ok(hottest !== undefined && text(hottest.key) === "k050" && hottest.share > 0.2, JSON.stringify(hottest));
    assert.ok(lower.perSecond(5000) < before);
  });
});

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { compareBytes } from "../../../../src/base/kernel/bytes.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { blendedShares, differsFrom, piecesOf } from "../../../../src/prediction/load/key-shares.js";

const keysOf = (numbers: readonly number[]): Uint8Array[] =>
  numbers.map((number) => Uint8Array.of(number >> 8, number & 255)).sort(compareBytes);
const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const anywhere = (key: Uint8Array): Uint8Array => key;

describe("pieces of a sampled load", () => {
  it("have equal shares", () => {
    const pieces = piecesOf(keysOf(upTo(100)), 4, anywhere);
    assert.deepEqual(
      pieces.map(({ from, share }) => [from?.[1], share]),
      [
        [undefined, 0.25],
        [25, 0.25],
        [50, 0.25],
        [75, 0.25],
      ],
    );
  });

  it("isolate a hot key, and there is only one if that has nearly all of the load", () => {
    const hot = (times: number) => piecesOf(keysOf([...upTo(40), ...Array(times).fill(20)]), 5, anywhere);
    assert.deepEqual(
      hot(60).map(({ from, isIndivisible }) => [from?.[1], isIndivisible]),
      [
        [undefined, false],
        [20, true],
        [21, false],
      ],
    );
    assert.deepEqual(hot(400), [{ from: undefined, share: 1, isIndivisible: true }]);
  });

  it("begin at distinct, allowed keys, and share the whole load", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.nat(2000), { minLength: 1, maxLength: 200 }),
        fc.integer({ min: 2, max: 32 }),
        (numbers, count) => {
          const pieces = piecesOf(keysOf(numbers), count, (key) => key.subarray(0, 1));
          const starts = pieces.slice(1).map(({ from }) => (from?.length === 1 ? (from[0] ?? 0) : Number.NaN));
          assert.ok(pieces.length <= count && starts.every((start, at) => start > (starts[at - 1] ?? 0)));
          assert.ok(Math.abs(pieces.reduce((sum, { share }) => sum + share, 0) - 1) < 1e-9);
        },
      ),
    );
  });
});

describe("sampled requests", () => {
  it("differ from the rows if they are skewed, and rarely by chance", () => {
    const random = seededRandom(5);
    const differing = (exponent: number): number =>
      upTo(200).filter(() => {
        const sample = upTo(200).map(() => Math.floor(500 * random.next() ** exponent));
        return differsFrom(keysOf(sample), keysOf(upTo(500)));
      }).length;
    assert.ok(differing(1) <= 30);
    assert.equal(differing(2), 200);
  });

  const counted = (...counts: readonly number[]) => counts.map((count) => ({ qps: count / 10, seconds: 10 }));

  it("replace the shares by rows only as far as they differ by more than chance", () => {
    assert.deepEqual(blendedShares([100, 300], counted(0, 0)), [0.25, 0.75]);
    assert.deepEqual(blendedShares([100, 300], counted(31, 69)), [0.25, 0.75]);
    assert.deepEqual(blendedShares([0, 0], counted(0, 0)), [0.5, 0.5]);
    assert.ok((blendedShares([100, 300], counted(900, 100))[0] ?? 0) > 0.89);
  });

  it("leave a part that has not been observed its share", () => {
    const [first = 0, second = 0] = blendedShares([100, 100, 200], [{ qps: 0, seconds: 0 }, ...counted(900, 100)]);
    assert.ok(Math.abs(first - 0.25) < 1e-9 && second > 0.66, `${first} ${second}`);
  });

  it("do not take a first request for a high rate", () => {
    const [first = 1] = blendedShares(Array(10).fill(1), [{ qps: 1, seconds: 1 }, ...counted(...Array(9).fill(1))]);
    assert.ok(first < 0.11, `${first}`);
  });
});

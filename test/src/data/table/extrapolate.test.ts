import assert from "node:assert/strict";
import * as fc from "fast-check";
import { compareBytes } from "../../../../src/base/kernel/bytes.js";
import { extrapolateKey } from "../../../../src/data/table/extrapolate.js";
import { encodeKey } from "../../../../src/data/table/key.js";
import type { KeyValue } from "../../../../src/data/table/table.js";

type Example = readonly [earlier: KeyValue, later: KeyValue, next: KeyValue | undefined];

const examples: Readonly<Record<string, Example>> = {
  "a counter": [10, 25, 55],
  "a date": [new Date(1000), new Date(3000), new Date(7000)],
  "an ISO time": ["2026-12-31T23:40:00.000Z", "2026-12-31T23:55:00.000Z", "2027-01-01T00:25:00.000"],
  "a day in a path": ["logs/2028/02/26/b", "logs/2028/02/28/a", "logs/2028/03/03"],
  "a compact time": ["20260301115800-x", "20260301115930-a", "20260301120230"],
  "a padded number": ["order0900:z", "order0990:a", "order1170"],
  "a ULID": ["01JQ4X0000", "01JQ4Z0000", "01JQ530000"],
  "a UUID of version 7": ["0190a1b2-e000-7abc", "0190a1b2-f000-7123", "0190a1b3-1000"],
  bytes: [Uint8Array.of(1, 0xe0), Uint8Array.of(1, 0xf0), Uint8Array.of(2, 0x10)],
  "a compound key": [
    ["eu", 5, "z"],
    ["eu", 7, "a"],
    ["eu", 11],
  ],
  "no falling key": [9, 5, undefined],
  "no equal keys": ["a1", "a1", undefined],
  "no mixed types": ["1", 2, undefined],
  "no digits that would overflow": ["k50", "k90", undefined],
  "no number that would overflow": [0, Number.MAX_VALUE, undefined],
  "no date that would overflow": [new Date(0), new Date(8e15), undefined],
};

describe("the extrapolation of keys", () => {
  for (const [name, [earlier, later, next]] of Object.entries(examples))
    it(`continues ${name}`, () => assert.deepEqual(extrapolateKey([earlier], [later], 2)?.[0], next));

  it("returns only bounds beyond the later key", async () => {
    const date = fc.date({ min: new Date(0), max: new Date(4e12), noInvalidDate: true });
    const kinds: fc.Arbitrary<KeyValue>[] = [
      fc.string(),
      fc.ulid(),
      fc.uuid(),
      fc.uint8Array(),
      fc.integer(),
      date.map((one) => one.toISOString()),
    ];
    let found = 0;
    const property = fc.property(fc.oneof(...kinds.map((kind) => fc.tuple(kind, kind))), ([a, b]) => {
      const [next] = extrapolateKey([a], [b], 0.5) ?? [];
      if (next === undefined) return;
      found++;
      const [later, bound] = [encodeKey([b]), encodeKey([next])];
      assert.ok(later.ok && bound.ok && compareBytes(later.value, bound.value) < 0);
    });
    await fc.assert(property, { seed: 1, numRuns: 500 });
    assert.ok(found > 100);
  });
});

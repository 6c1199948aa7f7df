import assert from "node:assert/strict";
import * as fc from "fast-check";
import { Layer } from "../../../../cluster/store/overlay.js";
import { RowCache } from "../../../../cluster/store/rocksdb/row-cache.js";
import { byteText } from "../../../../src/base/kernel/bytes.js";
import { metadataKey, rowKey } from "../../../../src/data/fragment/layout.js";

const keyOf = (n: number): Uint8Array => rowKey(7, Uint8Array.of(n));

describe("the cache of rows", () => {
  it("returns what was last flushed, and stays within its memory", async () => {
    const maxBytes = 2000;
    const write = fc.record({
      key: fc.nat(20).map(keyOf),
      value: fc.option(fc.uint8Array({ maxLength: 100, size: "max" }), { nil: undefined }),
    });
    const steps = fc.array(fc.oneof(fc.nat(20).map(keyOf), fc.array(write)), { maxLength: 200, size: "max" });
    await fc.assert(
      fc.property(steps, (all) => {
        const [cache, disk] = [new RowCache(maxBytes), new Map<string, Uint8Array | undefined>()];
        const read = (key: Uint8Array) => disk.get(byteText(key));
        for (const step of all) {
          if (step instanceof Uint8Array) assert.deepEqual(cache.get(step, read), read(step));
          else {
            const layer = new Layer();
            layer.add(step, []);
            for (const { key, value } of step) disk.set(byteText(key), value);
            cache.update(layer);
          }
          assert.ok(cache.bytes < 1.2 * maxBytes);
        }
      }),
    );
  });

  for (const [what, key, value, reads] of [
    ["a row", keyOf(1), new Uint8Array(1000), 1],
    ["a missing row", keyOf(1), undefined, 1],
    ["a large row", keyOf(1), new Uint8Array(20_000), 3],
    ["any other key", metadataKey(1), new Uint8Array(10), 3],
  ] as const)
    it(`reads ${what} ${reads} times for three lookups, and again once it is cleared`, () => {
      const cache = new RowCache(1_000_000);
      let count = 0;
      const read = () => (++count > 0 ? value : undefined);
      for (let lookups = 0; lookups < 3; lookups++) assert.deepEqual(cache.get(key, read), value);
      assert.deepEqual([count, cache.has(key)], [reads, reads === 1]);
      cache.clear();
      assert.equal(cache.has(key), false);
    });
});

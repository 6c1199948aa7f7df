import assert from "node:assert/strict";
import * as fc from "fast-check";
import { keyRangeOf, Layer, union, writtenStretches } from "../../../../cluster/store/overlay.js";
import { commitsOf, stretchesWritten } from "../../../../cluster/store/rocksdb/commits.js";
import type { StoreWrite } from "../../../../src/base/kernel/effect.js";

const keys = fc
  .array(fc.constantFrom(0, 1, 128, 255), { minLength: 1, maxLength: 3 })
  .map((key) => Uint8Array.from(key));
const batches = fc.array(fc.record({ key: keys, value: fc.option(fc.uint8Array(), { nil: undefined }) }), {
  maxLength: 200,
  size: "max",
});

function layerOf(writes: readonly StoreWrite[]): Layer {
  const layer = new Layer();
  layer.add(writes, []);
  return layer;
}

describe("the commits of a flush", () => {
  it("have the entries of their batch in key order, whatever their memory held before", async () => {
    await fc.assert(
      fc.property(fc.array(batches, { maxLength: 5 }), (all) => {
        let earlier: ArrayBuffer | undefined;
        for (const { writes } of all.map(layerOf)) {
          const packed = writes.pack(earlier);
          const received = structuredClone(packed, { transfer: [packed.memory, packed.lengths.buffer] });
          const expected = Array.from({ length: writes.size }, (_, at) => [writes.key(at), writes.value(at)] as const);
          assert.deepEqual(
            commitsOf(received, []).writes.map(({ key, value }) => [key, value]),
            expected.sort(([a], [b]) => Buffer.compare(a, b)),
          );
          earlier = received.memory;
        }
      }),
    );
  });

  it("reuse the memory of a similar batch, and give up that of a much larger one", () => {
    const batchOf = (bytes: number) => layerOf([{ key: Uint8Array.of(1), value: new Uint8Array(bytes) }]).writes;
    const { memory } = batchOf(100_000).pack();
    assert.deepEqual(
      [1000, 70_000, 150_000, 1_000_000].map((bytes) => batchOf(bytes).pack(memory).memory === memory),
      [false, true, true, false],
    );
  });

  it("find the same written stretches as their batch", async () => {
    await fc.assert(
      fc.property(batches, fc.array(fc.record({ from: keys, to: keys })), (writes, bounds) => {
        const layer = layerOf(writes);
        const ranges = union(bounds.map(keyRangeOf).filter(({ from, to }) => from < to));
        assert.deepEqual(stretchesWritten(commitsOf(layer.writes.pack(), []), ranges), writtenStretches(layer, ranges));
      }),
    );
  });
});

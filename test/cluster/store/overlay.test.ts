import assert from "node:assert/strict";
import * as fc from "fast-check";
import { Layer, lookUp } from "../../../cluster/store/overlay.js";
import type { Bounds } from "../../../cluster/store/reads.js";
import { rangeIn } from "../../../cluster/store/reads.js";
import type { Bytes } from "../../../src/base/kernel/bytes.js";
import { rowValue } from "../../../src/data/fragment/layout.js";
import { RowWrite } from "../../../src/data/fragment/row-write.js";

describe("a layer of buffered commits", () => {
  it("reuses the memory of a replaced value", () => {
    const layer = new Layer();
    const key = Uint8Array.of(16, 1);
    layer.add([new RowWrite(key, 1, new Uint8Array(100))], []);
    const { bytes } = layer;
    layer.add([new RowWrite(key, 2, new Uint8Array(100))], []);
    assert.equal(layer.bytes, bytes);
  });

  it("allocates no buffers for a second batch of the same size", () => {
    const rows = Array.from({ length: 200 }, (_, id) => new RowWrite(Uint8Array.of(16, id), 1, new Uint8Array(3000)));
    const buffersOf = (layer: Layer) => {
      layer.add(rows, []);
      return new Set(rows.map((_, entry) => layer.writes.key(entry).buffer));
    };
    const first = new Layer();
    const before = buffersOf(first);
    const added = [...buffersOf(first.recycle())].filter((buffer) => !before.has(buffer));
    assert.equal(added.length, 0);
  });

  it("keeps reads off the part of the disk that it clears", () => {
    const layer = new Layer();
    layer.add([], [{ from: Uint8Array.of(3), to: Uint8Array.of(9) }]);
    const read: unknown[] = [];
    function* range({ start, end }: Bounds) {
      read.push([start, end]);
      yield* [];
    }
    assert.deepEqual([...rangeIn({ range }, [layer], Uint8Array.of(1), Uint8Array.of(7), false)], []);
    assert.deepEqual(read, [[Buffer.of(1), Buffer.of(3)]]);
  });

  it("returns the latest value and never changes one that it has returned", async () => {
    const action = fc.constantFrom("row", "value", "delete", "read", "read", "recycle");
    const steps = fc.array(fc.tuple(action, fc.nat(2), fc.uint8Array({ maxLength: 10 })), { minLength: 50 });
    await fc.assert(
      fc.property(steps, (list) => {
        let layer = new Layer();
        const model = new Map<number, Bytes | undefined>();
        const actual: (Bytes | undefined)[] = [];
        const expected: (Bytes | undefined)[] = [];
        for (const [version, [act, id, bytes]] of list.entries()) {
          const key = Uint8Array.of(16, id);
          if (act === "read") {
            actual.push(lookUp([layer], key)?.value);
            expected.push(model.get(id));
          } else if (act === "recycle") {
            layer = layer.recycle();
            model.clear();
          } else {
            const value = { row: rowValue(version, bytes), value: bytes, delete: undefined }[act];
            layer.add([act === "row" ? new RowWrite(key, version, bytes) : { key, value }], []);
            model.set(id, value);
          }
        }
        assert.deepEqual(actual, expected);
      }),
    );
  });
});

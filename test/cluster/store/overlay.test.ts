import assert from "node:assert/strict";
import fc from "fast-check";
import type { Bounds } from "../../../cluster/store/disk.js";
import { Layer, lookUp } from "../../../cluster/store/overlay.js";
import { rangeIn } from "../../../cluster/store/reads.js";
import { rowValue } from "../../../src/fragment/layout.js";
import { RowWrite } from "../../../src/fragment/row-write.js";
import type { Bytes } from "../../../src/kernel/bytes.js";

describe("a layer of buffered commits", () => {
  it("reuses the memory of a value that nobody has read", () => {
    const layer = new Layer();
    const key = Uint8Array.of(16, 1);
    layer.add([new RowWrite(key, 1, new Uint8Array(100))], []);
    const { bytes } = layer;
    layer.add([new RowWrite(key, 2, new Uint8Array(100))], []);
    assert.equal(layer.bytes, bytes);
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

  it("returns the latest value and never changes one that it has returned", () => {
    const action = fc.constantFrom("row", "value", "delete", "read");
    const steps = fc.array(fc.tuple(action, fc.nat(2), fc.uint8Array({ maxLength: 10 })), { minLength: 50 });
    fc.assert(
      fc.property(steps, (list) => {
        const layer = new Layer();
        const model = new Map<number, Bytes | undefined>();
        const actual: (Bytes | undefined)[] = [];
        const expected: (Bytes | undefined)[] = [];
        for (const [version, [act, id, bytes]] of list.entries()) {
          const key = Uint8Array.of(16, id);
          if (act === "read") {
            actual.push(lookUp([layer], key)?.value);
            expected.push(model.get(id));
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

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { allocate, byteText, copyBytes, sameBytes } from "../../../../src/base/kernel/bytes.js";

const anyBytes = fc.uint8Array({ minLength: 1, maxLength: 2000, size: "max" });

describe("bytes", () => {
  it("convert to one character each, at any length", async () => {
    await fc.assert(
      fc.property(anyBytes, (bytes) => assert.equal(byteText(bytes, 1), Buffer.from(bytes).toString("latin1", 1))),
      { seed: 1 },
    );
  });

  it("compare unequal if any byte differs, and a copied Buffer shares no memory", async () => {
    await fc.assert(
      fc.property(anyBytes, fc.nat(), (given, at) => {
        const bytes = Buffer.from(given);
        const copy = copyBytes(bytes);
        assert.ok(sameBytes(bytes, copy));
        bytes[at % bytes.length] = (bytes[at % bytes.length] ?? 0) ^ 1;
        assert.ok(!sameBytes(bytes, copy));
      }),
      { seed: 2 },
    );
  });

  it("are allocated zeroed and without overlap", () => {
    for (let size = 0; size < 20_000; size += 331) {
      const piece = allocate(size);
      assert.deepEqual(piece, new Uint8Array(size));
      piece.fill(7);
    }
  });
});

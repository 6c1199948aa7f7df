import assert from "node:assert/strict";
import * as fc from "fast-check";
import { SendBuffer } from "../../../cluster/runtime/send-buffer.js";

describe("send buffer", () => {
  it("returns what was added, and never overwrites it", async () => {
    const bytes = fc.nat(150_000).map((size) => Buffer.alloc(size, size % 251));
    const batches = fc.array(fc.array(fc.oneof(fc.string({ unit: "binary" }), bytes)));
    const keeps = fc.property(batches, (given) => {
      const buffer = new SendBuffer();
      const drained = given.map((parts) => {
        if (parts.length % 3 === 0) {
          buffer.fill("dropped at a reconnect");
          buffer.reset();
          buffer.reuse();
        }
        for (const part of parts) buffer.fill(part);
        return buffer.drain();
      });
      assert.deepEqual(
        drained,
        given.map((parts) => Buffer.concat(parts.map((part) => Buffer.from(part)))),
      );
    });
    await fc.assert(keeps, { seed: 1, numRuns: 50 });
  });

  it("reuses its block, but not while it holds unsent bytes", () => {
    const buffer = new SendBuffer();
    buffer.fill("one");
    buffer.reuse();
    const first = buffer.drain();
    assert.equal(String(first), "one");
    buffer.reuse();
    buffer.fill("two");
    assert.deepEqual([String(first), String(buffer.drain())], ["two", "two"]);
  });
});

import assert from "node:assert/strict";
import type { Doc } from "../../../../tools/lab/load/dataset.js";
import { batchingCaller, maxBatch } from "../../../../tools/lab/load/peers/batches.js";

function recordingCaller() {
  const reads: (readonly string[])[] = [];
  const writes: (readonly (readonly [string, Doc])[])[] = [];
  const caller = batchingCaller({
    async read(keys) {
      reads.push(keys);
      return new Map(keys.filter((key) => key !== "absent").map((key) => [key, { key }]));
    },
    write: async (rows) => writes.push(rows),
    close: async () => undefined,
  });
  return { caller, reads, writes };
}

describe("batches for other stores", () => {
  it("combine concurrent gets up to the limit, and give each its own row", async () => {
    const { caller, reads } = recordingCaller();
    const keys = Array.from({ length: maxBatch + 1 }, (_, at) => `k${at}`);
    const found = await Promise.all([...keys, "absent"].map((key) => caller.get(key)));
    assert.deepEqual(found, [...keys.map((key) => ({ key })), undefined]);
    await caller.get("later");
    assert.deepEqual(reads, [keys.slice(0, -1), [keys.at(-1), "absent"], ["later"]]);
  });

  it("write each key once, in key order, with its last document", async () => {
    const { caller, writes } = recordingCaller();
    await Promise.all([caller.put("b", { n: 1 }), caller.put("a", { n: 2 }), caller.put("b", { n: 3 })]);
    assert.deepEqual(writes.map(Object.fromEntries), [{ a: { n: 2 }, b: { n: 3 } }]);
    assert.equal(writes[0]?.[0]?.[0], "a");
  });
});

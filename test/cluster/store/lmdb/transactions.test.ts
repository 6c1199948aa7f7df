import assert from "node:assert/strict";
import type { Database } from "../../../../cluster/store/lmdb/file.js";
import { write } from "../../../../cluster/store/lmdb/transactions.js";

const [badTransaction, ioError] = [-30782, 5];
const changes = [1, 2].map((key) => ({ key: Uint8Array.of(key), value: Uint8Array.of(0) }));

/** A database whose first commits fail with these codes, in the way that the library reports them. */
function failingWith(...codes: number[]): { readonly db: Database; readonly keys: number[] } {
  const keys: number[] = [];
  const batch = async (fill: () => void): Promise<void> => {
    fill();
    const code = codes.shift();
    if (code === undefined) return;
    const commitError = Promise.reject(Object.assign(new Error("the cause"), { code }));
    throw Object.assign(new Error("Commit failed"), { commitError });
  };
  return { db: { batch, put: (key: Uint8Array) => keys.push(...key) } as unknown as Database, keys };
}

describe("a store transaction", () => {
  it("is repeated in full if LMDB cannot save its free pages", async () => {
    const { db, keys } = failingWith(badTransaction);
    await write(db, changes);
    assert.deepEqual(keys, [1, 2, 1, 2]);
  });

  it("fails the second time, and at once after a disk error", async () => {
    await assert.rejects(write(failingWith(badTransaction, badTransaction).db, changes), { code: badTransaction });
    await assert.rejects(write(failingWith(ioError).db, changes), { code: ioError });
  });
});

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { Encryption } from "../../../../cluster/backup/storage/encryption.js";

const secret = "0123456789abcdef0123456789abcdef";
const encryption = new Encryption(secret);

describe("the encryption of backups", () => {
  it("returns the original bytes, and rejects any changed or missing byte", async () => {
    await fc.assert(
      fc.property(fc.uint8Array(), fc.nat(), (bytes, place) => {
        const plain = Buffer.from(bytes);
        const stored = encryption.encrypt(plain);
        const at = place % stored.length;
        assert.equal(stored.length, plain.length + encryption.overheadBytes);
        assert.notDeepEqual(encryption.encrypt(plain), stored);
        assert.deepEqual(new Encryption(`${secret}\n`).decrypt("x", stored), plain);
        assert.throws(() => encryption.decrypt("x", stored.subarray(0, at)), /damaged/);
        stored.writeUInt8(stored.readUInt8(at) ^ 1, at);
        assert.throws(() => encryption.decrypt("x", stored), /damaged|another key/);
      }),
      { seed: 1 },
    );
  });

  it("rejects a short or empty key, and a plain object", () => {
    for (const key of ["", "password"]) assert.throws(() => new Encryption(key), /at least 32 characters/);
    assert.throws(() => encryption.decrypt("x", Buffer.alloc(100)), /is not encrypted/);
  });
});

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Instance } from "../../../../cluster/store/rocksdb/instance.js";

describe("an instance of RocksDB", () => {
  it("frees its write buffer with a flush, even after scans that ran to their end", async () => {
    const folder = mkdtempSync(join(tmpdir(), "foreshard-instance-"));
    const instance = new Instance(folder, "");
    try {
      const keys = Array.from({ length: 2000 }, (_, n) => Uint8Array.of(0x10, n >> 8, n));
      instance.write(
        keys,
        keys.map(() => new Uint8Array(1000)),
      );
      const bufferedBytes = (): number => instance.db.getDBIntProperty("rocksdb.size-all-mem-tables") ?? Number.NaN;
      assert.ok(bufferedBytes() > 2e6);
      assert.equal([...instance.scan({ from: "\x10\x00", to: "\x10\x01" }, {})].length, 256);
      assert.equal([...instance.scan({ from: "\x02", to: "\x03" }, {})].length, 0);
      await instance.flush();
      assert.ok(bufferedBytes() < 2e5, String(bufferedBytes()));
    } finally {
      instance.close();
      rmSync(folder, { recursive: true });
    }
  });
});

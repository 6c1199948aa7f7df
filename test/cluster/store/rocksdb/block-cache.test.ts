import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { tuning } from "../../../../cluster/store/rocksdb/tuning.js";
import { hangMs } from "../../../hang.js";

const MiB = 1024 * 1024;

describe("the block cache", function () {
  this.timeout(hangMs);

  // The cache belongs to the process, so the stores of other tests would change it.
  it("grows with the files up to its limit, and is not shrunk by another store", async () => {
    using root = mkdtempDisposableSync(join(tmpdir(), "foreshard-block-cache-"));
    const [program, maxBytes] = [fileURLToPath(new URL("block-cache-user.js", import.meta.url)), 8 * MiB];
    const { stdout } = await promisify(execFile)(process.execPath, [program, root.path, String(maxBytes)]);
    const { empty, small, ...full } = JSON.parse(stdout);
    assert.equal(empty, tuning.blockCache.minBytes);
    assert.ok(small > 3 * MiB && small < 5 * MiB, `${small} bytes for 1 MB of rows`);
    assert.deepEqual(full, { large: maxBytes, reopened: maxBytes, besideEmpty: maxBytes });
  });
});

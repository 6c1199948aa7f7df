import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildFiles } from "../../../cluster/bulk/files/build.js";
import { allPositions } from "../../../cluster/bulk/files/fragments.js";
import { anyPrefix, anyTable, openCheckpoint } from "../../../cluster/bulk/files/merged-rows.js";
import { Instance } from "../../../cluster/store/rocksdb/instance.js";
import { rowKey, rowValue } from "../../../src/data/fragment/layout.js";
import { encodeDocument } from "../../../src/data/query/document.js";
import { testHash } from "../../hash.js";
import { must } from "../../results.js";

describe("the files that are built for a load", () => {
  let root = "";
  before(async () => {
    root = await mkdtemp(join(tmpdir(), "foreshard-build-"));
  });
  after(() => rm(root, { recursive: true }));

  it("have no sequence numbers, which each replica would clear by rewriting them", async () => {
    const [source, folder] = [join(root, "source"), join(root, "built")];
    const instance = new Instance(source, anyTable, { noBlockCache: true });
    for (let n = 0; n < 100; n++)
      instance.db.putSync(rowKey(anyPrefix, Uint8Array.of(n)), rowValue(1, must(encodeDocument({ n }))));
    await instance.flush();
    instance.close();
    const sources = {
      ...{ range: allPositions, checkpoints: [{ folder: source, range: allPositions }] },
      ...{ sorted: { fd: -1, runs: [] }, defaultExpiryMs: Number.POSITIVE_INFINITY },
    };
    const indexes = [{ id: 1, name: "n", fields: [["n"]] }];
    assert.equal((await buildFiles({ sources, folder, indexes, version: 2, nowMs: 0 }, testHash)).rows, 100);
    const built = openCheckpoint(folder);
    const files = built.db.getDBProperty("rocksdb.sstables") ?? "";
    built.close();
    assert.deepEqual(new Set(files.match(/\[\d+ \.\. \d+\]/g)), new Set(["[0 .. 0]"]));
  });
});

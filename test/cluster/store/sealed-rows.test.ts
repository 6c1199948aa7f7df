// A worker thread reads a copy's chunks from one store, and another takes them as they are.

import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type ComputeOutcome, createCompute } from "../../../cluster/runtime/workers/pool.js";
import { type NodeStore, openStore } from "../../../cluster/store/store.js";
import { emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../../src/base/kernel/effect.js";
import { expandBlock, readChunk } from "../../../src/data/fragment/chunk.js";
import { type ChunkContents, type ChunksRequest, chunksJob } from "../../../src/data/fragment/chunk-reader.js";
import { rowKey, rowRange, rowValue } from "../../../src/data/fragment/layout.js";
import { emptyReplica, metadataWrite } from "../../../src/data/fragment/replica.js";
import { must } from "../../results.js";

const [fragment, lsn, sourcePrefix, prefix] = [16, 5, 1, 0x80000001];
const everything = { from: emptyBytes, to: undefined };
const rowsOf = (keyPrefix: number, version = 1): StoreWrite[] =>
  Array.from({ length: 500 }, (_, n) => ({
    key: rowKey(keyPrefix, Buffer.from(`row ${1000 + n}`)),
    value: rowValue(version, Buffer.from(`document ${1000 + n}`)),
  }));
const hex = (rows: Iterable<StoreWrite>): string[] =>
  [...rows].map(({ key, value = emptyBytes }) => Buffer.concat([key, value]).toString("hex"));

for (const onLmdb of ["source", "destination"])
  describe(`sealed rows, with a ${onLmdb} on LMDB`, () => {
    const compute = createCompute();
    const stores = new Map<string, NodeStore>();
    let root: string;

    async function reopen(name: string, meanwhile = async (): Promise<void> => undefined): Promise<NodeStore> {
      await stores.get(name)?.close(true);
      await meanwhile();
      const store = must(await openStore(join(root, name), () => name, { mayRollBack: name === onLmdb }));
      stores.set(name, store);
      return store;
    }
    function read(source: NodeStore): Promise<ComputeOutcome> {
      const request: ChunksRequest = { fragment, lsn, cursor: emptyBytes, maxBytes: 4096, count: 100, prefix };
      return new Promise((resolve) =>
        source.snapshot((snapshot) =>
          "code" in snapshot
            ? resolve({ ok: false, fault: snapshot })
            : compute.runOn(snapshot, chunksJob, request, resolve),
        ),
      );
    }
    before(async () => {
      root = await mkdtemp(join(tmpdir(), "foreshard-sealed-"));
      const replica = { ...emptyReplica(fragment, sourcePrefix, everything), lsn };
      (await reopen("source")).commit([...rowsOf(sourcePrefix), metadataWrite(replica)], []);
    });
    after(async () => {
      await compute.close();
      for (const store of stores.values()) await store.close(true);
      await rm(root, { recursive: true, force: true });
    });

    it("are stored under the destination's prefix with valid checksums, among ordinary writes", async () => {
      const outcome = await read(await reopen("source"));
      assert.ok(outcome.ok);
      const { chunks } = outcome.output as { chunks: ChunkContents[] };
      assert.ok(chunks.length > 2);
      const destination = await reopen("destination");
      const blocks = chunks.map(({ block }) => expandBlock(block, destination.store.compression) ?? assert.fail());
      const originals = blocks.map((block) => Buffer.from(block));
      const newer = rowsOf(prefix, 2).slice(0, 10);
      destination.commit(rowsOf(prefix, 0).slice(5, 20), []);
      for (const block of blocks) destination.commit(must(readChunk(block)), []);
      destination.commit([...newer, { key: rowsOf(prefix)[10]?.key ?? emptyBytes, value: undefined }], []);
      const expected = hex([...newer, ...rowsOf(prefix).slice(11)]);
      const { from, to } = rowRange(prefix, everything);
      assert.deepEqual(hex(destination.store.range(from, to, false)), expected);
      assert.deepEqual(hex((await reopen("destination")).store.range(from, to, false)), expected);
      assert.ok(blocks.every((block, at) => originals[at]?.equals(block)));
    });

    if (onLmdb === "source")
      it("are never made from a damaged value", async () => {
        const path = join(root, "source", "data.mdb");
        const source = await reopen("source", async () => {
          const file = await readFile(path);
          for (let at = file.indexOf("document 1250"); at >= 0; at = file.indexOf("document 1250")) file[at] = 0;
          await writeFile(path, file);
        });
        const outcome = await read(source);
        assert.match(outcome.ok ? "" : outcome.fault.message, /a stored value is damaged/);
      });
  });

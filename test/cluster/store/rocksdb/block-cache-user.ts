// Usage: block-cache-user.js DIR MAX_BYTES. Prints the capacity of this process's block cache after each step, as JSON.

import { join } from "node:path";
import { rootIn } from "../../../../cluster/store/folder.js";
import { shared } from "../../../../cluster/store/rocksdb/extents.js";
import { Instance, instanceFolder } from "../../../../cluster/store/rocksdb/instance.js";
import { durably, open, rowsOf } from "./workload.js";

const [root = "", maxBytes] = process.argv.slice(2);
const [dir, sizing] = [join(root, "large"), { maxBlockCacheBytes: Number(maxBytes) }];

function capacity(): number | undefined {
  const instance = new Instance(instanceFolder(rootIn(dir), shared), "");
  const bytes = instance.db.getDBIntProperty("rocksdb.block-cache-capacity");
  instance.close();
  return bytes;
}

/** Writes rows of 1 kB that do not compress, and flushes them. */
async function write(first: number, end: number): Promise<number | undefined> {
  const store = await open(dir, { ...sizing, writeBufferBytes: 60_000 });
  await durably(store, { writes: rowsOf(first, end, 500) });
  const bytes = capacity();
  await store.close(true);
  return bytes;
}

const [empty, small, large] = [await write(0, 1), await write(1, 1000), await write(1000, 4000)];
const store = await open(dir, sizing);
const reopened = capacity();
const other = await open(join(root, "empty"), sizing);
console.log(JSON.stringify({ empty, small, large, reopened, besideEmpty: capacity() }));
for (const one of [store, other]) await one.close(true);

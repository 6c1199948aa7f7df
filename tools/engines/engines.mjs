// The storage engines of the comparison, behind one interface. `get` may return a promise.
// Writes are synced, except by rocksdb-native, which has no such option.

import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { openStore } from "../../dist/cluster/store/store.js";
import { afterBytes } from "../../dist/src/base/kernel/bytes.js";

const MiB = 1024 * 1024;
const packageIn = (folder, name) => createRequire(join(resolve(folder), "index.js"))(name);

export const engines = {
  lmdb: foreshard,
  "rocksdb-native": (dir, packages) => rocksdbNative(dir, packageIn(packages, "rocksdb-native")),
  "rocksdb-js": (dir, packages) => rocksdbJs(dir, packageIn(packages, "@harperfast/rocksdb-js")),
};

async function foreshard(dir) {
  const opened = await openStore(dir, () => "compared");
  if (!opened.ok) throw new Error(opened.fault.message);
  const { store, prefetch, commit, close, figures } = opened.value;
  const load = (read) => new Promise((done) => prefetch([read], false, done));
  store.allowCompression();
  return {
    get: (key) => (store.isCached(key) ? store.get(key) : load(key).then(() => store.get(key))),
    write: (entries) => new Promise((done, fail) => commit(entries, [], (why) => (why ? fail(why) : done()), true)),
    async count(start, to) {
      const page = { to, reverse: false, maxEntries: 1000, maxBytes: 4 * MiB };
      let rows = 0;
      for (let next = start; next !== undefined; ) {
        const from = next;
        next = undefined;
        await load({ ...page, from });
        store.walk(from, to, (entry, keyLength) => {
          if (++rows % page.maxEntries === 0) next = afterBytes(entry.subarray(0, keyLength));
          return next === undefined;
        });
      }
      return rows;
    },
    liveBytes: () => figures().usedBytes,
    close: () => close(true),
  };
}

async function rocksdbNative(dir, RocksDB) {
  const db = new RocksDB(dir, { writeBufferSize: 16 * MiB, maxBackgroundJobs: 2 });
  await db.ready();
  return {
    get: (key) => db.get(key),
    async write(entries) {
      const batch = db.write();
      for (const { key, value } of entries) batch.tryPut(key, value);
      await batch.flush();
      batch.destroy();
    },
    async count(gte, lt) {
      let rows = 0;
      for await (const _entry of db.iterator({ gte, lt }, { capacity: 1000 })) rows++;
      return rows;
    },
    liveBytes: async () => Number(await db.getProperty("rocksdb.live-sst-files-size")),
    close: () => db.close(),
  };
}

function rocksdbJs(dir, { RocksDatabase }) {
  const buffers = { maxWriteBufferNumber: 2, maxWriteBufferSizeToMaintain: 1 };
  const db = RocksDatabase.open(dir, { encoding: "binary", keyEncoding: "binary", compression: "lz4", ...buffers });
  return {
    get: (key) => db.get(key),
    async write(entries) {
      await db.transaction((transaction) => {
        for (const { key, value } of entries) transaction.putSync(key, value);
      });
      await db.syncWal();
    },
    count(start, end) {
      let rows = 0;
      for (const _entry of db.getRange({ start, end })) rows++;
      return rows;
    },
    liveBytes: () => db.getDBIntProperty("rocksdb.live-sst-files-size"),
    close: () => db.close(),
  };
}

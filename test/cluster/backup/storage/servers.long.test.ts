// Backups to servers that differ from AWS, fail, or are tampered with.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { runWithStandby } from "../../../../cluster/backup/continuous/standby.js";
import { readBackup, writeManifest } from "../../../../cluster/backup/manifest.js";
import { checkRestore } from "../../../../cluster/backup/restore.js";
import { checkClusterFiles } from "../../../../cluster/backup/restore-cluster.js";
import { disconnect, request } from "../../../../cluster/backup/storage/s3-client.js";
import { getObject } from "../../../../cluster/backup/storage/s3-objects.js";
import { takeBackup } from "../../../../cluster/backup/take.js";
import { type Site, simulate } from "../simulated.js";
import { MemoryBucket, s3Error } from "./memory-bucket.js";

const common = { tables: undefined, rateBytes: 2 ** 30 };
const kinds = {
  ordinary: ({ db }: Site, folder: string) => takeBackup(db, { ...common, folder, since: undefined, onProgress() {} }),
  continuous({ db }: Site, folder: string) {
    const stop = new AbortController();
    setTimeout(() => stop.abort(), 4000);
    return runWithStandby(db, { ...common, folder, retentionMs: undefined, signal: stop.signal });
  },
};

function withBucket(test: (site: Site, bucket: MemoryBucket) => Promise<void>, key?: string): Promise<void> {
  const bucket = new MemoryBucket();
  const run = async (site: Site): Promise<void> => {
    site.db.cluster.publications = async () => [];
    await site.db.admin.createTable({ name: "t", fragments: 1 });
    await site.put("t", "a");
    await test(site, bucket);
  };
  return bucket.during(() => simulate(run), key);
}

/** Returns the notices. */
async function check(folder: string): Promise<string[]> {
  const notes: string[] = [];
  await checkClusterFiles(folder);
  await checkRestore(undefined, { folder, tables: undefined, names: new Map(), onWarning: (text) => notes.push(text) });
  return notes;
}

for (const [kind, backUp] of Object.entries(kinds))
  describe(`the server of a backup that is ${kind}`, () => {
    for (const quirk of ["unquotedTags", "objectLock"] as const)
      it(`may have ${quirk}`, () =>
        withBucket(async (site, bucket) => {
          bucket.quirk = quirk;
          await backUp(site, "s3://backups/shop");
          assert.equal(await site.keysAt("t", undefined, "s3://backups/shop"), "a");
          assert.doesNotMatch([...bucket.objects.keys()].join(), /probe/);
        }));

    it("is refused if its conditional writes do not work", () =>
      withBucket(async (site, bucket) => {
        const flaws = {
          ignoresConditions: /ignores If-None-Match, so .*: use a server/,
          ignoresIfMatch: /ignores If-Match/,
          rejectsIfMatch: /rejects a valid If-Match/,
        };
        for (const [quirk, why] of Object.entries(flaws)) {
          Object.assign(bucket, { quirk });
          await assert.rejects(backUp(site, "s3://backups/shop"), why);
          assert.equal(bucket.objects.size, 0);
          if (kind === "continuous") assert.match(await site.doctor(), why);
        }
      }));

    it("is not written to if the prefix holds other objects", () =>
      withBucket(async (site, bucket) => {
        bucket.objects.set("shop/photos/1.jpg", { body: Buffer.from("x"), tag: "1", metadata: undefined });
        bucket.deliver = async ({ method }, execute) => (/GET|LIST/.test(method) ? execute() : assert.fail(method));
        await assert.rejects(backUp(site, "s3://backups/shop"), /empty.*: choose a new folder/);
      }));

    it("is retried while it is unreachable, unless it has never answered", () =>
      withBucket(async (site, bucket) => {
        const refuse = (forMs: number): void => {
          const endMs = performance.now() + forMs;
          const refused = Object.assign(new Error("refused"), { code: "ECONNREFUSED" });
          bucket.deliver = async (_, execute) => (performance.now() < endMs ? Promise.reject(refused) : execute());
        };
        // The bucket's own connection has been answered already.
        disconnect();
        await assert.rejects(request("", () => Promise.reject(new Error("connect only"))));
        refuse(20_000);
        await assert.rejects(backUp(site, "s3://backups/shop"), /refused/);
        refuse(0);
        await backUp(site, "s3://backups/first");
        refuse(20_000);
        await backUp(site, "s3://backups/shop");
      }));

    it("may throttle for less than two minutes", () =>
      withBucket(async (site, bucket) => {
        const throttle = (forMs: number): void => {
          const endMs = performance.now() + forMs;
          bucket.deliver = async (_, execute) =>
            performance.now() < endMs ? Promise.reject(s3Error(503, "SlowDown")) : execute();
        };
        throttle(130_000);
        await assert.rejects(backUp(site, "s3://backups/shop"), /SlowDown.*run the command again/);
        throttle(115_000);
        await backUp(site, "s3://backups/shop");
        assert.ok(bucket.objects.size > 0);
      }));

    it("cannot replace an encrypted object by any other, of this backup or an earlier one", () =>
      withBucket(async (site, bucket) => {
        await backUp(site, "s3://backups/monday");
        site.loginsRevision = "without the former operator";
        await site.db.admin.setQuota({ group: "acme", perSecond: 5 });
        await site.put("t", "b");
        await backUp(site, "s3://backups/friday");
        const original = new Map(bucket.objects);
        const contentOf = (key: string) => getObject(`s3://backups/${key}`);
        const own = [...original.keys()].filter((key) => key.startsWith("friday/"));
        assert.ok(own.length >= 4, own.join());
        for (const key of own)
          for (const [otherKey, other] of original) {
            if (isDeepStrictEqual(await contentOf(key), await contentOf(otherKey))) continue;
            bucket.objects.set(key, other);
            await assert.rejects(check("s3://backups/friday"), /is damaged|has format/, `${otherKey} as ${key}`);
            bucket.objects.set(key, original.get(key) ?? assert.fail());
          }
        assert.deepEqual(await check("s3://backups/friday"), []);
        for (const [key, object] of original) bucket.objects.set(key.replace("monday", "copied"), object);
        assert.match((await check("s3://backups/copied")).join(), /was written to s3:\/\/backups\/monday; unless you/);
      }, "0123456789abcdef0123456789abcdef"));
  });

describe("an ordinary backup in a bucket", () => {
  it("is restored although it lists no checksums of its logins, as in release 0.4", () =>
    withBucket(async (site) => {
      await kinds.ordinary(site, "s3://backups/shop");
      const { folder, manifest } = await readBackup("s3://backups/shop");
      await writeManifest(folder, {
        ...manifest,
        location: undefined,
        cluster: { ...manifest.cluster, sha256: undefined },
      });
      assert.deepEqual(await check(folder), []);
    }, "0123456789abcdef0123456789abcdef"));

  it("can be downloaded, and restored as a folder", () =>
    withBucket(async (site, bucket) => {
      await kinds.ordinary(site, "s3://backups/shop");
      mkdirSync(join(site.root, "shop"));
      for (const [key, { body }] of bucket.objects) writeFileSync(join(site.root, key), body);
      assert.equal(await site.keysAt("t", undefined, join(site.root, "shop")), "a");
    }));
});

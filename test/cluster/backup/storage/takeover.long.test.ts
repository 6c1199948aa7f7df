// Several processes share one backup in a bucket.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { readCatalog } from "../../../../cluster/backup/continuous/catalog.js";
import { runWithStandby } from "../../../../cluster/backup/continuous/standby.js";
import { checkClusterFiles } from "../../../../cluster/backup/restore-cluster.js";
import { takeBackup } from "../../../../cluster/backup/take.js";
import { FaultError } from "../../../../cluster/client/index.js";
import { type Site, simulate } from "../simulated.js";
import { MemoryBucket } from "./memory-bucket.js";

const urlOf = (writer: string): string => `s3://${writer}/shop`;

/** Returns a function that stops the process. */
function start({ db }: Pick<Site, "db">, writer: string): () => Promise<unknown> {
  const stop = new AbortController();
  const options = { folder: urlOf(writer), tables: undefined, retentionMs: undefined, rateBytes: 2 ** 30 };
  const running = runWithStandby(db, { ...options, signal: stop.signal });
  running.catch(() => undefined);
  return () => {
    stop.abort();
    return running;
  };
}

/** The bucket holds the stopped backup of a table with the key `a`. */
function withBackup(test: (site: Site, bucket: MemoryBucket) => Promise<void>): Promise<void> {
  const bucket = new MemoryBucket();
  return bucket.during(() =>
    simulate(async (site) => {
      await site.db.admin.createTable({ name: "t", fragments: 1 });
      const stop = start(site, "first");
      await sleep(3000);
      await site.put("t", "a");
      await stop();
      await test(site, bucket);
    }),
  );
}

describe("a takeover of a continuous backup", () => {
  for (const listing of [1, 2])
    it(`loses nothing if the writer freezes at its listing ${listing}, and is deposed meanwhile`, () =>
      withBackup(async (site, bucket) => {
        let [hasWritten, listings, thawMs] = [false, 0, 0];
        bucket.deliver = async ({ method, bucket: writer, key }, execute) => {
          if (writer !== "frozen") return execute();
          hasWritten ||= method === "PUT" && key.endsWith("continuous.json");
          if (hasWritten && method === "LIST" && key === "shop/" && ++listings === listing)
            thawMs = performance.now() + 30_000;
          await sleep(thawMs - performance.now());
          return execute();
        };
        const stopFrozen = start(site, "frozen");
        await sleep(1000);
        const stopNext = start(site, "next");
        await site.put("t", "b");
        await sleep(35_000);
        await site.put("t", "c");
        await stopFrozen();
        await stopNext();
        assert.ok(thawMs > 0);
        assert.equal(await site.keysAt("t", undefined, urlOf("reader")), "abc");
      }));

  const delays = {
    listing: (_: Site, bucket: MemoryBucket): void => {
      bucket.deliver = ({ method, bucket: name, key }, execute) =>
        method === "LIST" && key === "shop/" && name !== "reader"
          ? sleep(25_000).then(execute)
          : Promise.resolve().then(execute);
    },
    "backlog of the journal": ({ db }: Site): void => {
      const journal = db.admin.journal.bind(db.admin);
      let slowPolls = 5;
      db.admin.journal = async (request) => {
        if (slowPolls-- <= 0) return journal(request);
        await sleep(6000);
        await db.table("t").put("z", {});
        return { ...(await journal(request)), more: true };
      };
    },
  };
  for (const [what, delay] of Object.entries(delays))
    it(`happens once, although the ${what} takes longer than a standby waits`, () =>
      withBackup(async (site, bucket) => {
        const stops = ["a", "b", "c"].map((name) => start(site, name));
        const { nextNumber = 0 } = (await readCatalog(urlOf("reader"))) ?? {};
        delay(site, bucket);
        await sleep(60_000);
        assert.match(await site.keysAt("t", await site.put("t", "b"), urlOf("reader")), /^ab/);
        const takeovers = Math.floor((((await readCatalog(urlOf("reader")))?.nextNumber ?? 0) - nextNumber) / 100_000);
        assert.equal(takeovers, 1);
        await Promise.all(stops.map((stop) => stop()));
      }));

  it("happens if the writer reaches the bucket but not the cluster", () =>
    withBackup(async (site) => {
      const admin = Object.create(site.db.admin);
      const stopCutOff = start({ db: Object.create(site.db, { admin: { value: admin } }) }, "cut-off");
      await sleep(3000);
      const stopNext = start(site, "next");
      admin.journal = () => Promise.reject(new FaultError({ code: "UNAVAILABLE", message: "cut off" }));
      await sleep(35_000);
      assert.equal(await site.keysAt("t", await site.put("t", "b"), urlOf("reader")), "ab");
      await Promise.all([stopCutOff(), stopNext()]);
    }));

  it("ends with an error if a file is missing", () =>
    withBackup(async (site, bucket) => {
      for (const key of bucket.objects.keys()) if (key.endsWith(".changes")) bucket.objects.delete(key);
      const stop = start(site, "next");
      await sleep(3000);
      await assert.rejects(stop(), /changes is damaged.* missing.* new folder/);
    }));
});

describe("an ordinary backup in a bucket", () => {
  for (const repeatsFirstWrite of [false, true])
    it(`survives a run that freezes at any request while another finishes${repeatsFirstWrite ? ", and its repeated checkpoint" : ""}`, () =>
      withBackup(async (site, bucket) => {
        site.db.cluster.publications = async () => [];
        const options = { tables: undefined, since: undefined, resumes: true, rateBytes: 2 ** 30, onProgress() {} };
        for (let [frozenAt, wasFrozen] = [1, true]; wasFrozen; frozenAt++) {
          const run = (name: string) => takeBackup(site.db, { ...options, folder: `s3://${name}/once${frozenAt}` });
          let requests = 0;
          let firstWrite: (() => unknown) | undefined;
          bucket.deliver = async ({ method, bucket: name, key }, execute) => {
            if (name === "frozen" && method === "PUT" && key.endsWith("checkpoint.json")) firstWrite ??= execute;
            if (name !== "frozen" || ++requests !== frozenAt) return execute();
            await site.db.table("t").put("a", { frozenAt });
            await run("next").catch((error: Error) => assert.match(error.message, /is not empty/));
            if (repeatsFirstWrite)
              await Promise.resolve()
                .then(firstWrite)
                .catch(() => undefined);
            return execute();
          };
          await run("frozen").catch((error: Error) => assert.match(error.message, /another backup is|is not empty/));
          assert.equal(await site.keysAt("t", undefined, `s3://reader/once${frozenAt}`), "a");
          await checkClusterFiles(`s3://reader/once${frozenAt}`);
          await assert.rejects(run("later"), /is not empty/);
          wasFrozen = requests >= frozenAt;
          assert.ok(wasFrozen || frozenAt > 15);
        }
      }));
});

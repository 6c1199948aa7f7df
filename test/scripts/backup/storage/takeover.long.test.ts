// Several processes share one continuous backup in a bucket.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { runWithStandby } from "../../../../scripts/backup/continuous/standby.js";
import { type Site, simulate } from "../simulated.js";
import { MemoryBucket } from "./memory-bucket.js";

const urlOf = (writer: string): string => `s3://${writer}/shop`;

/** Returns a function that stops the process. */
function start({ db }: Site, writer: string): () => Promise<unknown> {
  const stop = new AbortController();
  const options = { folder: urlOf(writer), tables: undefined, retentionMs: undefined, rateBytes: 2 ** 30 };
  const running = runWithStandby(db, { ...options, signal: stop.signal });
  running.catch(() => undefined);
  return () => {
    stop.abort();
    return running;
  };
}

describe("a takeover of a continuous backup", () => {
  for (const listing of [1, 2])
    it(`loses nothing if the writer freezes at its listing ${listing}, and is deposed meanwhile`, () => {
      const bucket = new MemoryBucket();
      return bucket.during(() =>
        simulate(async (site) => {
          await site.db.admin.createTable({ name: "t", fragments: 1 });
          const stopFirst = start(site, "first");
          await sleep(3000);
          await site.put("t", "a");
          await stopFirst();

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
        }),
      );
    });
});

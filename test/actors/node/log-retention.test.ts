// What a watch can read after the log has been trimmed, in a small simulated cluster.

import assert from "node:assert/strict";
import { isLogStream, isSharedLog, subjects } from "../../../src/base/names/subjects.js";
import { largestSharedRecordBytes } from "../../../src/replication/log/shared-writer.js";
import { SmallCluster } from "./small-cluster.js";

describe("node: log retention", () => {
  it("keeps a recent write readable when the fragment's old anchor is trimmed", () => {
    const cluster = new SmallCluster({
      sharing: { burstRecords: 1, anchorMessages: 256 },
      // The simulator's frequent replica comparisons would end the anchor.
      verify: { bytesPerSecond: 0, everyMs: 0 },
      logRetainBytes: 16 * largestSharedRecordBytes,
      logTailKept: 1,
    });
    const seen = { sharedSeq: 0, trimmedBelowSeq: 0 };
    cluster.world.log.onStored.push((stream, { subject, seq }) => {
      if (isLogStream(stream) && isSharedLog(subject)) seen.sharedSeq = seq;
    });
    cluster.onEffect = (_host, effect) => {
      if (effect.kind === "trimStream" && isLogStream(effect.stream)) seen.trimmedBelowSeq = effect.belowSeq;
    };
    const watch = (cursor?: unknown) => cluster.request(subjects.query("quiet", "watch"), { cursor, waitMs: 0 });
    const appendUnshared = (records: number): void => {
      for (let n = 0; n < records; n++)
        cluster.put("busy", "a", n, { doc: { text: "x".repeat(largestSharedRecordBytes) } });
    };
    cluster.admin("setPolicy", { policy: { mode: "static" } });
    cluster.createTable("quiet", []);
    cluster.createTable("busy", []);
    for (let n = 0; n < 4; n++) cluster.put("quiet", "old", n);
    const lastOldSeq = seen.sharedSeq;
    assert.ok(lastOldSeq > 0);
    const { cursor } = watch();
    appendUnshared(14);
    // The primary stops caching records a minute after the last poll.
    cluster.pass(65_000);
    cluster.put("quiet", "recent", 1);
    appendUnshared(6);
    cluster.until("the old records are trimmed", () => seen.trimmedBelowSeq > lastOldSeq);
    cluster.pass(100);

    const { fault, changes } = watch(cursor);
    assert.equal(fault, undefined);
    assert.deepEqual(
      (changes as { key: string }[]).map(({ key }) => key),
      ["recent"],
    );
    cluster.close();
  });
});

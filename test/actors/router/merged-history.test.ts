// A cursor that is right in all but the hash of a fragment that has been merged away, as after the return to a snapshot.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import { streams } from "../../../src/base/names/subjects.js";
import { encodeWatchCursor } from "../../../src/data/query/cursor.js";
import { decodeQuery } from "../../../src/data/query/decode.js";
import type { WatchMark } from "../../../src/data/query/query.js";
import { must } from "../../results.js";
import { hash } from "./scripted-world.js";
import { SimulatedCluster } from "./simulated-cluster.js";

/** Polls with a changed cursor, and returns the error code or the number of changes. */
function pollerAt(cluster: SimulatedCluster, cursor: unknown) {
  const table = { id: 1, name: "t", partitioning: "range", key: { partition: "string" }, replicas: 3 } as const;
  const query = must(decodeQuery("watch", { cursor }, table, hash));
  assert.ok(query.op === "watch");
  return (change: (mark: WatchMark) => WatchMark): unknown => {
    const changed = encodeWatchCursor(
      query.fingerprint,
      { ...query.after, marks: query.after.marks.map(change) },
      hash,
    );
    const answer = cluster.send("t", "watch", { cursor: changed, waitMs: 0 })();
    return faultIn(answer)?.code ?? (answer.changes as unknown[]).length;
  };
}

describe("router: a watch across a merge", () => {
  it("checks the history of the merged fragment at every position, and accepts a cursor without hashes", () => {
    const cluster = new SimulatedCluster();
    const [left, right] = cluster.create("t", ["m"]);
    const { cursor } = cluster.ok("t", "watch", { waitMs: 0 });
    cluster.ok("t", "put", { key: "x", doc: {} });
    cluster.pass(1000);
    cluster.ok("_cluster", "merge", { table: "t", left, right });
    const poll = pollerAt(cluster, cursor);
    assert.equal(
      poll((mark) => mark),
      1,
    );
    assert.equal(
      poll(({ fragment, lsn, seq }) => ({ fragment, lsn, seq })),
      1,
    );
    for (let ahead = 0; ahead < 8; ahead++)
      assert.equal(
        poll((mark) => (mark.fragment === right ? { ...mark, lsn: mark.lsn + ahead, hash: 1 } : mark)),
        "BAD_CURSOR",
      );
  });

  it("skips the trimmed control records of a quiet fragment, if the cursor's hash leads to them", () => {
    const cluster = new SimulatedCluster();
    const [left, right] = cluster.create("t", ["m"]);
    const { cursor } = cluster.ok("t", "watch", { waitMs: 0 });
    for (let records = 0; records < 2; records++) {
      cluster.ok("_cluster", "verify", { table: "t", begin: true });
      cluster.pass(2000);
    }
    const { log } = cluster.world;
    for (const stream of [streams.log(0), streams.log(1)])
      log.readStream("u0", stream, 1000, (read) => read.kind === "state" && log.trim("u0", stream, read.state.lastSeq));
    cluster.pass(100);
    cluster.ok("_cluster", "merge", { table: "t", left, right });
    cluster.ok("t", "put", { key: "x", doc: {} });
    const poll = pollerAt(cluster, cursor);
    assert.equal(
      poll((mark) => mark),
      1,
    );
    assert.equal(
      poll((mark) => (mark.fragment === right ? { ...mark, hash: 1 } : mark)),
      "BAD_CURSOR",
    );
  });
});

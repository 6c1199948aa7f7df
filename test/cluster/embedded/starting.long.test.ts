// A client that starts before its cluster, and concurrent modifications of one row.

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, startCluster } from "../../../cluster/index.js";

describe("a program that starts before its cluster", () => {
  let dataDir: string;
  before(async () => {
    dataDir = await mkdtemp(join(tmpdir(), "foreshard-starting-"));
  });
  after(() => rm(dataDir, { recursive: true, force: true }));

  it("waits for the cluster, and modifies rows without lost updates", async () => {
    const first = await startCluster({ dataDir });
    const { url } = first;
    const made = await first.connect();
    await made.admin.createTable({ name: "users", fragments: 1 });
    await made.table("users").put("ada", { seen: [] }, { ttlMs: 3_600_000 });
    await made.close();
    await first.stop();

    await assert.rejects(connect(url), { code: "ENGINE" });
    const connecting = connect({ servers: url, waitMs: 60_000 });
    await using cluster = await startCluster({ dataDir, port: Number(new URL(url).port) });
    assert.equal(cluster.url, url);
    await using db = await connecting;
    const users = db.table<{ readonly seen: readonly number[] }, string>("users");
    await Promise.all(
      Array.from({ length: 20 }, (_, at) =>
        users.modify("ada", (doc) => ({ seen: [...(doc?.seen ?? []), at] }), { deadlineMs: 60_000 }),
      ),
    );
    const row = await users.get("ada");
    assert.deepEqual(
      [...(row?.doc.seen ?? [])].sort((one, other) => one - other),
      Array.from({ length: 20 }, (_, at) => at),
    );
    assert.ok(row?.expiresAt instanceof Date, "it still ends");
    assert.equal(await users.modify("bob", () => undefined), null);
    assert.deepEqual((await users.modify("bob", (doc) => doc ?? { seen: [1] }))?.doc, { seen: [1] });
    assert.equal(await users.modify("bob", () => null), null);
    assert.equal(await users.get("bob"), null);
  });
});

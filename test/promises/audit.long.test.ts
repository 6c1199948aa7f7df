// What docs/operate/security.md says that the audit log omits, for older libraries and crashed routers.

import assert from "node:assert/strict";
import { until } from "../../cluster/nats-server/until.js";
import { pack } from "../../src/base/kernel/msgpack.js";
import { GuardedCluster } from "../e2e/guarded-cluster.js";
import { hangMs } from "../hang.js";

describe("the manual on the audit log", function () {
  this.timeout(240_000);
  const guarded = new GuardedCluster();
  before(() => guarded.begin({ nodes: 1, routers: 1 }));
  after(() => guarded.close());

  /** The entries about a table, oldest first. */
  async function entriesOn(table: string): Promise<string[]> {
    const { entries } = await guarded.client.cluster.audit();
    const own = entries.filter(({ what }) => what.table === table || what.name === table);
    return own.map(({ op, phase }) => `${op} ${phase}`).reverse();
  }
  const awaitEntry = async (table: string, entry: string): Promise<void> =>
    assert.ok(await until(async () => (await entriesOn(table)).includes(entry), hangMs), entry);

  it("omits a range delete that scans and deletes row by row, as the library of 0.2 does", async () => {
    const { admin } = guarded.client;
    await admin.createTable({ name: "old", fragments: 1 });
    const table = guarded.client.table("old");
    for (const key of ["a", "b"]) await table.put(key, {});
    for (const { key, version } of (await table.page({ fields: ["_"] })).rows)
      await table.delete(key, { ifVersion: version });
    assert.deepEqual(await table.deleteRange({}), { deleted: 0 });
    await awaitEntry("old", "deleteRange decided");
    assert.deepEqual(await entriesOn("old"), [
      ...["createTable asked", "createTable decided"],
      ...["deleteRange asked", "deleteRange decided"],
    ]);
  });

  it("keeps the request, but has no decision, if the router crashes in between", async () => {
    const { cluster } = guarded;
    const [router, node] = [cluster.routers()[0] ?? assert.fail(), cluster.nodes()[0] ?? assert.fail()];
    // Without its only node, the request waits in the router.
    assert.ok(await cluster.leave(node.id));
    const body = pack({ all: true, deadlineMs: 60_000 });
    guarded.nats.publish("foreshard.query.kept.deleteRange", body, { reply: "_INBOX.unread" });
    await awaitEntry("kept", "deleteRange asked");
    assert.ok(cluster.kill(router.id));
    const isReplaced = async (): Promise<boolean> => {
      if (!guarded.notices.some((notice) => notice.startsWith(router.id) && /restarted/.test(notice))) return false;
      return guarded.client.cluster.ping().then(
        () => true,
        () => false,
      );
    };
    assert.ok(await until(isReplaced, hangMs));
    await assert.rejects(guarded.client.admin.dropTable("absent"), { code: "UNKNOWN_TABLE" });
    await awaitEntry("absent", "dropTable decided");
    assert.deepEqual((await entriesOn("kept")).slice(2), ["deleteRange asked"]);
  });
});

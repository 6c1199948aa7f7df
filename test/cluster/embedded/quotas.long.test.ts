// Rate and storage quotas of two tenants on a real cluster, including splits and moves.

import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { type Client, type EmbeddedCluster, FaultError, startCluster } from "../../../cluster/index.js";

const publish = ["read", "write"].map((access) => `foreshard.query.notes.${access}.*`);
const users = ["acme", "globex"].map((user) => ({
  ...{ user, pass: `${user} has a long one` },
  publish: ["foreshard.query._cluster.view", ...publish],
}));

describe("quotas of two tenants", function () {
  this.timeout(120_000);
  let cluster: EmbeddedCluster;
  let db: Client;
  let acme: Client;
  let globex: Client;
  before(async () => {
    cluster = await startCluster({ nodes: 3, users });
    db = await cluster.connect();
    [acme, globex] = (await Promise.all(users.map((user) => cluster.connect(user)))) as [Client, Client];
    await db.admin.createTable({ name: "notes", fragments: 4 });
  });
  after(async () => {
    await Promise.all([acme?.close(), globex?.close()]);
    await cluster?.stop();
  });

  const write = async (from: Client, key: string, doc: Record<string, unknown> = {}): Promise<unknown> =>
    from
      .table("notes")
      .put(key, doc)
      .then(
        () => "done",
        (error: unknown) => (error instanceof FaultError ? error.code : error),
      );
  const rowsOf = async (group: string): Promise<number | undefined> =>
    (await db.cluster.quotas()).find((quota) => quota.group === group)?.rows.used;

  it("limit each tenant's rows, report usage, and allow deletes", async () => {
    for (let n = 0; n < 5; n++) assert.equal(await write(acme, `acme/${n}`), "done");
    const made = await db.admin.setQuota({ group: "acme", rows: 12, keys: "notes:acme/*" });
    assert.deepEqual([made.rows.limit, made.rows.used, made.isCounted], [12, 5, true]);
    for (let n = 5; n < 12; n++) assert.equal(await write(acme, `acme/${n}`), "done", `row ${n}`);
    await assert.rejects(acme.table("notes").put("acme/x", {}), {
      code: "NOT_POSSIBLE",
      message: /^group acme has 12 rows.* notes:acme\/\*.* quota is 12.* foreshard quota set acme --rows N$/,
    });
    assert.equal(await write(db, "acme/y"), "NOT_POSSIBLE", "regardless of the writer");
    assert.equal(await write(globex, "globex/1"), "done");
    assert.equal(await write(acme, "acme/3", { n: 1 }), "done", "a row that is there may change");
    await acme.table("notes").delete("acme/3");
    assert.equal(await write(acme, "acme/x"), "done");
    assert.equal(await write(acme, "acme/z"), "NOT_POSSIBLE");
  });

  it("are enforced after a split and a move, and when set below current usage", async () => {
    const { fragments } = await db.cluster.table("notes");
    const [first] = fragments;
    assert.ok(first !== undefined);
    const { child } = await db.admin.split({ table: "notes", fragment: first.id });
    assert.equal(await write(acme, "acme/new"), "NOT_POSSIBLE");
    await db.admin.merge({ table: "notes", left: first.id, right: child });
    assert.equal(await write(acme, "acme/new"), "NOT_POSSIBLE");
    // The merge, or balancing after it, may have changed the primary.
    const [merged = first] = (await db.cluster.table("notes")).fragments;
    const to = merged.replicas.find(({ node }) => node !== merged.primary)?.node ?? "";
    await db.admin.move({ table: "notes", fragment: first.id, to });
    assert.equal(await write(acme, "acme/new"), "NOT_POSSIBLE");
    const lower = await db.admin.setQuota({ group: "acme", rows: 4 });
    assert.deepEqual([lower.rows.limit, lower.rows.used], [4, 12]);
    assert.equal(await write(acme, "acme/0", { n: 1 }), "done");
    await acme.table("notes").delete("acme/0");
    assert.equal(await write(acme, "acme/0"), "NOT_POSSIBLE");
    await db.admin.setQuota({ group: "acme", rows: null, bytes: 20_000 });
    assert.equal(await write(acme, "acme/0", { text: "x".repeat(30_000) }), "NOT_POSSIBLE");
    assert.equal(await write(acme, "acme/0", { text: "x".repeat(100) }), "done");
    while ((await rowsOf("acme")) !== 12) await pause(50);
  });

  it("limit each tenant's rate without affecting others", async () => {
    await db.admin.setQuota({ group: "globex", perSecond: 20 });
    const ask = async (from: Client): Promise<number> => {
      const answers = await Promise.allSettled(Array.from({ length: 400 }, () => from.table("notes").get("globex/1")));
      return answers.filter(({ status }) => status === "rejected").length;
    };
    assert.ok((await ask(globex)) > 200);
    assert.equal(await ask(acme), 0);
    await assert.rejects(Promise.all(Array.from({ length: 400 }, () => globex.table("notes").get("globex/1"))), {
      code: "OVERLOADED",
    });
  });

  it("reject invalid settings, and stop applying when removed", async () => {
    await assert.rejects(db.admin.setQuota({ group: "other", rows: 4, keys: "notes:acme/*" }), {
      code: "NOT_POSSIBLE",
      message: /acme.* already charged.* notes:acme\/\*/,
    });
    await assert.rejects(db.admin.setQuota({ group: "other", rows: 4, keys: "nowhere" }), { code: "UNKNOWN_TABLE" });
    await assert.rejects(db.admin.setQuota({ group: "other", rows: 0 }), { code: "BAD_REQUEST" });
    await assert.rejects(db.admin.removeQuota("nobody"), { code: "NOT_FOUND", message: /acme, globex/ });
    await assert.rejects(acme.admin.setQuota({ group: "acme", rows: null }), { code: "FORBIDDEN" });
    await db.admin.removeQuota("acme");
    await db.admin.removeQuota("globex");
    assert.deepEqual(await db.cluster.quotas(), []);
    assert.equal(await write(acme, "acme/0", { text: "x".repeat(30_000) }), "done");
  });
});

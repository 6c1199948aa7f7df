// Published changes: the mapping of keys to subjects, and ordered, exactly-once delivery to NATS consumers, also across
// a restart of the publisher.

import assert from "node:assert/strict";
import { mkdtemp, readdir, rm, stat, truncate } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { AckPolicy, connect as connectNats, type JsMsg, type NatsConnection } from "nats";
import { type Client, type EmbeddedCluster, startCluster } from "../../../cluster/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import { changeSubject } from "../../../src/api/protocol/change-subjects.js";
import { hangMs } from "../../hang.js";

describe("the subject of a key", () => {
  it("has one token per key part, and encodes any string", () => {
    assert.equal(changeSubject("users", "ada"), "foreshard.changes.users.ada");
    assert.equal(changeSubject("users", ["a.b", 42]), "foreshard.changes.users.a%2Eb.42");
    assert.equal(changeSubject("users", "ä *>\n🦊"), "foreshard.changes.users.%C3%A4%20%2A%3E%0A%F0%9F%A6%8A");
    assert.equal(changeSubject("users", ""), "foreshard.changes.users.%");
  });

  it("is a valid NATS subject and unique to the key", async () => {
    const text = fc.string({ unit: "grapheme", maxLength: 40 });
    await fc.assert(
      fc.property(text, text, (one, other) => {
        assert.match(changeSubject("t", one), /^foreshard\.changes\.t\.[A-Za-z0-9%_-]+$/);
        if (one !== other) assert.notEqual(changeSubject("t", one), changeSubject("t", other));
      }),
    );
  });
});

/** Generous, because other tests may be using the CPU. */
const patient = { deadlineMs: 30_000 };

interface Told {
  readonly key?: string;
  readonly version?: number;
  readonly doc?: { readonly n: number } | null;
  readonly before?: { readonly n: number } | null;
  readonly note?: string;
}

describe("published changes", () => {
  let cluster: EmbeddedCluster;
  let db: Client;
  let nats: NatsConnection;
  let folder = "";

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "foreshard-changes-"));
    await start();
    await db.admin.createTable({ name: "orders", fragments: 2 });
  });
  after(async () => {
    await nats?.close();
    await cluster?.stop();
    await rm(folder, { recursive: true, force: true });
  });

  async function start(): Promise<void> {
    cluster = await startCluster({ nodes: 1, dataDir: folder });
    db = await cluster.connect();
    nats = await connectTo(cluster.url);
  }

  function connectTo(url: string): Promise<NatsConnection> {
    const { host, username, password } = new URL(url);
    return connectNats({ servers: host, user: username, pass: decodeURIComponent(password) });
  }

  /** Reads the first messages with a new consumer. */
  async function told(
    count: number,
    stream = "CHANGES_orders",
  ): Promise<{ readonly subject: string; readonly body: Told }[]> {
    const consumer = await nats.jetstream({ domain: "changes" }).consumers.get(stream);
    const messages = await consumer.consume();
    const all: JsMsg[] = [];
    for await (const message of messages) {
      all.push(message);
      if (all.length === count) break;
    }
    return all.map((message) => ({ subject: message.subject, body: message.json<Told>() }));
  }

  it("start with the existing rows, followed by changes, before images and deletions", async function () {
    this.timeout(hangMs);
    const orders = db.table<{ n: number }>("orders");
    await orders.put("o 1", { n: 1 }, patient);
    const made = await db.admin.publishChanges({ table: "orders", past: true, before: true });
    assert.deepEqual(made, { stream: "CHANGES_orders", subjects: "foreshard.changes.orders.>" });
    assert.deepEqual(
      (await told(3)).map(({ body }) => body.note ?? body.doc?.n),
      ["begin", 1, "ready"],
    );
    await orders.put("o 1", { n: 2 }, patient);
    await orders.delete("o 1", patient);
    const all = await told(5);
    assert.equal(all[4]?.subject, "foreshard.changes.orders.o%201");
    assert.deepEqual(
      all.slice(3).map(({ body: { key, doc, before } }) => ({ key, doc, before })),
      [
        { key: "o 1", doc: { n: 2 }, before: { n: 1 } },
        { key: "o 1", doc: null, before: { n: 2 } },
      ],
    );
    const versions = all.flatMap(({ body }) => body.version ?? []);
    assert.deepEqual(
      [...versions].sort((a, b) => a - b),
      versions,
    );
    assert.deepEqual(
      (await db.cluster.publications()).map(({ table, why }) => [table, why]),
      [["orders", undefined]],
    );
  });

  it("reach a durable consumer, and a slow consumer does not block writes", async function () {
    this.timeout(hangMs);
    const manager = await nats.jetstreamManager({ domain: "changes", checkAPI: false });
    await manager.consumers.add("CHANGES_orders", { durable_name: "slow", ack_policy: AckPolicy.Explicit });
    const orders = db.table<{ n: number }>("orders");
    await Promise.all(Array.from({ length: 300 }, (_, n) => orders.put(`k${n % 20}`, { n }, patient)));
    const slow = await nats.jetstream({ domain: "changes" }).consumers.get("CHANGES_orders", "slow");
    const first = await slow.next();
    assert.equal(first?.json<Told>().note, "begin");
    assert.equal(await first?.ackAck(), true);
    assert.ok((await slow.info()).num_pending > 0);
  });

  it("resume after a restart without gaps or duplicates", async function () {
    this.timeout(3 * hangMs);
    const orders = db.table<{ n: number }>("orders");
    for (let n = 0; n < 20; n++) await orders.put("counted", { n }, patient);
    await nats.close();
    await db.close();
    await cluster.stop();
    await start();
    for (let n = 20; n < 40; n++) await db.table<{ n: number }>("orders").put("counted", { n }, patient);
    const counted = async (): Promise<number[]> => {
      const { state } = await (await nats.jetstreamManager({ domain: "changes", checkAPI: false })).streams.info(
        "CHANGES_orders",
      );
      return (await told(state.messages)).flatMap(({ body }) => (body.key === "counted" ? (body.doc?.n ?? []) : []));
    };
    assert.ok(await until(async () => (await counted()).at(-1) === 39, hangMs));
    assert.deepEqual(
      await counted(),
      Array.from({ length: 40 }, (_, n) => n),
    );
  });

  it("all reach a reader that was ahead of what a killed server had synced", async function () {
    this.timeout(3 * hangMs);
    const orders = db.table<{ n: number }>("orders");
    const held = new Map<string, Told>();
    // A lost message is published again by a replay or, if the checkpoint has already passed it, by a new scan.
    const seen = new Set<string>();
    let twice = 0;
    /** Reads until all these rows have arrived and no scan is in progress. Fragments are published in any order. */
    const readUntil = async (keys: readonly string[]): Promise<void> => {
      const reader = await nats.jetstream({ domain: "changes" }).consumers.get("CHANGES_orders", "follower");
      let isScanning = false;
      for await (const message of await reader.consume()) {
        const told = message.json<Told>();
        if (told.note === "begin") held.clear();
        if (told.note === "begin" || told.note === "ready") isScanning = told.note === "begin";
        if (told.key !== undefined) {
          if ((held.get(told.key)?.version ?? -1) < (told.version ?? 0)) held.set(told.key, told);
          if (seen.has(`${told.key} ${told.version}`)) twice++;
          seen.add(`${told.key} ${told.version}`);
        }
        await message.ackAck();
        if (!isScanning && keys.every((key) => held.has(key))) return;
      }
    };
    const manager = await nats.jetstreamManager({ domain: "changes", checkAPI: false });
    await manager.consumers.add("CHANGES_orders", { durable_name: "follower", ack_policy: AckPolicy.Explicit });
    const keysOf = (name: string, length: number): string[] => Array.from({ length }, (_, n) => `${name} ${n}`);
    const [lost, added] = [keysOf("lost", 30), keysOf("new", 6)];
    for (const [n, key] of lost.entries()) await orders.put(key, { n }, patient);
    await readUntil(lost);
    await nats.close();
    await db.close();
    await cluster.stop();
    await loseEnd(join(folder, "nats", "0", "jetstream", "jetstream", "CHANGES", "streams", "CHANGES_orders", "msgs"));
    await start();
    await Promise.all(added.map((key, n) => db.table<{ n: number }>("orders").put(key, { n }, patient)));
    await readUntil([...lost, ...added]);
    const rows = await db.table<{ n: number }>("orders").page();
    const now = [...held.values()].flatMap(({ key, doc }) => (doc === null ? [] : `${key} ${doc?.n}`));
    assert.deepEqual(now.sort(), rows.rows.map(({ key, doc }) => `${String(key)} ${doc.n}`).sort());
    assert.ok(twice > 0, "nothing was lost: this tried nothing");
  });

  it("are readable by the follower role, which has no other permissions", async function () {
    this.timeout(3 * hangMs);
    await db.admin.createTable({ name: "salaries", fragments: 1 });
    await db.admin.publishChanges({ table: "salaries", past: true });
    const { user, pass, inboxPrefix } = await db.admin.addUser({
      user: "search",
      role: "follower",
      tables: ["orders"],
    });
    const { host } = new URL(cluster.url);
    const follower = await connectNats({ servers: host, user, pass, inboxPrefix });
    try {
      const { consumers } = follower.jetstream({ domain: "changes" });
      const first = await (await consumers.get("CHANGES_orders")).next();
      assert.equal(first?.json<Told>().note, "begin");
      await assert.rejects(consumers.get("CHANGES_salaries"), /Permissions Violation/);
      await assert.rejects(follower.request("foreshard.query.orders.get", "{}"), /Permissions Violation/);
    } finally {
      await follower.close();
    }
    await db.admin.unpublishChanges("salaries");
  });

  it("include a change made immediately after publishing was enabled", async function () {
    this.timeout(3 * hangMs);
    await db.admin.createTable({ name: "quick", fragments: 1 });
    await db.admin.publishChanges({ table: "quick" });
    await db.table<{ n: number }>("quick").put("first", { n: 1 }, patient);
    assert.deepEqual(
      (await told(1, "CHANGES_quick")).map(({ body }) => body.key),
      ["first"],
    );
    await db.admin.unpublishChanges("quick");
  });

  it("name the remedy if NATS cannot reserve the stream's size", async () => {
    await assert.rejects(db.admin.publishChanges({ table: "quick", maxBytes: 2 ** 50 }), {
      code: "ENGINE",
      message: /no room.*--max-bytes/,
    });
  });

  it("cannot be enabled twice or for a missing table, and can be stopped", async () => {
    await assert.rejects(db.admin.publishChanges({ table: "orders" }), { code: "EXISTS" });
    await assert.rejects(db.admin.publishChanges({ table: "nothing" }), { code: "UNKNOWN_TABLE" });
    await db.admin.unpublishChanges("orders");
    assert.deepEqual(await db.cluster.publications(), []);
    await assert.rejects(db.admin.unpublishChanges("orders"), { code: "NOT_FOUND" });
  });
});

/** Simulates a power loss, which drops messages that were delivered but not yet synced. */
async function loseEnd(blocks: string): Promise<void> {
  const names = (await readdir(blocks)).filter((name) => name.endsWith(".blk"));
  const last = join(blocks, names.sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10)).at(-1) ?? "");
  await truncate(last, (await stat(last)).size - 2_000);
  await rm(join(blocks, "index.db"), { force: true });
}

// Publications of awkward rows, before images, and recovery, with a real table as the source.

import assert from "node:assert/strict";
import { connect as connectNats, type NatsConnection } from "nats";
import { Publisher } from "../../../cluster/changes/publisher.js";
import { initialMetadata } from "../../../cluster/changes/setup.js";
import { type Client, type EmbeddedCluster, type Key, startCluster } from "../../../cluster/index.js";
import { publicationChecks } from "../../../cluster/monitoring/health/publications.js";
import { until } from "../../../cluster/nats-server/until.js";
import { hangMs } from "../../hang.js";
import { MemoryStream } from "./memory-stream.js";

type Body = Readonly<Record<string, unknown>>;

const slow = { deadlineMs: 30_000 };
const beforeOf = ({ before, beforeUnknown }: Body): unknown => (beforeUnknown === true ? "unknown" : before);
const eventually = async (holds: () => boolean | Promise<boolean>): Promise<void> =>
  assert.ok(await until(holds, hangMs), String(holds));

describe("a publication", function () {
  this.timeout(3 * hangMs);
  let cluster: EmbeddedCluster;
  let db: Client;
  let nats: NatsConnection;
  let publisher: Publisher | undefined;
  let table = "t";

  before(async () => {
    cluster = await startCluster({ nodes: 1 });
    db = await cluster.connect();
    const { host, username, password } = new URL(cluster.url);
    nats = await connectNats({ servers: host, user: username, pass: decodeURIComponent(password) });
  });
  beforeEach(async () => {
    table += "t";
    await create();
  });
  afterEach(() => publisher?.stop());
  after(async () => {
    await nats?.close();
    await cluster?.stop();
  });

  const create = () => db.admin.createTable({ name: table, fragments: 1, key: { partition: "any" }, ...slow });
  const put = (key: Key, doc: Body) => db.table(table).put(key, doc, slow);

  async function read(count: number): Promise<Body[]> {
    const consumer = await nats.jetstream({ domain: "changes" }).consumers.get(`CHANGES_${table}`);
    const bodies: Body[] = [];
    for await (const message of await consumer.consume()) if (bodies.push(message.json()) === count) break;
    return bodies;
  }

  async function publishInMemory(past: boolean, maxMessages = 1000): Promise<MemoryStream> {
    const stream = new MemoryStream(await initialMetadata(db, { table, past, before: true }));
    stream.maxMessages = maxMessages;
    publisher = new Publisher(table, { source: db, stream });
    await eventually(() => publisher?.status().lagMs === 0);
    return stream;
  }

  it("marks what does not fit into a message, and continues", async () => {
    await db.admin.publishChanges({ table, before: true });
    const { version } = await put("huge", { text: "\0".repeat(200_000) });
    await put("large", { text: "\0".repeat(170_000) });
    await read(2);
    await put("large", { text: "\0".repeat(90_000) });
    await put("huge", {});
    const [huge, ...rest] = await read(4);
    assert.deepEqual(huge, { table, key: "huge", version, note: "tooLarge" });
    assert.deepEqual(rest.map(beforeOf), [undefined, "unknown", "unknown"]);
    assert.ok(rest.every(({ doc }) => doc !== undefined));
  });

  it("distinguishes keys that share a subject, and accepts keys that have no valid subject", async () => {
    const date = new Date(0);
    const long = (last: number): Uint8Array => Uint8Array.from({ length: 1015 }, (_, at) => (at < 1014 ? 255 : last));
    const keys: Key[] = [1, "1", date, date.toISOString(), long(1), long(2)];
    await db.admin.publishChanges({ table, before: true });
    for (const [n, key] of keys.entries()) await put(key, { n, bytes: Uint8Array.of(1) });
    await read(keys.length);
    for (const key of keys) await put(key, {});
    assert.deepEqual((await read(2 * keys.length)).map(beforeOf), [
      ...keys.map(() => undefined),
      ...keys.map((_, n) => ({ n, bytes: { $bytes: "AQ==" } })),
    ]);
  });

  it("marks the before image of a row older than the publication as unknown", async () => {
    await put("a", { n: 1 });
    await db.admin.publishChanges({ table, before: true });
    await put("a", { n: 2 });
    await put("a", { n: 3 });
    assert.deepEqual((await read(2)).map(beforeOf), ["unknown", { n: 2 }]);
  });

  it("is refused if the existing rows cannot fit into the stream", async () => {
    for (let n = 0; n < 6; n++) await put(n, { text: "x".repeat(200_000) });
    await assert.rejects(db.admin.publishChanges({ table, past: true, maxBytes: 1024 * 1024 }), {
      code: "NOT_POSSIBLE",
      message: /--max-bytes/,
    });
  });

  it("reports that the stream has dropped rows", async () => {
    for (let n = 0; n < 5; n++) await put(n, { n });
    const stream = await publishInMemory(true, 3);
    assert.deepEqual(stream.bodies().at(-1), { note: "ready", truncated: true });
    await put(0, {});
    await eventually(() => stream.bodies<Body>().at(-1)?.beforeUnknown === true);
  });

  it("logs a repeating error once", async () => {
    const stream = new MemoryStream(await initialMetadata(db, { table, past: true, before: true }));
    const logged: string[] = [];
    let failures = 0;
    stream.fails = (call) => call === "append" && ++failures > 0;
    publisher = new Publisher(table, { source: db, stream, onError: (why) => logged.push(why) });
    await eventually(() => failures >= 3);
    assert.equal(logged.length, 1);
  });

  for (const failing of ["last", "append"])
    it(`reports a timeout in ${failing}, and then delivers each change once with its before image`, async () => {
      const stream = await publishInMemory(false);
      await put("a", { n: 0 });
      await eventually(() => stream.messages.length === 1);
      stream.fails = (call) => call === failing && (call === "last" || stream.messages.length > 1);
      for (const n of [1, 2]) await put("a", { n });
      await eventually(() => publisher?.status().why !== undefined && publisher.status().lagMs > 0);
      stream.fails = () => false;
      await eventually(() => publisher?.status().lagMs === 0);
      assert.deepEqual(stream.bodies<Body>().map(beforeOf), [undefined, { n: 0 }, { n: 1 }]);
    });

  it("is reported as stuck while its table is missing, and starts over with a new one", async () => {
    await db.admin.publishChanges({ table, before: true });
    for (const n of [1, 2, 3]) await put("a", { n });
    await read(3);
    await db.admin.dropTable(table);
    const findings = async () =>
      publicationChecks(await db.cluster.publications())
        .map(({ found }) => found)
        .join();
    await eventually(async () => (await findings()).includes(`${table} is stuck`));
    await create();
    await read(5);
    await put("a", { n: 4 });
    const last = (await read(6)).at(-1);
    assert.deepEqual([last?.doc, last?.before], [{ n: 4 }, undefined]);
    await eventually(async () => (await findings()).includes("up to date"));
  });
});

// A cluster whose hosts, supervisor and clients all reach NATS through a proxy that flips and splices payload bytes.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Client, connect } from "../../cluster/client/index.js";
import { publisherOf } from "../../cluster/nats-server/credentials.js";
import type { Engine } from "../../cluster/nats-server/nats-server.js";
import { until } from "../../cluster/nats-server/until.js";
import { checksumHeader, checksumOf } from "../../cluster/runtime/checksum.js";
import { startCluster } from "../../cluster/supervisor/cluster.js";
import { decodeOptions } from "../../cluster/supervisor/options.js";
import type { RunningCluster } from "../../cluster/supervisor/running.js";
import { changeSubject } from "../../src/api/protocol/change-subjects.js";
import { seededRandom } from "../../src/base/kernel/random.js";
import { Bench, unwrap } from "../cluster/nats-server/support.js";
import { DamagingProxy, flipBit, randomDamage } from "../cluster/runtime/damaging-proxy.js";
import { hangMs } from "../hang.js";
import { CheckedRows } from "./checked-rows.js";

const seed = Number(process.env.FORESHARD_SEED ?? 1);
/** The run continues until each of these has been damaged several times. */
const paths = {
  "library requests": /^to foreshard\.query\.rows\./,
  "tenant requests": /^to foreshard\.tenant\./,
  "replies to the library": /^from _INBOX_client\./,
  "replies to a tenant": /^from _INBOX_tenant\./,
  "router requests": /\.exec$/,
  appends: /^to foreshard\.log\./,
  deliveries: /^from foreshard\.log\.\d+\.[^.]+$/,
  "replies to nodes": /^from _INBOX_node\./,
};

describe(`a cluster behind a proxy that damages payloads (FORESHARD_SEED=${seed})`, function () {
  this.timeout(400_000);
  const bench = new Bench();
  const rows = new CheckedRows();
  const notices: string[] = [];
  let engine: Engine;
  let proxy: DamagingProxy;
  let cluster: RunningCluster;
  let db: Client;

  before(async () => {
    engine = await bench.engine();
    proxy = new DamagingProxy(engine.servers()[0]?.port ?? 0);
    const nats = `nats://${await proxy.listen()}`;
    bench.last(() => proxy.close());
    const folder = await bench.folder();
    const creds = join(folder, "creds.json");
    const { client, keeper, node, router, control } = engine.credentials;
    await writeFile(
      creds,
      JSON.stringify({ ...keeper, client, node, router, control, publisher: publisherOf(engine.credentials) }),
    );
    const options = {
      dataDir: join(folder, "data"),
      nats,
      creds,
      machine: "a",
      streamCopies: 1,
      nodes: 3,
      forecasters: 0,
      page: "off",
    };
    cluster = unwrap(
      await startCluster(unwrap(decodeOptions(options)), { onNotice: (notice) => notices.push(notice) }),
    );
    bench.last(() => cluster.stop());
    db = await connect(cluster.natsUrl);
    bench.last(() => db.close());
  });
  afterEach(async () => {
    proxy.tamper = () => undefined;
    await rows.stop();
  });
  after(() => bench.close());

  it("repeats a ledger record that was stored damaged", async () => {
    const hasDamaged = proxy.damageNext(
      ({ isToServer, subject, body }) =>
        isToServer && subject.startsWith("foreshard.ledger.") && body.includes("orders"),
      ({ body }) => flipBit(body, body.indexOf("orders")),
    );
    await db.admin.createTable({ name: "orders", fragments: 1, deadlineMs: hangMs });
    assert.ok(hasDamaged());
    assert.deepEqual(
      (await db.cluster.tables()).map(({ name }) => name),
      ["orders"],
    );
  });

  it("replaces a published change that was stored damaged", async () => {
    await db.admin.createTable({ name: "news", fragments: 1, deadlineMs: hangMs });
    const { stream } = await db.admin.publishChanges({ table: "news" });
    const { streams } = await (await bench.connection(engine, publisherOf(engine.credentials))).jetstreamManager();
    const subject = changeSubject("news", "a");
    const hasDamaged = proxy.damageNext(
      (message) => message.subject === subject,
      ({ body }) => flipBit(body, body.indexOf("right")),
    );
    await db.table("news").put("a", { text: "right" }, { deadlineMs: hangMs });
    const query = { seq: 1, next_by_subj: subject };
    const first = () => streams.getMessage(stream, query).catch(() => undefined);
    assert.ok(await until(async () => (await first())?.string().includes("right") === true, hangMs, 100));
    const { header, data } = (await first()) ?? assert.fail();
    assert.equal(header.get(checksumHeader), checksumOf(data));
    assert.ok(hasDamaged());
    await db.admin.unpublishChanges("news");
  });

  it("stores and returns no wrong document, and loses none, during a move and a crash", async () => {
    const key = { partition: "string" } as const;
    await db.admin.createTable({
      name: "rows",
      key,
      tenantKey: "prefix:/",
      fragments: 4,
      replicas: 2,
      deadlineMs: hangMs,
    });
    const tenant = await connect({ ...(await db.admin.addTenantCredential({ tenant: "acme" })), waitMs: hangMs });
    bench.last(() => tenant.close());
    const watched = await startWatching();
    const random = seededRandom(seed);
    const damage = randomDamage(random.fork("damage"), 0.02);
    const damaged: string[] = [];
    proxy.tamper = (message) => {
      if (damage(message)) damaged.push(`${message.isToServer ? "to" : "from"} ${message.subject}`);
    };
    for (const client of [db, db, db, tenant, tenant, tenant])
      rows.repeat(async () => {
        const table = client.table("rows");
        const written = await rows.write(random.below(20) === 0 ? 80_000 : 500, (key, doc) => table.put(key, doc));
        rows.check("get", written, (await table.get(written))?.doc);
      });

    await reach("writes", () => rows.acknowledged.length > 200);
    await moveFragment();
    assert.deepEqual(
      notices.filter((notice) => /crash|exit|died|restart/.test(notice)),
      [],
    );
    assert.ok(cluster.kill("a-n1"));
    const wanted = rows.acknowledged.length + 200;
    await reach("writes after the crash", () => rows.acknowledged.length > wanted);
    for (const [name, path] of Object.entries(paths))
      await reach(`damaged ${name}`, () => damaged.filter((one) => path.test(one)).length >= 5);
    const due = [...rows.acknowledged];
    await reach("the feed", () => due.every((one) => watched.has(one)));
    await rows.stop();
    await rows.assertStored(db, "rows");
    if (process.env.FORESHARD_PRINT !== undefined)
      console.log(
        `${damaged.length} messages damaged, ${rows.acknowledged.length} rows intact`,
        await db.cluster.incidents(),
        notices,
      );
  });

  async function reach(what: string, isReached: () => boolean | Promise<boolean>): Promise<void> {
    assert.ok(await until(() => rows.wrong.length > 0 || isReached(), 2 * hangMs, 200), `waiting for ${what}`);
    assert.deepEqual(rows.wrong, []);
  }

  async function startWatching(): Promise<ReadonlySet<unknown>> {
    const keys = new Set<unknown>();
    let from: { cursor?: string } = {};
    async function poll(): Promise<void> {
      const { value } = await db
        .table("rows")
        .watch({ ...from, waitMs: 200 })
        .batches()
        .next();
      for (const { key, doc } of value?.changes ?? []) {
        rows.check("change", key, doc);
        keys.add(key);
      }
      if (value !== undefined) from = { cursor: value.cursor };
    }
    await poll();
    rows.repeat(poll);
    return keys;
  }

  /** Any of these requests may fail, and so may the move. */
  async function moveFragment(): Promise<void> {
    let to: string | undefined;
    async function hasMoved(): Promise<boolean> {
      const { id, primary, replicas } = (await db.cluster.fragments("rows"))[0] ?? assert.fail();
      to ??=
        ["a-n1", "a-n2", "a-n3"].find((node) => !replicas.some((replica) => replica.node === node)) ?? assert.fail();
      if (primary !== to && (await db.cluster.moves()).length === 0)
        await db.admin.move({ table: "rows", fragment: id, to });
      return primary === to;
    }
    await reach("the move", () => hasMoved().catch(() => false));
  }
});

// A node's disk fills up while the disk of NATS has space. Mounting the small disk requires root.

import assert from "node:assert/strict";
import { mkdir, mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../cluster/client/index.js";
import { until } from "../../cluster/nats-server/until.js";
import { openStore } from "../../cluster/store/store.js";
import { startCluster } from "../../cluster/supervisor/cluster.js";
import { decodeOptions } from "../../cluster/supervisor/options.js";
import type { RunningCluster } from "../../cluster/supervisor/running.js";
import { SmallDisk } from "../../tools/lab/live/small-disk.js";
import { faultOf, unwrap } from "../cluster/nats-server/support.js";
import { hangMs } from "../hang.js";

const succeeds = (call: Promise<unknown>): Promise<boolean> =>
  call.then(
    () => true,
    () => false,
  );

describe("a node's full disk", () => {
  let dataDir: string;
  let disk: SmallDisk;
  const cleanups: (() => Promise<unknown>)[] = [];

  beforeEach(async function () {
    dataDir = await mkdtemp(join(tmpdir(), "foreshard-node-disk-"));
    cleanups.push(() => rm(dataDir, { recursive: true, force: true }));
    await mkdir(join(dataDir, "nodes"));
    const mounted = await SmallDisk.mount(join(dataDir, "nodes"), 128);
    if (typeof mounted === "string") {
      process.stdout.write(`\n  skipped: ${mounted}\n`);
      return this.skip();
    }
    disk = mounted;
    cleanups.push(() => disk.unmount());
  });
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });

  async function start(options: object): Promise<RunningCluster> {
    const all = {
      dataDir,
      port: 0,
      nodes: 1,
      control: 1,
      logGroups: 1,
      forecasters: 0,
      page: "127.0.0.1:0",
      ...options,
    };
    const cluster = unwrap(await startCluster(unwrap(decodeOptions(all))));
    cleanups.push(() => cluster.stop());
    return cluster;
  }

  it("the store keeps commits readable and writes them when space returns", async () => {
    const first = unwrap(await openStore(disk.folder, () => "id"));
    const writes = Array.from({ length: 70 }, (_, n) => ({
      key: Uint8Array.of(16, n),
      value: new Uint8Array(2 ** 20).fill(n),
    }));
    try {
      await disk.fill();
      for (const write of writes) first.commit([write], []);
      const durable = new Promise((resolve) => first.commit([], [], resolve));
      assert.ok(await until(async () => first.store.space?.() === "exhausted", hangMs));
      assert.deepEqual([first.needsBackpressure(), first.store.get(Uint8Array.of(16, 3))?.[0]], [false, 3]);
      await disk.free();
      assert.equal(await durable, undefined);
    } finally {
      await first.close(false);
    }
    const second = unwrap(await openStore(disk.folder, () => "id"));
    cleanups.push(() => second.close(false));
    for (const { key, value } of writes) assert.equal(second.store.get(key)?.at(-1), value[0]);
  });

  it("a store that cannot be opened or created says that the disk is full", async () => {
    const open = (name: string) => openStore(join(disk.folder, name), () => "id");
    await unwrap(await open("old")).close(true);
    await disk.fill();
    for (const name of ["old", "new"]) assert.deepEqual(faultOf(await open(name)).detail, { diskFull: true });
  });

  it("reads continue, writes are rejected, and both work after a crash once there is space", async function () {
    this.timeout(3 * hangMs);
    const cluster = await start({});
    const db = await connect(cluster.natsUrl);
    cleanups.push(() => db.close());
    await db.admin.createTable({ name: "rows", fragments: 1 });
    const rows = db.table("rows");
    const doc = { text: "x".repeat(200_000) };
    for (let n = 0; n < 10; n++) await rows.put(`r${n}`, doc);
    for (const crashes of [false, true]) {
      await disk.fill();
      assert.ok(await until(async () => !(await succeeds(rows.put("probe", doc))), hangMs));
      await assert.rejects(rows.put("rejected", doc), { code: "LOG_FULL", message: /disk of node n1 is full/ });
      assert.deepEqual((await rows.get("r9"))?.doc, doc);
      if (crashes) cluster.kill("n1");
      await disk.free();
      assert.ok(await until(() => succeeds(rows.put("after", doc)), hangMs));
    }
    for (let n = 0; n < 10; n++) assert.deepEqual((await rows.get(`r${n}`))?.doc, doc);
    assert.equal(await rows.get("rejected"), null);
    assert.match(await readFile(join(dataDir, "nodes/n1/host.log"), "utf8"), /"diskFull".*"diskRecovered"/s);
  });

  it("/healthz fails once a host is no longer restarted", async () => {
    const cluster = await start({ restart: "never" });
    const status = async (): Promise<number> => (await fetch(new URL("/healthz", cluster.pageUrl))).status;
    assert.equal(await status(), 200);
    cluster.kill("n1");
    assert.ok(await until(async () => (await status()) === 503, hangMs));
  });
});

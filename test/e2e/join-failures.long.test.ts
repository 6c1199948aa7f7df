// A joining node's disk fills up, or its process is killed, in the middle of a copy. Mounting the disk requires root.

import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../cluster/client/index.js";
import { until } from "../../cluster/nats-server/until.js";
import { startCluster } from "../../cluster/supervisor/cluster.js";
import { decodeOptions } from "../../cluster/supervisor/options.js";
import { forEachOf } from "../../tools/lab/live/loops.js";
import { SmallDisk } from "../../tools/lab/live/small-disk.js";
import { unwrap } from "../cluster/nats-server/support.js";
import { hangMs } from "../hang.js";

const rows = 320;
const diskMiB = 640;
const doc = { text: "x".repeat(50_000) };

describe("a join that fails", () => {
  const cleanups: (() => Promise<unknown>)[] = [];
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });

  it("reports a full disk and a killed node, loses nothing, and completes afterwards", async function () {
    this.timeout(4 * hangMs);
    const dataDir = await mkdtemp(join(tmpdir(), "foreshard-join-"));
    cleanups.push(() => rm(dataDir, { recursive: true, force: true }));
    await mkdir(join(dataDir, "nodes", "n4"), { recursive: true });
    const disk = await SmallDisk.mount(join(dataDir, "nodes", "n4"), diskMiB);
    if (typeof disk === "string") {
      process.stdout.write(`\n  skipped: ${disk}\n`);
      return this.skip();
    }
    cleanups.push(() => disk.unmount());
    const options = { dataDir, port: 0, nodes: 4, control: 1, forecasters: 0, page: "off", isolation: "processes" };
    const cluster = unwrap(await startCluster(unwrap(decodeOptions({ ...options, copyFloor: 1, copyCeiling: 1 }))));
    cleanups.push(() => cluster.stop());
    const db = await connect(cluster.natsUrl);
    cleanups.push(() => db.close());
    await db.admin.drain("n4");
    await db.admin.createTable({ name: "t", key: "number", fragments: 4 });
    const table = db.table("t");
    let written = 0;
    const write = (key: number, value: Record<string, unknown>) => table.put(key, value, { deadlineMs: hangMs });
    await forEachOf(rows, 8, (n) => write(n, doc));
    /** Keeps writing until the condition holds. */
    const waitFor = async (what: string, condition: () => Promise<boolean>): Promise<void> => {
      const holds = async (): Promise<boolean> => {
        await write(rows + written, { n: written++ });
        return condition();
      };
      assert.ok(await until(holds, 2 * hangMs), what);
    };
    const isCopying = async () =>
      (await db.cluster.moves()).some(({ to, phase }) => to === "n4" && phase === "copying");
    const hasIncident = (kind: string) => async () =>
      (await db.cluster.incidents()).some(({ node, what }) => node === "n4" && what === kind);

    await db.admin.undrain("n4");
    await waitFor("a copy", isCopying);
    // Filling the whole disk can take longer than the copy.
    await disk.resize(32);
    await disk.fill();
    await waitFor("the report of the full disk", hasIncident("copyAbandoned"));
    await disk.resize(diskMiB);
    await disk.free();
    await waitFor("another copy", isCopying);
    cluster.kill("n4");
    await waitFor("the report of the lost node", hasIncident("nodeLost"));
    await waitFor("the node's share", async () => {
      const node = (await db.cluster.nodes()).nodes.find(({ id }) => id === "n4");
      return node?.replicas === 3 && (await db.cluster.moves()).length === 0;
    });

    for (let n = 0; n < rows; n++) assert.deepEqual((await table.get(n))?.doc, doc);
    for (let n = 0; n < written; n++) assert.deepEqual((await table.get(rows + n))?.doc, { n });
    await db.cluster.verify("t", undefined, true);
    await waitFor("a comparison of all replicas", async () =>
      (await db.cluster.verify("t", undefined, false)).every(({ verified }) => verified?.agree.length === 3),
    );
  });
});

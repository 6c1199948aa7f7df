// Grows a cluster whose streams hold many small messages, which nats-server 2.15 restores one at a time.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { startCluster } from "../../../cluster/index.js";
import { serverFolder } from "../../../cluster/nats-server/disks.js";
import { fetchSettings } from "../../../cluster/nats-server/monitor.js";
import { Bench } from "../../cluster/nats-server/support.js";
import { eventually } from "./support.js";

const changes = Number(process.env.FORESHARD_GROWTH_CHANGES ?? 20_000);

interface Jsz {
  readonly account_details?: readonly {
    readonly stream_detail?: readonly { readonly name: string; readonly state: { readonly messages: number } }[];
  }[];
}

async function monitorPortIn(folder: string): Promise<number> {
  return Number(JSON.parse(await readFile(join(folder, "nats-server.conf"), "utf8")).http.split(":")[1]);
}

/** The number of messages in this server's own copy of the stream. */
async function messagesAt(monitorPort: number, stream: string): Promise<number | undefined> {
  const reply = await fetch(`http://127.0.0.1:${monitorPort}/jsz?accounts=true&streams=true`);
  const streams = ((await reply.json()) as Jsz).account_details?.flatMap((account) => account.stream_detail ?? []);
  return streams?.find(({ name }) => name === stream)?.state.messages;
}

describe(`growth with ${changes} published changes`, function () {
  this.timeout(600_000);
  const bench = new Bench();
  after(() => bench.close());

  it("is done once all three servers hold every change, and sync every message", async () => {
    const dataDir = await bench.folder();
    const cluster = await startCluster({ dataDir });
    try {
      const db = await cluster.connect({ deadlineMs: 60_000 });
      await db.admin.createTable({ name: "orders", fragments: 1, replicas: 1 });
      const { stream } = await db.admin.publishChanges({ table: "orders" });
      let next = 0;
      async function write(): Promise<void> {
        while (next < changes) await db.table("orders").put(`order${next++}`, { status: "paid" });
      }
      await Promise.all(Array.from({ length: 200 }, write));
      const first = await monitorPortIn(serverFolder(dataDir, 0));
      await eventually(
        () => "the changes are not published",
        async () => (await messagesAt(first, stream)) === changes,
      );

      await db.admin.grow({ natsServers: 3 });
      let state = await db.cluster.growthState();
      await eventually(
        () => JSON.stringify(state),
        async () => {
          state = await db.cluster.growthState().catch(() => state);
          return state.phase === "done" || state.phase === "failed";
        },
      );
      assert.deepEqual([state.phase, state.detail], ["done", ""]);

      const { layout } = JSON.parse(await readFile(join(dataDir, "foreshard.json"), "utf8"));
      const servers = [0, 1, 2].map(async (index) => {
        const port = await monitorPortIn(join(serverFolder(dataDir, index), layout.id));
        return [await messagesAt(port, stream), (await fetchSettings(port))?.jetstream?.syncAlways];
      });
      assert.deepEqual(await Promise.all(servers), Array(3).fill([changes, true]));
      assert.deepEqual((await db.table("orders").get("order0"))?.doc, { status: "paid" });
    } finally {
      await cluster.stop();
    }
  });
});

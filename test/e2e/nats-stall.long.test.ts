// Freezes the NATS server under large writes. `npm run check -- stalls` runs stalls of 5 to 60 seconds.

import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { NatsConnection } from "nats";
import { faultIn } from "../../actors/router/faults.js";
import { FaultError } from "../../cluster/client/index.js";
import { loadCredentials } from "../../cluster/nats-server/credentials.js";
import { until } from "../../cluster/nats-server/until.js";
import { connectNats } from "../../cluster/runtime/nats-client.js";
import { pack, unpack } from "../../src/base/kernel/msgpack.js";
import { unwrap } from "../cluster/nats-server/support.js";
import { hangMs } from "../hang.js";
import { CheckedRows } from "./checked-rows.js";
import { GuardedCluster } from "./guarded-cluster.js";

/** The default is long enough for the connections to give up, and for their next attempts to time out. */
const stallsS = (process.env.FORESHARD_STALLS ?? "13").split(",").map(Number);
const rowBytes = 100_000;

describe("a stall of the NATS server", function () {
  this.timeout(300_000);
  const bench = new GuardedCluster();
  const rows = new CheckedRows();
  let system: NatsConnection;
  let plain: NatsConnection;

  before(async () => {
    await bench.begin({ nodes: 3, forecasters: 0 });
    await bench.client.admin.createTable({ name: "rows", fragments: 4 });
    const { sys, client } = unwrap(await loadCredentials(bench.cluster.dataDir));
    const common = { servers: new URL(bench.cluster.natsUrl).host, maxReconnectAttempts: -1 };
    system = await connectNats({ ...common, ...sys, name: "system" });
    plain = await connectNats({ ...common, ...client, name: "plain" });
    await bench.nats.close();
  });
  after(async () => {
    await rows.stop();
    await Promise.all([system?.close(), plain?.close()]);
    await bench.close();
  });

  /** An abandoned attempt never logs in, so it has no name. */
  async function connectionNames(): Promise<string[]> {
    const reply = await system.request("$SYS.REQ.SERVER.PING.CONNZ", "{}", { timeout: hangMs });
    const { connections } = reply.json<{ data: { connections: { name?: string }[] } }>().data;
    return connections.map(({ name = "" }) => name).sort();
  }
  async function putPlain(key: string, doc: object): Promise<void> {
    const { data } = await plain.request("foreshard.query.rows.put", pack({ key, doc }), { timeout: 6000 });
    const why = faultIn(unwrap(unpack(data)));
    if (why !== undefined) throw new FaultError(why);
  }

  for (const seconds of stallsS)
    it(`of ${seconds} s leaves one connection for each host and client, and every row intact`, async () => {
      const written = { library: 0, plain: 0 };
      async function awaitWrites(count: number): Promise<void> {
        Object.assign(written, { library: 0, plain: 0 });
        const isDone = await until(() => Math.min(written.library, written.plain) >= count, 2 * hangMs);
        assert.ok(isDone, JSON.stringify({ written, wrong: rows.wrong }));
      }
      const table = bench.client.table("rows");
      for (let caller = 0; caller < 4; caller++) {
        rows.repeat(() => rows.write(rowBytes, (key, doc) => table.put(key, doc)).then(() => written.library++));
        rows.repeat(() => rows.write(rowBytes, putPlain).then(() => written.plain++));
      }
      await awaitWrites(10);
      const names = await connectionNames();
      assert.ok(names.includes("n3") && new Set(names).size === names.length, String(names));

      const { pid } = bench.cluster.natsServers()[0] ?? assert.fail();
      process.kill(pid, "SIGSTOP");
      await pause(seconds * 1000);
      process.kill(pid, "SIGCONT");

      await awaitWrites(100);
      await rows.stop();
      await rows.assertStored(bench.client, "rows");
      await until(async () => isDeepStrictEqual(await connectionNames(), names), hangMs, 500);
      assert.deepEqual(await connectionNames(), names);
      if (process.env.FORESHARD_PRINT !== undefined)
        console.log(
          `${seconds} s: ${names.length} connections before and after, ${rows.acknowledged.length} rows intact`,
        );
    });
});

// Tests that start options reach the hosts of a real cluster, and that `health` reports their effect.

import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { type Client, connect, type HealthReport } from "../../cluster/client/index.js";
import { until } from "../../cluster/nats-server/until.js";
import { startCluster } from "../../cluster/supervisor/cluster.js";
import { decodeOptions } from "../../cluster/supervisor/options.js";
import { Bench, faultOf, unwrap } from "../cluster/nats-server/support.js";
import { fixturePath, run } from "../compat/releases/releases.js";
import { hangMs } from "../hang.js";

describe("the settings of a running cluster", function () {
  this.timeout(3 * hangMs);
  const bench = new Bench();
  const small = { nodes: 1, control: 1, forecasters: 0, logGroups: 1, port: 0, page: "off", sampleInterval: "500ms" };
  let dataDir: string;
  beforeEach(async () => {
    dataDir = join(await bench.folder(), "data");
  });
  after(() => bench.close());

  const start = (given: object) => startCluster(unwrap(decodeOptions({ ...small, dataDir, ...given })));
  async function running(given: object, use: (client: Client) => Promise<void>): Promise<void> {
    const cluster = unwrap(await start(given));
    try {
      const client = await connect({ servers: cluster.natsUrl });
      await use(client).finally(() => client.close());
    } finally {
      await cluster.stop();
    }
  }
  async function shows({ cluster }: Client, holds: (report: HealthReport) => boolean): Promise<void> {
    await until(async () => holds(await cluster.health()), hangMs);
    const report = await cluster.health();
    assert.ok(holds(report), JSON.stringify(report));
  }

  it("applies the lease, trims the log by age, and has an objective of 100 ms", () =>
    running({ lease: "5s", logRetention: "2s", durability: "interval" }, async (client) => {
      await client.admin.createTable({ name: "t", fragments: 1 });
      for (let n = 0; n < 1200; n++) await client.table("t").put("a", { n });
      await shows(client, ({ leaseMs, nodes }) => leaseMs === 5000 && nodes[0]?.objectiveMs === 100);
      await shows(client, ({ log }) => (log?.coveredMs ?? 0) >= 2000 && (log?.limitBytes ?? 0) > 2 ** 25);
    }));

  it("keeps the objective of a cluster that began at an older version", async () => {
    await run("tar", ["-xzf", fixturePath("0.1", "stored.tar.gz"), "--no-same-owner"], { cwd: dirname(dataDir) });
    await running({ lease: "2s", nodes: 2, logGroups: undefined }, (client) =>
      shows(client, ({ leaseMs, nodes }) => leaseMs === 2000 && nodes[0]?.objectiveMs === 1000),
    );
  });

  it("refuses a memory limit that is too small", async () => {
    process.env.FORESHARD_MEMORY_MIB = "100";
    const started = await start({}).finally(() => delete process.env.FORESHARD_MEMORY_MIB);
    assert.match(faultOf(started).message, /100 MiB.*too small.*at least/);
  });
});

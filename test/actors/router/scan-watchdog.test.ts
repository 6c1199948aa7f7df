import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "../../../cluster/client/client.js";
import { Sessions } from "../../sim/combined/sessions.js";
import { VirtualTime } from "../../sim/combined/virtual-time.js";
import { hash } from "./scripted-world.js";
import { SimulatedCluster } from "./simulated-cluster.js";

describe("a scan on a node that fails", () => {
  for (const via of ["library", "router"])
    it(`is sent again after the failover, through the ${via}`, async () => {
      const cluster = new SimulatedCluster();
      const { world } = cluster;
      cluster.create("t");
      cluster.ok("t", "put", { key: "a", doc: {} });
      const [fragment] = cluster.ok("_cluster", "fragments", { table: "t" }).fragments as { primary: string }[];
      const primary = world.seatsOf("node").find(({ name }) => name === fragment?.primary) ?? assert.fail();
      const time = new VirtualTime(world.clock, world.random.fork("test"));
      const sessions = new Sessions(world, time, hash);
      const scan = async (): Promise<void> => {
        const db = via === "library" ? sessions.library().client : createClient(sessions.plain(), async () => {});
        cluster.scansToLose = 1;
        const page = db.table("t").page({ deadlineMs: 60_000 });
        await sleep(100);
        assert.equal(cluster.lost, 1);
        world.crash(primary, "by the test");
        assert.equal((await page).rows.length, 1);
      };
      await time.run(scan, 5000, () => false).finally(() => world.close());
    });
});

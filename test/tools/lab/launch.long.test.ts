import { deepStrictEqual, ok } from "node:assert/strict";
import { until } from "../../../cluster/nats-server/until.js";
import { startLaunchCluster, tableKey } from "../../../tools/lab/launch/cluster.js";
import { type Conditions, launchOf, tableName } from "../../../tools/lab/launch/conditions.js";
import { hotFragments, hotNodes, Placement } from "../../../tools/lab/launch/placement.js";
import { createCleanup } from "../../../tools/lab/live/cleanup.js";
import { keyOf } from "../../../tools/lab/load/dataset.js";
import { hangMs } from "../../hang.js";

describe("the placement that the check of a launch observes", () => {
  for (const layout of ["range", "hash"] as const)
    it(`has the hot tenant's fragments, and each handover once, in a ${layout} table`, async () => {
      const cleanup = createCleanup();
      try {
        const launch = launchOf({ notice: 1, seconds: 1 }, 3);
        const conditions: Conditions = { ...launch, layout, hotRows: 100, policy: { mode: "static" } };
        const { client } = await startLaunchCluster(cleanup, conditions);
        const split = async (tenant: string, row: number): Promise<number> => {
          const key = tableKey(conditions, `${tenant}/${keyOf(row)}`);
          const range = layout === "range" ? { from: key } : { partition: tenant, from: row };
          const plan = await client.table(tableName).explain({ ...range, limit: 1 });
          const fragment = plan.fragments[0]?.fragment ?? -1;
          return (await client.admin.split({ table: tableName, fragment, at: key })).child;
        };
        await split("t06", 50);
        await split("t05", 30);
        const fragment = await split("t05", 60);
        const placement = new Placement(client);
        await placement.poll();
        const primaryOf = (): string | undefined => placement.fragments.find(({ id }) => id === fragment)?.primary;
        const [earlier, to] = [placement.transfers.length, primaryOf() === "n1" ? "n2" : "n1"];
        await client.admin.move({ table: tableName, fragment, to });
        ok(await until(() => placement.poll().then(() => primaryOf() === to), hangMs));
        const own = placement.transfers.slice(earlier).filter((one) => one.fragment === fragment);
        deepStrictEqual([hotFragments(placement.fragments), hotNodes(placement.fragments), own.length], [3, 2, 1]);
      } finally {
        await cleanup.all();
      }
    });
});

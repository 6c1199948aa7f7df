// A restore keeps a table's setting `partitionSplits`, whether it is on or off.

import assert from "node:assert/strict";
import { simulate } from "./simulated.js";
import { backUp, restore, rowsOf } from "./support.js";

describe("a backup of a hash table", function () {
  this.timeout(60_000);

  it("restores the setting for partition splits, the rows of a split partition, and its unique index", () =>
    simulate(async ({ db, root }) => {
      const layout = { key: { partition: "string", sort: "number" }, fragments: 1 } as const;
      await db.admin.createTable({ name: "on", ...layout, partitionSplits: true });
      await db.admin.createTable({ name: "off", ...layout, partitionSplits: false, tenantKey: "partition" });
      await db.admin.createIndex({ table: "on", name: "mail", fields: "mail", unique: "partition" });
      for (const n of [1, 2, 3]) await db.table("on").put(["acme", n], { mail: n });
      const [{ id: fragment } = assert.fail()] = await db.cluster.fragments("on");
      await db.admin.split({ table: "on", fragment, at: ["acme", 2] });

      await restore(db, await backUp(db, root), { on: "on2", off: "off2" });
      const settings = (await db.cluster.tables()).map(({ name, partitionSplits }) => [name, partitionSplits]);
      assert.deepEqual(Object.fromEntries(settings), { on: true, on2: true, off: undefined, off2: undefined });
      assert.deepEqual(await rowsOf(db, "on2"), await rowsOf(db, "on"));
      await assert.rejects(db.table("on2").put(["acme", 4], { mail: 1 }), { code: "EXISTS" });
      await db.table("on2").put(["other", 4], { mail: 1 });
    }));
});

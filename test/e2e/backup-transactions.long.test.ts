// Full and incremental backups taken during transfers between two tables must preserve the total balance.

import assert from "node:assert/strict";
import { join } from "node:path";
import { contentsOf, historyOf } from "../../cluster/backup/contents.js";
import { readChain } from "../../cluster/backup/manifest.js";
import { takeBackup } from "../../cluster/backup/take.js";
import { GuardedCluster } from "./guarded-cluster.js";

const tables = ["accounts", "funds"] as const;
const accounts = 20;
const backups = 4;

describe("backups during transactions", () => {
  const siege = new GuardedCluster();
  after(() => siege.close());

  it("never contain a partial transaction", async function () {
    this.timeout(180_000);
    await siege.begin({ nodes: 2, forecasters: 0 });
    const { client } = siege;
    for (const name of tables) {
      await client.admin.createTable({ name, fragments: 4 });
      await Promise.all(Array.from({ length: accounts }, (_, at) => client.table(name).put(`a${at}`, { balance: 0 })));
    }
    let going = true;
    let done = 0;
    const transfer = async (from: number): Promise<void> => {
      for (let to = from; going; to++) {
        const [one, other] = tables;
        await client.transact(
          [
            { table: one, op: "change", key: `a${from}`, change: { balance: { add: -1 } } },
            { table: other, op: "change", key: `a${to % accounts}`, change: { balance: { add: 1 } } },
          ],
          { deadlineMs: 60_000 },
        );
        done++;
      }
    };
    const loops = Array.from({ length: 12 }, (_, at) => transfer(at));
    const folder = await siege.folder();
    const sums: number[] = [];
    const moved: number[] = [];
    for (let at = 0; at < backups; at++) {
      const before = done;
      const since = at === 0 ? undefined : join(folder, String(at - 1));
      await takeBackup(client, {
        ...{ folder: join(folder, String(at)), tables: undefined, since, rateBytes: 1e9 },
        onProgress: () => undefined,
        onWarning: (text) => assert.fail(text),
      });
      moved.push(done - before);
      const chain = await readChain(join(folder, String(at)));
      let sum = 0;
      for (const name of tables)
        for await (const rows of contentsOf(historyOf(chain, name)))
          for (const { doc } of rows) sum += (doc as { readonly balance: number }).balance;
      sums.push(sum);
    }
    going = false;
    await Promise.all(loops);
    assert.ok(
      moved.every((count) => count > 0),
      `transfers went on during each backup: ${moved.join(", ")}`,
    );
    assert.deepEqual(sums, Array(backups).fill(0));
  });
});

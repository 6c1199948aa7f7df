// Moves a fragment's log to another stream of a real cluster, between a full and an incremental backup.

import assert from "node:assert/strict";
import { join } from "node:path";
import { contentsOf, historyOf } from "../../cluster/backup/contents.js";
import { readChain } from "../../cluster/backup/manifest.js";
import { takeBackup } from "../../cluster/backup/take.js";
import { until } from "../../cluster/nats-server/until.js";
import { isLogStream, streams, subjects } from "../../src/base/names/subjects.js";
import { hangMs } from "../hang.js";
import { GuardedCluster } from "./guarded-cluster.js";

const deadlineMs = 30_000;

describe("a log that moves to another stream, live", () => {
  const guarded = new GuardedCluster();
  after(() => guarded.close());

  it("fails no write, and an incremental backup has the writes from both streams", async () => {
    const folder = await guarded.folder();
    await guarded.begin({ nodes: 3, forecasters: 0, logGroups: 3 });
    const { client } = guarded;
    await client.admin.setPolicy({ mode: "static" });
    // With the cluster's own table, each node has four primaries. They tie it to a stream, and the next one may be
    // anywhere without unbalancing the cluster.
    await client.admin.createTable({ name: "others", key: "string", fragments: 8 });
    await client.admin.createTable({ name: "t", key: "number", fragments: 1 });
    const backUp = (name: string, since?: string) =>
      takeBackup(client, { folder: join(folder, name), tables: ["t"], since, rateBytes: 1e9, onProgress: () => {} });
    await backUp("full");
    const [fragment] = await client.cluster.fragments("t");
    const to = fragment?.replicas.find(({ node }) => node !== fragment.primary)?.node;
    assert.ok(fragment !== undefined && to !== undefined);
    await client.admin.move({ table: "t", fragment: fragment.id, to, makePrimary: true, deadlineMs });

    let written = 0;
    const write = () => client.table("t").put(written++, { n: written }, { deadlineMs });
    const manager = await (await guarded.insider()).jetstreamManager();
    const hasRecords = (group: number): Promise<boolean> =>
      manager.streams.getMessage(streams.log(group), { last_by_subj: subjects.log(group, fragment.id, 1) }).then(
        () => true,
        () => false,
      );
    const hasMoved = async (): Promise<boolean> => {
      await write();
      return (await Promise.all([0, 1, 2].map(hasRecords))).includes(true);
    };
    assert.ok(await until(hasMoved, hangMs));
    await write();

    await backUp("later", join(folder, "full"));
    const chain = await readChain(join(folder, "later"));
    assert.equal(chain.length, 2);
    const keys: unknown[] = [];
    for await (const block of contentsOf(historyOf(chain, "t"))) keys.push(...block.map(({ key }) => key));
    assert.deepEqual(new Set(keys), new Set(Array.from({ length: written }, (_, n) => n)));
    assert.deepEqual(await client.cluster.incidents(), []);
  });
});

describe("log streams of added nodes, live", () => {
  const guarded = new GuardedCluster();
  after(() => guarded.close());

  it("are created by the leader, and hold the logs of new tables", async () => {
    await guarded.begin({ nodes: "3..4", logGroups: 16, sampleInterval: "1s" });
    const manager = await (await guarded.insider()).jetstreamManager();
    const logs = async (): Promise<string[]> => (await manager.streams.names().next()).filter(isLogStream).sort();
    assert.deepEqual(await logs(), [0, 1, 2].map(streams.log));
    await guarded.client.admin.setPolicy({ scaling: { minNodes: 4, maxNodes: 4 } });
    let tables = 0;
    const isUsed = async (): Promise<boolean> => {
      if (!(await logs()).includes(streams.log(3))) return false;
      await guarded.client.admin.createTable({ name: `t${tables++}`, fragments: 8, deadlineMs });
      return (await manager.streams.info(streams.log(3))).state.messages > 0;
    };
    assert.ok(await until(isUsed, hangMs, 1000));
    assert.deepEqual(await logs(), [0, 1, 2, 3].map(streams.log));
    assert.deepEqual(await guarded.client.cluster.incidents(), []);
  });
});

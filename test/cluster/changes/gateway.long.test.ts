// What readers of published changes can and cannot do with the JetStream API.

import assert from "node:assert/strict";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { type Client, type EmbeddedCluster, startCluster } from "../../../cluster/index.js";
import { hangMs } from "../../hang.js";

const stream = "CHANGES_orders";
const pull = { ack_policy: "explicit" } as const;
const api = "$JS.changes.API.CONSUMER";

describe("readers of published changes", function () {
  this.timeout(3 * hangMs);
  let cluster: EmbeddedCluster;
  let db: Client;
  const connections = new Map<string, NatsConnection>();
  const managerOf = (user: string) =>
    jetstreamManager(connections.get(user) ?? assert.fail(user), { domain: "changes", timeout: hangMs });

  before(async () => {
    cluster = await startCluster({ nodes: 1 });
    db = await cluster.connect();
    for (const table of ["orders", "salaries"]) {
      await db.admin.createTable({ name: table, fragments: 1 });
      await db.admin.publishChanges({ table, past: true });
    }
    const { host: servers, username, password } = new URL(cluster.url);
    connections.set("client", await connect({ servers, user: username, pass: decodeURIComponent(password) }));
    for (const user of ["ann", "bob", "admin"]) {
      const { pass } = await db.admin.addUser(
        user === "admin" ? { user, role: "operator" } : { user, role: "follower", tables: ["orders"] },
      );
      connections.set(user, await connect({ servers, user, pass }));
    }
  });
  after(async () => {
    for (const connection of connections.values()) await connection.close();
    await cluster?.stop();
  });

  it("cannot create the pinned consumer that crashes nats-server 2.14.0, in any role or form", async () => {
    const pinned = { priority_groups: ["g"], priority_policy: "pinned_client" };
    const shouted = { PRIORITY_GROUPS: ["g"], Priority_Policy: "pinned_client" };
    const forms = [
      `CREATE.${stream}`,
      `CREATE.${stream}.p`,
      `CREATE.${stream}.p.foreshard.changes.orders.a`,
      `DURABLE.CREATE.${stream}.p`,
    ];
    for (const nats of connections.values()) {
      for (const form of forms)
        for (const settings of [pinned, shouted]) {
          const body = { stream_name: stream, config: { durable_name: "p", ...pull, ...settings } };
          assert.match(
            (await nats.request(`${api}.${form}`, JSON.stringify(body), { timeout: hangMs })).string(),
            /without priority groups/,
          );
        }
      nats.publish(`${api}.MSG.NEXT.${stream}.p`, "1", { reply: "_INBOX.unused" });
      await nats.flush();
    }
    await assert.rejects((await managerOf("client")).consumers.info(stream, "p"), /not found/);
  });

  it("get an error for push consumers", async () => {
    const { consumers } = await managerOf("ann");
    await assert.rejects(consumers.add(stream, { ...pull, deliver_subject: "_INBOX.push" }), /only pull consumers/);
  });

  it("list the streams that they may read", async () => {
    const { streams } = await managerOf("ann");
    assert.deepEqual(await streams.names().next(), [stream]);
    assert.deepEqual(
      (await streams.list().next()).map(({ config }) => config.name),
      [stream],
    );
    assert.equal(await streams.find("foreshard.changes.orders.a"), stream);
    assert.equal((await (await managerOf("client")).streams.list().next()).length, 2);
  });

  it("create, read, update, pause and delete pull consumers", async () => {
    for (const user of connections.keys()) {
      const manager = await managerOf(user);
      await manager.consumers.add(stream, {
        durable_name: user,
        ...pull,
        filter_subject: "foreshard.changes.orders.>",
      });
      const { consumers } = manager.jetstream();
      assert.equal(await (await (await consumers.get(stream, user)).next())?.ackAck(), true);
      assert.deepEqual((await (await consumers.get(stream)).next())?.json(), { note: "begin" });
      assert.equal((await manager.consumers.update(stream, user, { max_deliver: 5 })).config.max_deliver, 5);
      assert.equal((await manager.consumers.pause(stream, user, new Date("2200-01-01"))).paused, true);
      assert.equal(await manager.consumers.delete(stream, user), true);
    }
  });

  it("cannot change or delete another user's consumer, unless they are operators", async () => {
    const config = { durable_name: "shared", ...pull };
    await (await managerOf("ann")).consumers.add(stream, config);
    const { consumers } = await managerOf("bob");
    await consumers.add(stream, config);
    await assert.rejects(consumers.add(stream, { ...config, inactive_threshold: 1 }), /already exists/);
    await assert.rejects(consumers.update(stream, "shared", { max_deliver: 1 }), /another user/);
    await assert.rejects(consumers.pause(stream, "shared", new Date("2200-01-01")), /another user/);
    await assert.rejects(consumers.delete(stream, "shared"), /another user/);
    assert.equal(await (await managerOf("admin")).consumers.delete(stream, "shared"), true);
  });
});

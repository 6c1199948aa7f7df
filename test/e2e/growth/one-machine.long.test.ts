// Adds nodes and NATS servers to a running cluster, and kills it at each stage.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { AckPolicy, connect as connectNats, type NatsConnection } from "nats";
import { cursorNow } from "../../../cluster/changes/setup.js";
import { type Client, connect } from "../../../cluster/client/index.js";
import { freePorts } from "../../../cluster/nats-server/ports.js";
import { Bench } from "../../cluster/nats-server/support.js";
import { eventually, Machine, Writer } from "./support.js";

describe("growth on one machine", function () {
  this.timeout(300_000);
  this.bail(true);
  const bench = new Bench();
  let machine: Machine;
  let options: string;
  let db: Client;
  let nats: NatsConnection;
  let writer: Writer;

  before(async () => {
    machine = new Machine(await bench.folder());
    options = `--nodes 1 --control 1 --forecasters 0 --page off --port ${await freePorts(1)} --ready-file ready.json`;
    machine.start(options);
    await machine.serves();
    const url = new URL((await machine.read("ready.json")).natsUrl);
    db = await connect({ servers: url.href });
    nats = await connectNats({ servers: url.host, user: url.username, pass: url.password, maxReconnectAttempts: -1 });
    await db.admin.createTable({ name: "orders", fragments: 4, replicas: 1 });
    writer = new Writer(db, "orders");
  });
  after(async () => {
    writer?.stop();
    await Promise.all([db?.close(), nats?.close(), machine?.kill()]);
    await bench.close();
  });

  async function crash(): Promise<void> {
    await machine.kill();
    machine.start(options);
  }
  const nodeIds = async () => (await db.cluster.nodes()).nodes.map(({ id }) => id).join(" ");

  it("rejects requests that cannot be met", async () => {
    const grow = (machines: string) => db.admin.grow({ machines });
    await assert.rejects(grow("a=10.0.0.1,b=10.0.0.2"), /choose 3, 5, 7 or 9/);
    await assert.rejects(grow("a=10.0.0.1,b=10.0.0.2,c=10.0.0.3"), { code: "FORBIDDEN" });
    await assert.rejects(db.admin.cancelGrowth(), /no growth is waiting/);
    await machine.refusesToStart(
      `--nats ${(await machine.read("ready.json")).natsUrl} --machine south --data-dir south`,
      /with --join/,
    );
    await machine.fails("grow --machines a=127.0.0.1,b=127.0.0.2,c=127.0.0.3", /cannot reach a at 127.0.0.1/);
    assert.equal((await db.cluster.growthState()).phase, "none");
  });

  it("adds a node, and finishes removing it after a crash", async () => {
    assert.match(await machine.succeeds("resize --nodes 3"), /added n2 n3/);
    await db.admin.createTable({ name: "pairs", fragments: 4, replicas: 2 });
    await assert.rejects(db.admin.resize({ nodes: 1 }), /pairs has 2 replicas.* 1 nodes/);
    assert.deepEqual(await db.admin.resize({ nodes: 2 }), { added: [], removed: ["n3"] });
    await crash();
    await machine.prints(/n3 is no longer needed/);
    assert.equal(await nodeIds(), "n1 n2");
    await writer.advances();
    await writer.assertStored(db);
  });

  it("returns to its server if a stream changes during the copy", async () => {
    const errorsOfCrashes = writer.errors.length;
    const { core } = await machine.read("data/credentials.json");
    const other = await connectNats({ servers: nats.getServer(), ...core });
    const timer = setInterval(() => other.publish("foreshard.load.other", "{}"), 5);
    await machine
      .fails("grow --nats-servers 3", /nothing was changed.* FORESHARD_LOAD changed/)
      .finally(() => clearInterval(timer));
    await other.close();
    await writer.advances();
    assert.deepEqual(writer.errors.slice(errorsOfCrashes), []);
  });

  it("grows to three NATS servers through crashes before, during and after the copy", async () => {
    const { stream } = await db.admin.publishChanges({ table: "orders" });
    const manager = await nats.jetstreamManager({ domain: "changes", timeout: 30_000 });
    await manager.consumers.add(stream, { durable_name: "mailer", ack_policy: AckPolicy.Explicit });
    const consumer = await nats.jetstream({ domain: "changes", timeout: 30_000 }).consumers.get(stream, "mailer");
    assert.ok(await (await consumer.next())?.ackAck());
    // Several chunks of a snapshot.
    for (let at = 0; at < 12; at++) await db.table("pairs").put(`large${at}`, { bytes: randomBytes(200_000) });
    const cursor = await cursorNow(db, "pairs");

    assert.match(await machine.succeeds("grow --nats-servers 3 --no-wait"), /pause.* \d+ s/);
    await crash();
    await eventually(
      () => machine.output,
      () => copyHasBegun(machine),
    );
    await crash();
    await eventually(
      () => machine.output,
      async () => "layout" in (await machine.read("data/foreshard.json")),
    );
    await crash();
    await machine.serves();
    assert.match(await machine.succeeds("grow --nats-servers 3"), /already has.*has grown/s);
    assert.equal(await nodeIds(), "n1 n2");
    await eventually(
      () => "the previous store remains",
      () => !existsSync(join(machine.folder, "data/nats/0/jetstream")),
    );

    process.kill((await machine.read("ready.json")).natsServers[0].pid, "SIGKILL");
    await writer.advances();
    await writer.assertStored(db);
    await db.table("pairs").put("later", {});
    for await (const change of db.table("pairs").watch({ cursor })) if (change.key === "later") break;
    assert.equal((await manager.consumers.info(stream, "mailer")).ack_floor.stream_seq, 1);
    const incidents = await db.cluster.incidents();
    assert.deepEqual(
      incidents.filter(({ what }) => what !== "nodeLost"),
      [],
    );
  });
});

async function copyHasBegun(machine: Machine): Promise<boolean> {
  const { nextLayout, layout } = await machine.read("data/foreshard.json");
  const store = `data/nats/0/${(nextLayout ?? layout).id}/jetstream/jetstream/CORE/streams/FORESHARD_LEASE`;
  return machine.output.includes("requests pause") && existsSync(join(machine.folder, store));
}

// Balancing of real NATS servers under writes. What is expected of moves depends on the version of the server in use.

import assert from "node:assert/strict";
import { connect as connectNats, type NatsConnection } from "nats";
import { type Client, connect, type NatsLoad } from "../../../cluster/client/index.js";
import { findBinary } from "../../../cluster/nats-server/binary.js";
import { movesStreamsSafely } from "../../../cluster/nats-server/server-version.js";
import { until } from "../../../cluster/nats-server/until.js";
import { republishOf } from "../../../cluster/runtime/stored-copies.js";
import type { RunningCluster } from "../../../cluster/supervisor/running.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import { forEachOf } from "../../../tools/lab/live/loops.js";
import { hangMs } from "../../hang.js";
import { startSmall } from "./external-server.js";
import { ServerGroup } from "./server-group.js";
import { Bench, unwrap } from "./support.js";

const logGroups = 6;
const logs = Array.from({ length: logGroups }, (_, group) => streams.log(group));
const options = { logGroups, nodes: 2, sampleInterval: "1s" };
const canMove = movesStreamsSafely(unwrap(await findBinary(undefined)).version);

/** Writes numbered rows until `finish`, which fails if a write failed or an acknowledged row is missing. */
async function startWriting(db: Client): Promise<{ finish(): Promise<void> }> {
  await db.admin.createTable({ name: "rows", fragments: 6 });
  const rows = db.table("rows");
  const failures: unknown[] = [];
  let [written, slowestMs, isWriting] = [0, 0, true];
  const writers = [0, 1, 2].map(async () => {
    while (isWriting && failures.length === 0) {
      const [n, startMs] = [written++, performance.now()];
      await rows.put(`r${n}`, { n }, { deadlineMs: hangMs }).catch((error: unknown) => failures.push(error));
      slowestMs = Math.max(slowestMs, performance.now() - startMs);
    }
  });
  return {
    async finish() {
      isWriting = false;
      await Promise.all(writers);
      assert.deepEqual(failures, []);
      assert.ok(written > 100);
      await forEachOf(written, 32, async (n) =>
        assert.deepEqual((await rows.get(`r${n}`, { deadlineMs: hangMs }))?.doc, { n }),
      );
      if (process.env.FORESHARD_PRINT !== undefined)
        process.stdout.write(`${written} writes, the slowest took ${Math.round(slowestMs)} ms\n`);
    },
  };
}

async function loadWhen(db: Client, holds: (load: NatsLoad) => boolean): Promise<NatsLoad> {
  let load: NatsLoad | undefined;
  const isReached = await until(
    async () => {
      load = await db.cluster.natsLoad().catch(() => undefined);
      return load !== undefined && holds(load);
    },
    1.5 * hangMs,
    100,
  );
  assert.ok(isReached && load !== undefined, JSON.stringify(load));
  return load;
}

async function api(nats: NatsConnection, call: string, body: object = {}) {
  const answer = await nats.request(`$JS.API.${call}`, JSON.stringify(body), { timeout: 2000 }).catch(() => undefined);
  return fieldsOf(answer?.json());
}

const placementOf = async (nats: NatsConnection, stream: string) =>
  fieldsOf((await api(nats, `STREAM.INFO.${stream}`)).cluster);

/** Makes s1 the leader of the given streams. */
async function gatherLeaders(nats: NatsConnection, names: readonly string[]): Promise<void> {
  for (const stream of names) {
    const isLedByFirst = async (): Promise<boolean> => {
      if ((await placementOf(nats, stream)).leader === "s1") return true;
      await api(nats, `STREAM.LEADER.STEPDOWN.${stream}`, { placement: { preferred: "s1" } });
      return false;
    };
    assert.ok(await until(isLedByFirst, hangMs, 200));
  }
}

describe("balancing of NATS servers", () => {
  const bench = new Bench();
  afterEach(() => bench.close());

  async function clientOf({ natsUrl }: RunningCluster): Promise<Client> {
    const db = await connect(natsUrl);
    bench.last(() => db.close());
    return db;
  }

  async function operatorOf(group: ServerGroup, user = "app"): Promise<NatsConnection> {
    const nats = await connectNats({ servers: group.addresses, user, pass: "secret", maxReconnectAttempts: -1 });
    bench.last(() => nats.close());
    return nats;
  }

  async function clusterOn(group: ServerGroup, dataDir: string): Promise<RunningCluster> {
    return unwrap(await startSmall(bench, { ...options, dataDir, nats: group.url, streamCopies: 3 }));
  }

  async function startOn(group: ServerGroup): Promise<Client> {
    const db = await clientOf(await clusterOn(group, await bench.folder()));
    await addLogs(group);
    return db;
  }

  /** Creates the log streams that a larger cluster would have, so that there are enough to balance. */
  async function addLogs(group: ServerGroup): Promise<void> {
    const manager = await (await operatorOf(group)).jetstreamManager();
    const { config } = await manager.streams.info(streams.log(0));
    for (const [at, name] of logs.entries()) {
      const subject = subjects.logs(at);
      await manager.streams.add({ ...config, name, subjects: [subject], republish: republishOf(subject) });
    }
  }

  it("returns stream leaders to a restarted managed server, and shows its load", async () => {
    // Three nodes keep three log streams busy. With two, the load could be balanced without the restarted server.
    const managed = { ...options, nodes: 3, natsServers: 3, port: 0, page: "127.0.0.1:0" };
    const cluster = unwrap(await startSmall(bench, managed));
    const db = await clientOf(cluster);
    const writing = await startWriting(db);
    const restarted = cluster.restartServer(1);
    await loadWhen(db, ({ servers }) => servers.some(({ leaders }) => leaders === 0));
    unwrap(await restarted);
    const { servers } = await loadWhen(
      db,
      (load) => load.balancing === "balanced" && load.servers.every(({ messagesPerS }) => messagesPerS > 0),
    );
    assert.equal(servers.length, 3);
    assert.ok(servers.every(({ leaders }) => leaders > 0));
    await writing.finish();
    const metrics = async (): Promise<string> => (await fetch(new URL("/metrics", cluster.pageUrl))).text();
    assert.ok(
      await until(async () => (await metrics()).match(/^foreshard_nats_server_up\{.*\} 1$/gm)?.length === 3, hangMs),
    );
  });

  it(canMove ? "moves streams to an added server" : "explains why an added server gets no streams", async () => {
    const group = await ServerGroup.start(bench);
    const db = await startOn(group);
    const writing = await startWriting(db);
    await group.add(4);
    if (canMove) {
      const { servers } = await loadWhen(db, (load) => load.balancing === "balanced" && load.servers.length === 4);
      // Only log streams move. The new server gets a copy of each, and each old server gives up a third of them.
      const names = await (await (await operatorOf(group)).jetstreamManager()).streams.names().next();
      const kept = names.length - logGroups / 3;
      assert.deepEqual(
        servers.map(({ copies }) => copies),
        [kept, kept, kept, logGroups],
      );
      assert.ok(
        servers.every(({ leaders }) => leaders > 0),
        JSON.stringify(servers),
      );
    } else {
      const { servers, balancing } = await loadWhen(db, ({ isBlocked }) => isBlocked);
      assert.match(balancing, /nats-server 2\.\d+\.\d+.* 2\.15/);
      assert.equal(servers.find(({ name }) => name === "s4")?.copies, 0);
    }
    await writing.finish();
    assert.deepEqual(await db.cluster.incidents(), []);
  });

  /** Resolves when the balancer requests its first move, before JetStream can have completed it. */
  async function firstMove(nats: NatsConnection): Promise<{ stream: string; source: string }> {
    for await (const request of nats.subscribe("$JS.API.STREAM.PEER.EVACUATE.*", { max: 1, timeout: hangMs }))
      return { stream: request.subject.split(".").at(-1) ?? "", source: request.json<{ peer: string }>().peer };
    return assert.fail("no stream moved");
  }

  for (const victim of canMove ? ["destination", "source"] : [])
    it(`reports the loss of a move's ${victim}, and loses nothing`, async () => {
      const group = await ServerGroup.start(bench);
      const db = await startOn(group);
      const nats = await operatorOf(group);
      const writing = await startWriting(db);
      const [{ stream, source }] = await Promise.all([firstMove(nats), group.add(4)]);
      const lost = victim === "source" ? source : "s4";
      // The source may be relaying or handling the request. If it died with it, there would be no move to interrupt.
      const isAccepted = async (): Promise<boolean> => JSON.stringify(await placementOf(nats, stream)).includes('"s4"');
      if (victim === "source") assert.ok(await until(isAccepted, hangMs, 1));
      group.kill(lost);
      const isReported = async (): Promise<boolean> =>
        (await db.cluster.incidents().catch(() => [])).some(
          ({ what, note }) =>
            what === "streamMoveInterrupted" && note.includes(`${lost} stopped`) && note.includes(stream),
        );
      assert.ok(await until(isReported, hangMs, 200));
      const isSettled = async (): Promise<boolean> => {
        const { leader, desired, replicas } = await placementOf(nats, stream);
        const followers = Array.isArray(replicas) ? replicas.map(fieldsOf) : [];
        const isWhole =
          followers.length === 2 && followers.every(({ name, current }) => name !== lost && current === true);
        return leader !== undefined && desired === undefined && isWhole;
      };
      assert.ok(await until(isSettled, hangMs, 200), JSON.stringify(await placementOf(nats, stream)));
      await writing.finish();
    });

  it("balances leaders among the remaining servers after one is lost", async () => {
    const group = await ServerGroup.start(bench);
    const dataDir = await bench.folder();
    const first = await clusterOn(group, dataDir);
    await addLogs(group);
    const nats = await operatorOf(group);
    const names = await (await nats.jetstreamManager()).streams.names().next();
    // A supervisor that sees the loss transfers the leaders for five minutes, and balances them only afterwards.
    await first.stop();
    group.kill("s3");
    // The log streams are not enough: if s2 led all the others, the two servers would already be balanced.
    await gatherLeaders(nats, names);
    const db = await clientOf(await clusterOn(group, dataDir));
    await loadWhen(db, ({ balancing }) => balancing.startsWith("making s2 the leader"));
    const { servers } = await loadWhen(db, ({ balancing }) => balancing === "NATS server s3 is down");
    assert.deepEqual(
      servers.map(({ isUp, leaders }) => [isUp, leaders >= 5]),
      [
        [true, true],
        [true, true],
        [false, false],
      ],
    );
  });

  it("names the permission that it lacks, and keeps serving", async () => {
    const permissions = { publish: { deny: ["$JS.API.STREAM.LEADER.>"] }, subscribe: { deny: ["$JS.EVENT.>"] } };
    const users = [
      { user: "app", password: "secret", permissions },
      { user: "operator", password: "secret" },
    ];
    const group = await ServerGroup.start(bench, { accounts: { APP: { jetstream: "enabled", users } } });
    const db = await startOn(group);
    await gatherLeaders(await operatorOf(group, "operator"), logs);
    const writing = await startWriting(db);
    await loadWhen(db, ({ balancing }) => balancing.includes("may publish to $JS.API.STREAM.LEADER.STEPDOWN.*"));
    await writing.finish();
  });
});

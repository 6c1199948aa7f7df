// The steps of a raise that depend on NATS and on the data folder.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { connect, startCluster } from "../../../cluster/index.js";
import { accessToEngine } from "../../../cluster/nats-server/access.js";
import { until } from "../../../cluster/nats-server/until.js";
import { headerLine } from "../../../cluster/runtime/header-lines.js";
import { callApiLater } from "../../../cluster/runtime/jetstream.js";
import { appendOutcome, createLogStreams } from "../../../cluster/runtime/log.js";
import { checkClusterLayout, streamInfo } from "../../../cluster/runtime/streams.js";
import { requiredVersionKey, surveyVersions } from "../../../cluster/runtime/versions.js";
import { openDataDir, raiseFormat } from "../../../cluster/supervisor/data-dir.js";
import { checkEarlierReleases, openVersionGuard } from "../../../cluster/supervisor/version-guard.js";
import { protocolVersion } from "../../../src/base/config/versions.js";
import type { AppendOutcome } from "../../../src/base/kernel/effect.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import { faultOf } from "../nats-server/support.js";
import { unwrap, WorldBench } from "../runtime/support.js";

const timeoutMs = 30_000;
const ignore = (): void => undefined;

describe("version guard", function () {
  this.timeout(180_000);
  const bench = new WorldBench();
  after(() => bench.close());

  it("keeps the previous folder format while the version is held, also across a restart", async () => {
    const dataDir = await bench.folder();
    const format = async (): Promise<number> =>
      JSON.parse(await readFile(join(dataDir, "foreshard.json"), "utf8")).format;
    await (await startCluster({ dataDir, holdVersion: true })).stop();
    const cluster = await startCluster({ dataDir });
    const db = await connect(cluster.url);
    try {
      const { version, held, processes } = await db.admin.clusterVersion();
      assert.deepEqual([version, held, await format()], [4, true, 3]);
      assert.ok(processes.length > 0 && processes.every((process) => process.version === protocolVersion));
      assert.ok(await until(async () => (await db.admin.releaseVersion()).version === protocolVersion, timeoutMs));
      assert.equal(await format(), 4);
    } finally {
      await db.close();
      await cluster.stop();
    }
  });

  it("finds a reader that reports no version, and starts beside it only from cluster version 4", async () => {
    const engine = await bench.engine();
    const { connection, inbox } = await bench.streams(engine);
    const dataDir = unwrap(await openDataDir({ dataDir: await bench.folder() }));
    const check = () => checkEarlierReleases(accessToEngine(engine).inner.control, dataDir, {}, 0);
    unwrap(await check());
    bench.follower(connection, inbox, 1, streams.ledger(0));
    const isFound = async (): Promise<boolean> => {
      const { readers = [] } = await surveyVersions(inbox, streams.ledger(0), timeoutMs);
      return readers.some(({ name, version }) => name === "host" && version < 3);
    };
    assert.ok(await until(isFound, timeoutMs));
    assert.match(faultOf(await check()).message, /host runs Foreshard 0.1.*upgrade to 0.4 first.*stop all machines/);
    const config = fieldsOf(unwrap(await streamInfo(inbox, streams.lease))?.config);
    const raised = { ...config, metadata: { [requiredVersionKey]: "4" } };
    await callApiLater(inbox, `STREAM.UPDATE.${streams.lease}`, raised, timeoutMs);
    unwrap(await check());
    await dataDir.release();
  });

  it("rejects the lease claims of release 0.2 after the raise, and keeps the current holder's lease", async () => {
    const layout = { partitions: 1, logGroups: 1, replicas: 1 };
    const { connection, inbox } = await bench.streams(await bench.engine(), layout);
    const logs = createLogStreams(inbox, { appendTimeoutMs: timeoutMs, readTimeoutMs: timeoutMs });
    const log = { stream: streams.lease, subject: subjects.lease(0) };
    const bytes = pack("claim");
    const claim = (expectedSeq: number): Promise<AppendOutcome> =>
      new Promise((resolve) => logs.append({ log, bytes, expectedSeq }, resolve));
    const oldClaim = (expectedSeq: number): Promise<AppendOutcome> => {
      const options = { timeoutMs, headers: headerLine("Nats-Expected-Last-Subject-Sequence", expectedSeq) };
      return new Promise((resolve) => inbox.ask(log.subject, bytes, options, (reply) => resolve(appendOutcome(reply))));
    };
    assert.deepEqual(await oldClaim(0), { kind: "stored", seq: 1 });
    assert.deepEqual(await claim(1), { kind: "stored", seq: 2 });

    const decision = pack({ version: 3, held: false, forced: true });
    await connection.nats.request(subjects.clusterVersion, decision, { timeout: timeoutMs });
    const dataDir = unwrap(await openDataDir({ dataDir: await bench.folder() }));
    const guard = unwrap(await openVersionGuard(inbox, dataDir, ignore));
    guard.start();
    assert.ok(await until(() => guard.version() === 3, timeoutMs));
    assert.equal((await oldClaim(2)).kind, "full");
    assert.deepEqual(await claim(2), { kind: "stored", seq: 4 });
    assert.deepEqual(await claim(2), { kind: "refused", lastSeq: 4 });
    const supportsFence = connection.nats.info?.version.startsWith("2.12.") === false;
    assert.equal((await oldClaim(4)).kind, supportsFence ? "full" : "stored");

    await callApiLater(inbox, `STREAM.DELETE.${streams.lease}`, undefined, timeoutMs);
    unwrap(await checkClusterLayout(inbox, layout));
    assert.deepEqual(await claim(0), { kind: "stored", seq: 1 });
    const isMarked = async (): Promise<boolean> =>
      (await surveyVersions(inbox, streams.ledger(0), timeoutMs)).requiredVersion === 3;
    const wasRestored = await until(isMarked, timeoutMs);
    await guard.close();
    await dataDir.release();
    assert.ok(wasRestored, "the fence was not restored");
    if (supportsFence) assert.equal((await oldClaim(1)).kind, "full");
  });

  it("resumes after a crash between its two marks, and rejects a newer cluster", async () => {
    const layout = { partitions: 1, logGroups: 1, replicas: 1 };
    const { connection, inbox } = await bench.streams(await bench.engine(), layout);
    const dataDir = unwrap(await openDataDir({ dataDir: await bench.folder() }));
    const decision = pack({ version: 3, held: false, forced: false });
    await connection.nats.request(subjects.clusterVersion, decision, { timeout: timeoutMs });
    unwrap(await raiseFormat(dataDir, 3));
    const guard = unwrap(await openVersionGuard(inbox, dataDir, ignore));
    guard.start();
    assert.ok(await until(() => guard.version() === 3, timeoutMs));
    await guard.close();
    assert.equal((await surveyVersions(inbox, streams.ledger(0), timeoutMs)).requiredVersion, 3);
    const { format } = JSON.parse(await readFile(join(dataDir.path, "foreshard.json"), "utf8"));
    assert.equal(format, 2, "release 0.3 must still open the folder of a cluster with version 3");
    unwrap(await checkClusterLayout(inbox, layout));

    const config = fieldsOf(unwrap(await streamInfo(inbox, streams.lease))?.config);
    const newer = { ...config, metadata: { [requiredVersionKey]: "6" } };
    await callApiLater(inbox, `STREAM.UPDATE.${streams.lease}`, newer, timeoutMs);
    assert.match(faultOf(await openVersionGuard(inbox, dataDir, ignore)).message, /upgrade it to 0.6/);
    await dataDir.release();
  });
});

import assert from "node:assert/strict";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { generateCredentials } from "../../../cluster/nats-server/credentials.js";
import type { Layout } from "../../../cluster/nats-server/layout.js";
import { type FolderFacts, openDataDir } from "../../../cluster/supervisor/data-dir.js";
import { readJoinFile } from "../../../cluster/supervisor/growth/join-file.js";
import { joinCluster } from "../../../cluster/supervisor/growth/joining.js";
import { clusterError, layoutFor } from "../../../cluster/supervisor/growth/preconditions.js";
import { estimatedPauseMs, type Survey, unspread, unstored } from "../../../cluster/supervisor/growth/survey.js";
import { storeNodeCount, withStoredNodeCount } from "../../../cluster/supervisor/node-count.js";
import { decodeOptions, optionsIn } from "../../../cluster/supervisor/options.js";
import { idOf } from "../../../cluster/supervisor/plans.js";
import { protocolVersion } from "../../../src/base/config/versions.js";
import type { Result } from "../../../src/base/kernel/fault.js";
import { Bench, unwrap } from "../nats-server/support.js";

const messageOf = (result: Result<unknown>): string => (result.ok ? "accepted" : result.fault.message);
const optionsOf = (given: Record<string, unknown>) => unwrap(decodeOptions(given));
const machines = "east=10.0.0.1,west=10.0.0.2,north=10.0.0.3";
const facts: FolderFacts = {
  format: 3,
  clusterId: "one",
  createdMs: 0,
  natsServers: 1,
  logGroups: 4,
  controlPartitions: 1,
};
const layoutOf = (held: FolderFacts, list = machines) => unwrap(layoutFor({ machines: list }, held, 4222));
const grown = layoutOf(facts) as Layout;

describe("the layout of a growing cluster", () => {
  it("has an id that depends only on the cluster and the request", () => {
    assert.equal(layoutOf(facts)?.id, grown.id);
    assert.notEqual(layoutOf({ ...facts, clusterId: "other" })?.id, grown.id);
    assert.notEqual(layoutOf(facts, machines.replace(".3", ".4"))?.id, grown.id);
  });

  it("has 3, 5, 7 or 9 machines", () => {
    const listOf = (count: number) => Array.from({ length: count }, (_, at) => `m${at}=10.0.0.${at + 1}`).join();
    const counts = Array.from({ length: 12 }, (_, at) => at + 1);
    assert.deepEqual(
      counts.filter((count) => layoutFor({ machines: listOf(count) }, facts, 4222).ok),
      [3, 5, 7, 9],
    );
  });

  it("is final once there are machines", () => {
    const held = { ...facts, layout: grown };
    assert.equal(layoutOf(held), undefined);
    assert.equal(unwrap(layoutFor({ natsServers: 3 }, held, 4222)), undefined);
    assert.match(messageOf(layoutFor({ machines: machines.replace(".3", ".4") }, held, 4222)), /cannot be changed/);
  });

  it("keeps the first machine's host names, and puts its nodes in one zone", () => {
    const options = unwrap(optionsIn(grown, optionsOf({ zones: "a,b,c" })));
    assert.deepEqual([idOf(options, "node", 0), options.machine, options.zones], ["n1", "east", []]);
    assert.match(messageOf(optionsIn(grown, optionsOf({ nodes: "2..4" }))), /use a fixed number/);
    assert.match(messageOf(optionsIn(grown, optionsOf({ port: 4333 }))), /use port 4222/);
  });

  function surveyOf(holders: readonly string[], currentFollowers = 2): Survey {
    const zones = { n1: "east", n2: "east", "west-n1": "west", "north-n1": "north" };
    const replicas = [0, 1].map((at) => ({ current: at < currentFollowers }));
    return {
      clusterVersion: protocolVersion,
      nodes: Object.entries(zones).map(([id, zone]) => ({ id, zone, state: "up", draining: false, replicas: 1 })),
      fragments: [
        { table: "t", serving: true, wanted: 3, replicas: holders.map((node) => ({ node, state: "ready" })) },
      ],
      streams: [{ cluster: { leader: "east", replicas } }],
    };
  }

  it("is reached only when streams and replicas are on three machines", () => {
    assert.equal(unspread(surveyOf(["n1", "west-n1", "north-n1"]), grown), "");
    assert.match(unspread(surveyOf(["n1", "west-n1", "north-n1"], 1), grown), /1 streams/);
    assert.match(unspread(surveyOf(["n1", "n2", "north-n1"]), grown), /1 fragments/);
  });

  it("is reached only when three servers have stored what each stream had, whatever its leader reports", () => {
    const firstSeqs = new Map<string, number>();
    const remaining = (last_seq: number, stored: readonly number[]): string => {
      const streams = [{ config: { name: "S" }, state: { last_seq } }];
      const copies = stored.map((lastSeq) => ({ stream: "S", lastSeq }));
      return unstored({ ...surveyOf([]), streams }, copies, firstSeqs);
    };
    assert.match(remaining(100, [100, 37, 100]), /1 streams/);
    assert.match(remaining(110, [110, 110]), /1 streams/);
    assert.equal(remaining(120, [120, 118, 119]), "");
  });

  it("takes longer to reach with more messages of the same total size, and after a slow start", () => {
    const pauseMs = (messages: number, startMs: number): number =>
      estimatedPauseMs({ ...surveyOf([]), streams: [{ state: { bytes: 350e6, messages } }] }, startMs);
    assert.ok(pauseMs(1e6, 2000) > pauseMs(1000, 2000) + 20_000);
    assert.equal(pauseMs(1000, 20_000), pauseMs(1000, 2000) + 18_000);
  });

  it("is refused during an upgrade, and while another supervisor could write", () => {
    assert.match(clusterError({ ...surveyOf([]), clusterVersion: 3 }) ?? "", /upgrade is not finished/);
    assert.match(clusterError(surveyOf([])) ?? "", /west-n1 was started by another supervisor/);
  });
});

describe("a machine's data folder", () => {
  const bench = new Bench();
  after(() => bench.close());

  async function tryJoin(dataDir: string, machine: string, changes: object = {}): Promise<string> {
    const path = join(await bench.folder(), "join.json");
    const network = {
      machines: ["east", "west", "north"].map((name) => ({ name, address: "127.0.0.1" })),
      port: 1,
      routePort: 2,
    };
    const file = {
      ...facts,
      layoutId: grown.id,
      network,
      hasTls: false,
      users: [],
      credentials: generateCredentials(),
      ...changes,
    };
    await writeFile(path, JSON.stringify(file));
    const joined = await joinCluster(path, optionsOf({ dataDir, machine, join: path }));
    if (joined.ok) await joined.value.release();
    return messageOf(joined);
  }

  it("is untouched by a join file that is not its own", async () => {
    const dataDir = await bench.folder();
    assert.equal(await tryJoin(dataDir, "west"), "accepted");
    await writeFile(join(dataDir, "hosts.json"), "[]");
    const contents = () =>
      Promise.all(["foreshard", "credentials", "join"].map((name) => readFile(join(dataDir, `${name}.json`), "utf8")));
    const before = await contents();
    assert.match(await tryJoin(dataDir, "west", { clusterId: "other" }), /belongs to another cluster/);
    assert.match(await tryJoin(dataDir, "west", { layoutId: "0123abcd" }), /out of date/);
    assert.match(await tryJoin(dataDir, "north"), /belongs to the machine west/);
    assert.match(await tryJoin(dataDir, "west", { credentials: {} }), /is not a join file/);
    assert.deepEqual(await contents(), before);
  });

  it("is told the place at which a join file is damaged", async () => {
    const dataDir = await bench.folder();
    const credentials = generateCredentials();
    const damaged = (changes: object): Promise<string> => tryJoin(dataDir, "west", changes);
    assert.match(await damaged({ clusterId: undefined }), /\(clusterId is missing\): copy join.json/);
    assert.match(await damaged({ network: { machines: [{ name: 7 }] } }), /\(network.machines\[0\].name: .*string/);
    const core = { ...credentials.core, pass: [credentials.core.pass] };
    const wrongPassword = await damaged({ credentials: { ...credentials, core } });
    assert.match(wrongPassword, /\(credentials.core.pass: /);

    const path = join(dataDir, "cut.json");
    await writeFile(path, `{\n"pass": "${credentials.core.pass}" x`);
    const cut = messageOf(await readJoinFile(path));
    assert.match(cut, /line 2/);
    assert.ok(!`${cut}${wrongPassword}`.includes(credentials.core.pass.slice(-6)));
  });

  it("cannot join the cluster that it started", async () => {
    const dataDir = await bench.folder();
    const own = unwrap(await openDataDir({ dataDir }));
    await own.release();
    assert.match(await tryJoin(dataDir, "east", { clusterId: own.facts.clusterId }), /start it without --join/);
  });

  it("stays empty if the machine lacks the cluster's TLS or users", async () => {
    const dataDir = await bench.folder();
    assert.match(await tryJoin(dataDir, "west", { hasTls: true }), /uses TLS/);
    assert.match(await tryJoin(dataDir, "west", { users: ["shop"] }), /has the users shop/);
    assert.deepEqual(await readdir(dataDir), []);
  });

  it("keeps a changed node count until the option changes", async () => {
    const dataDir = await bench.folder();
    const countWith = async (nodes: number) => (await withStoredNodeCount(dataDir, optionsOf({ nodes }))).nodes;
    await storeNodeCount(dataDir, await storeNodeCount(dataDir, optionsOf({ nodes: 3 }), 4), 5);
    assert.deepEqual([await countWith(3), await countWith(6), await countWith(3)], [5, 6, 3]);
  });
});

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { connect as connectNats } from "nats";
import { connect, FaultError } from "../../../cluster/client/index.js";
import { findBinary } from "../../../cluster/nats-server/binary.js";
import { freePorts } from "../../../cluster/nats-server/ports.js";
import { until } from "../../../cluster/nats-server/until.js";
import { clusterIdKey } from "../../../cluster/runtime/streams.js";
import { streams } from "../../../src/base/names/subjects.js";
import { hangMs } from "../../hang.js";
import { accountWith, doctor, externalServer, startSmall } from "./external-server.js";
import { Bench, faultOf, unwrap } from "./support.js";

const MiB = 1024 * 1024;

describe("a cluster and its NATS servers", () => {
  const bench = new Bench();
  afterEach(() => bench.close());

  const start = async (options: object, notices?: string[]) => unwrap(await startSmall(bench, options, notices));
  const refusal = async (options: object): Promise<string> => faultOf(await startSmall(bench, options)).message;

  async function streamsAt(url: string) {
    const { host, username, password } = new URL(url);
    const connection = await connectNats({ servers: host, user: username, pass: password });
    bench.last(() => connection.close());
    return (await connection.jetstreamManager()).streams;
  }

  it("doctor names the server of a default cluster, and passes", async () => {
    const { version, isBundled } = unwrap(await findBinary(undefined));
    const { passed, checks } = await doctor(await start({ port: 0 }));
    const found = checks.find(({ name }) => name === "nats-server")?.found ?? "";
    assert.deepEqual([passed, found.includes(version), found.includes("bundled")], [true, true, isBundled]);
  });

  it("start and doctor say that the durability of external servers is not checked", async () => {
    const notices: string[] = [];
    const { passed, checks } = await doctor(await start({ nats: (await externalServer(bench)).url }, notices));
    assert.match(notices.join(), /sync_interval: always/);
    assert.deepEqual([passed, checks.find(({ name }) => name === "durability")?.state], [true, "unknown"]);
  });

  it("refuses a second data folder, whether the first runs or not", async () => {
    const { url: nats } = await externalServer(bench);
    const both = await Promise.all([startSmall(bench, { nats }), startSmall(bench, { nats })]);
    const [first, ...others] = both.flatMap((started) => (started.ok ? [started.value] : []));
    assert.ok(first !== undefined && others.length === 0);
    await first.stop();
    assert.match(await refusal({ nats }), /another data folder.*--machine/);
    await start({ nats, dataDir: first.dataDir });
  });

  it("refuses node names that are in use, and accepts a replacement once they are free", async () => {
    const { url: nats } = await externalServer(bench);
    const first = await start({ nats });
    const copy = await bench.folder();
    await cp(join(first.dataDir, "foreshard.json"), join(copy, "foreshard.json"));
    assert.match(await refusal({ nats, dataDir: copy }), /n1 already runs/);
    const east = { nats, machine: "east", streamCopies: 1, routers: 0, control: 0 };
    const machine = await start(east);
    assert.match(await refusal(east), /east-n1 already runs/);
    await machine.stop();
    await start(east);
  });

  it("gives streams without a recorded owner to the folder that used them", async () => {
    const { url: nats } = await externalServer(bench);
    const first = await start({ nats });
    await first.stop();
    const api = await streamsAt(nats);
    const owner = async () => (await api.info(streams.lease)).config.metadata?.[clusterIdKey];
    const id = await owner();
    await api.update(streams.lease, { metadata: {} });
    assert.equal(await owner(), undefined);
    assert.match(await refusal({ nats }), /another data folder/);
    await start({ nats, dataDir: first.dataDir });
    assert.equal(await owner(), id);
  });

  it("names every account limit that is too low, before it creates a stream", async () => {
    const server = await externalServer(
      bench,
      accountWith({ max_streams: 5, max_consumers: 2, max_bytes_required: true }),
    );
    const message = await refusal({ nats: server.url });
    assert.match(message, /max_bytes_required off.*max_streams from 5 to 6.*max_consumers from 2 to 6/);
    assert.deepEqual(await (await streamsAt(server.url)).names().next(), []);
  });

  it("starts and restarts within the limits that it asks for", async () => {
    const limits = { max_streams: 6, max_consumers: 6, max_mem: 0, disk_max_stream_bytes: 100 * MiB };
    const { url: nats } = await externalServer(bench, accountWith(limits));
    const first = await start({ nats });
    await first.stop();
    await start({ nats, dataDir: first.dataDir });
  });

  it("reports a full account as LOG_FULL and in doctor, and resumes when the limit is raised", async () => {
    const server = await externalServer(bench, accountWith({ max_file: 10 * MiB }));
    const notices: string[] = [];
    const cluster = await start({ nats: server.url }, notices);
    assert.match(notices.join(), /may store 10 MiB/);
    const client = await connect(cluster.natsUrl);
    bench.last(() => client.close());
    await client.admin.createTable({ name: "t", fragments: 1 });
    const table = client.table("t");
    const put = (key: number): Promise<string> =>
      table.put(`k${key}`, { bytes: randomBytes(200_000) }).then(
        () => "stored",
        (error: unknown) => (error instanceof FaultError ? error.code : String(error)),
      );
    let key = 0;
    let outcome = "stored";
    while (outcome === "stored" && key < 100) outcome = await put(++key);
    // The record that hit the limit is retried until there is space, so only later writes are certainly rejected.
    assert.equal(outcome, "UNKNOWN_OUTCOME");
    assert.equal(await put(key + 1), "LOG_FULL");
    assert.equal(await table.get(`k${key}`), null);
    const { passed, checks } = await doctor(cluster);
    assert.deepEqual([passed, checks.find(({ name }) => name === "nats account")?.state], [false, "wrong"]);
    await server.reload(accountWith({ max_file: 100 * MiB }));
    assert.ok(await until(async () => (await put(key + 2)) === "stored", hangMs));
    assert.notEqual(await table.get(`k${key}`), null);
    assert.equal(await table.get(`k${key + 1}`), null);
  });

  for (const count of [1, 3])
    it(`finds ${count} server(s) behind a leaf node`, async () => {
      const [hub, ...peers] = (await freePorts(count + 1)).map((port) => `127.0.0.1:${port}`);
      const routes = peers.map((address) => `nats://${address}`);
      for (const [at, listen] of peers.entries())
        await externalServer(bench, {
          ...accountWith(),
          server_name: `hub${at}`,
          default_js_domain: { APP: "" },
          ...(count > 1 ? { cluster: { name: "hub", listen, routes } } : {}),
          ...(at === 0 ? { leafnodes: { listen: hub } } : {}),
        });
      const leaf = await externalServer(bench, {
        jetstream: false,
        accounts: { APP: { users: [{ user: "app", password: "secret" }] } },
        default_js_domain: { APP: "" },
        leafnodes: { remotes: [{ url: `nats://app:secret@${hub}`, account: "APP" }] },
      });
      assert.equal((await start({ nats: leaf.url })).streamCopies, count);
    });
});

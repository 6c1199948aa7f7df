import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { addressOf } from "../../../cluster/client/address.js";
import { connect, FaultError } from "../../../cluster/client/index.js";
import { accessToExternal } from "../../../cluster/nats-server/access.js";
import { serverFolder } from "../../../cluster/nats-server/disks.js";
import type { Engine } from "../../../cluster/nats-server/nats-server.js";
import { until } from "../../../cluster/nats-server/until.js";
import { openConnection } from "../../../cluster/runtime/connection.js";
import { headerLine } from "../../../cluster/runtime/header-lines.js";
import { openInbox } from "../../../cluster/runtime/inbox.js";
import { createLogStreams } from "../../../cluster/runtime/log.js";
import { ensureStreams } from "../../../cluster/runtime/streams.js";
import type { AppendOutcome } from "../../../src/base/kernel/effect.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import { drawCertificates } from "../../e2e/certificates.js";
import { hangMs } from "../../hang.js";
import { rejectLogin, relayAfter } from "../nats-server/relay.js";
import { Bench, faultOf, unwrap } from "../nats-server/support.js";

describe("NATS connection", () => {
  const bench = new Bench();
  const user = { user: "ann", pass: "ann-secret", publish: ["foreshard.query.>"] };
  let engine: Engine;
  let folder = "";
  before(async () => {
    folder = await bench.folder();
    engine = await bench.engine({ seats: [user] }, folder);
  });
  after(() => bench.close());

  const refusalOf = (url: string): Promise<unknown> =>
    connect(url).then(
      () => "connected",
      (error: unknown) => error,
    );

  it("distinguishes a wrong password from an unreachable server, which is retryable", async () => {
    const wrong = await refusalOf(`nats://ann:guessed@${engine.coreServers[0]}`);
    assert.ok(wrong instanceof FaultError);
    assert.deepEqual([wrong.code, wrong.retry], ["FORBIDDEN", "no"]);
    assert.match(wrong.message, /rejected.* ann .*password/);
    const missing = await refusalOf("nats://ann:guessed@127.0.0.1:1");
    assert.ok(missing instanceof FaultError);
    assert.deepEqual([missing.code, missing.retry], ["ENGINE", "yes"]);
    for (const { message } of [wrong, missing]) assert.doesNotMatch(message, /guessed/);
  });

  for (const direct of ["on", "off"])
    it(`sends a payload that is overwritten afterwards, with FORESHARD_DIRECT_SOCKET=${direct}`, async () => {
      process.env.FORESHARD_DIRECT_SOCKET = direct;
      const address = { servers: engine.coreServers, ...engine.credentials.core };
      const opened = openConnection({ address, name: "test", waitOnFirstConnect: false });
      const connection = unwrap(await opened.finally(() => delete process.env.FORESHARD_DIRECT_SOCKET));
      try {
        const [subject, payload, received] = [`${connection.inboxPrefix}.echo`, Buffer.alloc(1), [] as unknown[]];
        connection.subscribe(subject, ({ data }) => received.push(data[0]));
        for (const byte of [1, 2, 3]) connection.publish(subject, payload.fill(byte));
        await connection.nats.flush();
        assert.deepEqual(received, [1, 2, 3]);
      } finally {
        await connection.close();
      }
    });

  it("reports only the third rejection, because a configuration reload rejects valid logins", async () => {
    const openAfter = async (rejections: number) => {
      const relay = await relayAfter(bench, engine.coreServers[0] ?? "", ...Array(rejections).fill(rejectLogin));
      const address = { servers: [relay], ...engine.credentials.client };
      return openConnection({ address, name: "test", waitOnFirstConnect: false, retryTimeoutsMs: 0 });
    };
    await unwrap(await openAfter(2)).close();
    assert.equal(faultOf(await openAfter(3)).code, "FORBIDDEN");
  });

  it("authenticates as the client user of a file that also contains internal users", async () => {
    const creds = join(folder, "creds.json");
    await writeFile(creds, JSON.stringify({ ...engine.credentials.core, client: engine.credentials.client }));
    const { user, inboxPrefix } = unwrap(await addressOf({ servers: [...engine.coreServers], creds }));
    assert.deepEqual({ user, inboxPrefix }, { user: "client", inboxPrefix: engine.credentials.client.inboxPrefix });
  });

  it("sends nothing to a plaintext server if TLS is required", async () => {
    const refused = await refusalOf(engine.clientUrl.replace("nats:", "tls:"));
    assert.ok(refused instanceof FaultError);
    assert.equal(refused.code, "CONFIG");
    assert.match(refused.message, /offers no TLS/);
    const access = faultOf(await accessToExternal({ url: `tls://${engine.coreServers[0]}` }));
    assert.match(access.message, /offers no TLS/);
  });

  it("trusts a certificate for the server's IP address alone", async function () {
    const drawn = await drawCertificates(await bench.folder());
    if (drawn === undefined) return this.skip();
    const { ca, byAddress } = drawn;
    const secured = await bench.engine({ tls: byAddress });
    const address = { servers: secured.coreServers, ...secured.credentials.client };
    const open = (tls: object) =>
      openConnection({ address: { ...address, tls }, name: "test", waitOnFirstConnect: false });
    await unwrap(await open({ ca })).close();
    assert.match(faultOf(await open({ ca: drawn.foreignCa })).message, /certificate/);
  });

  it("says that a client certificate is missing or was rejected", async function () {
    const drawn = await drawCertificates(await bench.folder());
    if (drawn === undefined) return this.skip();
    const { ca, server, client, expired, foreign } = drawn;
    const secured = await bench.engine({ tls: { ca, ...server } });
    const address = { servers: secured.coreServers, ...secured.credentials.client };
    const open = (tls: object) =>
      openConnection({ address: { ...address, tls: { ca, ...tls } }, name: "test", waitOnFirstConnect: false });
    await unwrap(await open(client)).close();
    assert.match(faultOf(await open({})).message, /client certificate.* --tls-cert/);
    for (const pair of [expired, foreign]) {
      const { code, message } = faultOf(await open(pair));
      assert.deepEqual([code, /rejected the client certificate/.test(message)], ["CONFIG", true], message);
    }
  });

  it("keeps messages of any size in order, also after a reconnect", async () => {
    const address = { servers: engine.coreServers, ...engine.credentials.core };
    const connection = unwrap(await openConnection({ address, name: "test", waitOnFirstConnect: false }));
    const sizes = [0, 1, 900_000, 2, 65_536, 3];
    const received: number[] = [];
    connection.subscribe("foreshard.sizes", ({ data }) => void received.push(data.length));
    for (let round = 0; round < 3; round++) {
      for (const size of sizes) connection.nats.publish("foreshard.sizes", new Uint8Array(size));
      assert.ok(await until(() => received.length === sizes.length, hangMs));
      assert.deepEqual(received.splice(0), sizes);
      const back = new Promise((resolve) => connection.onChange((up) => up && resolve(up)));
      await connection.nats.reconnect();
      await back;
    }
    await connection.close();
  });

  it("delivers subjects, reply subjects and headers as sent, and nothing after unsubscribing", async () => {
    const address = { servers: engine.coreServers, ...engine.credentials.core };
    const connection = unwrap(await openConnection({ address, name: "test", waitOnFirstConnect: false }));
    const sent = ["a.é", "a.Ã©", "a.xy", "a.xy", "a.zy"].map((subject, at) => ({
      subject: `foreshard.${subject}`,
      reply: at % 2 === 0 ? "" : `größe.${at}`,
      header: at < 2 ? undefined : `value ${at}`,
      body: `body ${at}`,
    }));
    const received: unknown[] = [];
    const subscription = connection.subscribe("foreshard.a.*", (msg) => {
      const { subject, reply } = msg;
      if (received.push({ subject, reply, header: msg.headers?.get("Name"), body: msg.string() }) === sent.length)
        subscription.unsubscribe();
    });
    for (const { subject, reply, header, body } of [...sent, ...sent])
      connection.publish(subject, Buffer.from(body), reply, header === undefined ? "" : headerLine("Name", header));
    await connection.nats.flush();
    assert.deepEqual(received, sent);
    assert.throws(() => connection.publish("foreshard.a", new Uint8Array(1024 * 1024), "", headerLine("Name", 1)), {
      code: "MAX_PAYLOAD_EXCEEDED",
    });
    await connection.close();
  });

  async function replaceInConfig(from: string, to: string): Promise<void> {
    const file = join(serverFolder(folder, 0), "nats-server.conf");
    await writeFile(file, (await readFile(file, "utf8")).replace(from, to));
    for (const { pid } of engine.servers()) process.kill(pid, "SIGHUP");
  }

  it("reconnects after repeated rejections", async () => {
    const address = { servers: engine.coreServers, ...user, inboxPrefix: "_INBOX_ann" };
    const connection = unwrap(await openConnection({ address, name: "test", waitOnFirstConnect: false }));
    let refusals = 0;
    connection.onError(() => void refusals++);
    await replaceInConfig(user.pass, "another-secret");
    assert.ok(await until(() => refusals >= 3, hangMs), `${refusals} refusals`);
    assert.equal(connection.isUp(), false);
    await replaceInConfig("another-secret", user.pass);
    assert.ok(await until(() => connection.isUp(), hangMs));
    await connection.close();
  });

  it("refuses servers whose messages are too small for the log, with the setting to change", async () => {
    const { core } = engine.credentials;
    const address = { servers: engine.coreServers, ...core };
    const connection = unwrap(await openConnection({ address, name: "test", waitOnFirstConnect: false }));
    const inbox = openInbox(connection);
    unwrap(await ensureStreams(inbox, { partitions: 1, logGroups: 1, replicas: 1 }));
    const file = join(serverFolder(folder, 0), "nats-server.conf");
    const text = await readFile(file, "utf8");
    await writeFile(file, text.replace(/^ {2}"max_payload": \d+/m, '  "max_payload": 131072'));
    const [server] = engine.servers();
    assert.ok(server !== undefined);
    process.kill(server.pid, "SIGHUP");
    const creds = join(folder, "core.json");
    await writeFile(creds, JSON.stringify(engine.credentials.core));
    const ask = () => accessToExternal({ url: engine.coreServers.join(","), creds });
    let refused = await ask();
    // The server reloads its configuration asynchronously.
    await until(async () => {
      refused = await ask();
      return !refused.ok;
    }, hangMs);
    const { code, message } = faultOf(refused);
    assert.equal(code, "CONFIG");
    assert.match(message, /limit messages to 131072 bytes.* set max_payload: 1048576/);

    // Existing connections also learn the limit, and do not retry an oversized record forever.
    const log = createLogStreams(inbox, { appendTimeoutMs: 1_000, readTimeoutMs: 1_000 });
    const wanted = { log: { stream: streams.log(0), subject: subjects.log(0, 1) }, expectedSeq: 0 };
    const append = (size: number): Promise<AppendOutcome> =>
      new Promise((resolve) => log.append({ ...wanted, bytes: new Uint8Array(size) }, resolve));
    let outcome = await append(200_000);
    await until(async () => {
      outcome = await append(200_000);
      return outcome.kind === "tooLarge";
    }, hangMs);
    assert.equal(outcome.kind, "tooLarge");
    assert.equal((await append(1_000)).kind, "stored");
    inbox.close();
    await connection.close();
  });
});

import assert from "node:assert/strict";
import { type ConnectionOptions, connect, DebugEvents, type NatsConnection } from "nats";
import { getResolveFn, newTransport, setTransportFactory } from "nats/lib/nats-base-client/transport.js";
import { NodeTransport } from "nats/lib/src/node_transport.js";
import { until } from "../../../cluster/nats-server/until.js";
import { type Connection, openClientsConnection, openConnection } from "../../../cluster/runtime/connection.js";
import { connectNats } from "../../../cluster/runtime/nats-client.js";
import { hangMs } from "../../hang.js";
import { unwrap } from "../nats-server/support.js";
import { ScriptedServer } from "./scripted-server.js";

describe("NATS transport", () => {
  const opened: { close(): Promise<void> }[] = [];
  let server: ScriptedServer;
  let servers: string[];
  beforeEach(async () => {
    server = new ScriptedServer();
    servers = [await server.listen()];
  });
  afterEach(async () => {
    for (const connection of opened.splice(0)) await connection.close();
    server.close();
  });

  async function dial(options: ConnectionOptions, connector = connectNats): Promise<NatsConnection> {
    const retries = { waitOnFirstConnect: true, maxReconnectAttempts: -1, reconnectDelayHandler: () => 1 };
    const nats = await connector({ servers, ...retries, ...options });
    opened.push(nats);
    return nats;
  }
  async function open(): Promise<Connection> {
    const address = { servers, inboxPrefix: "_INBOX" };
    const connection = unwrap(await openConnection({ address, name: "test", waitOnFirstConnect: false }));
    opened.push(connection);
    return connection;
  }
  const hasOneSocketAfter = (attempts: number): Promise<boolean> =>
    until(() => server.sockets.length >= attempts && server.open().length === 1, hangMs);

  it("closes attempts that time out, before and after the first login", async () => {
    server.ignores = 2;
    await dial({ timeout: 100 });
    assert.ok(await hasOneSocketAfter(3));
    const before = server.sockets.length;
    server.ignores = 2;
    server.open()[0]?.destroy();
    assert.ok(await hasOneSocketAfter(before + 3));
  });

  it("leaves a frozen server although the send buffer is full", async () => {
    const nats = await dial({ pingInterval: 50, maxPingOut: 2 });
    server.sockets[0]?.pause();
    const payload = new Uint8Array(1_000_000);
    for (let sent = 0; sent < 32; sent++) nats.publish("a", payload);
    assert.ok(await until(() => server.sockets.length > 1, hangMs));
  });

  it("stays connected while requests arrive ahead of the answers to its pings, and leaves after silence", async () => {
    const nats = await dial({ pingInterval: 20, maxPingOut: 3 }, (options) =>
      connectNats(options, { isDataProofOfLife: true }),
    );
    const socket = server.sockets[0]?.pause();
    let pings = 0;
    for await (const { type } of nats.status()) {
      if (type !== DebugEvents.PingTimer) break;
      if (++pings <= 10) socket?.write("MSG a 1 0\r\n\r\n");
    }
    assert.ok(pings > 10, `left after ${pings} pings`);
  });

  it("retries a host's first connection after a timeout", async () => {
    server.ignores = 1;
    assert.ok((await open()).isUp());
    assert.ok(await hasOneSocketAfter(2));
  });

  it("leaves an application's own connection on the library's transport", async () => {
    const theirs = await dial({}, connect);
    await dial({});
    await theirs.reconnect();
    assert.ok(await until(() => server.sockets.length === 3, hangMs));
    assert.equal(Reflect.get(theirs, "protocol").transport.constructor, NodeTransport);
  });

  it("neither uses nor replaces a transport factory that the application has set", async () => {
    let made = 0;
    class TheirTransport extends NodeTransport {
      readonly number = ++made;
    }
    const dnsResolveFn = async (): Promise<string[]> => [];
    setTransportFactory({ factory: () => new TheirTransport(), dnsResolveFn });
    await (await dial({})).reconnect();
    assert.ok(await hasOneSocketAfter(2));
    assert.equal(made, 0);
    assert.ok(newTransport() instanceof TheirTransport);
    assert.equal(getResolveFn(), dnsResolveFn);
  });

  it("opens a router's second connection to the server of its first", async () => {
    const other = new ScriptedServer();
    opened.push({ close: async () => other.close() });
    const address = { servers: [await other.listen(), ...servers], inboxPrefix: "_INBOX", isNearestFirst: true };
    opened.push(unwrap(await openClientsConnection(await open(), address, "r1")));
    assert.deepEqual([server.open().length, other.sockets.length], [2, 0]);
  });

  for (const [what, bytes] of [
    ["a payload that is longer than declared", "MSG a 1 2\r\nabcdPING\r\n"],
    ["a payload that is shorter than declared", "MSG a 1 8\r\nab\r\nMSG a 1 2\r\nab\r\n"],
    ["an unknown line", "what\r\nMSG a 1 2\r\nab\r\n"],
  ] as const)
    it(`delivers nothing and reconnects after ${what}`, async () => {
      const connection = await open();
      const received: string[] = [];
      connection.subscribe("a", (msg) => void received.push(msg.string()));
      await connection.nats.flush();
      const before = server.sockets.length;
      server.sockets.at(-1)?.write(`MSG a 1 2\r\nok\r\n${bytes}`);
      assert.ok(await hasOneSocketAfter(before + 1));
      assert.deepEqual(received, ["ok"]);
    });
});

// nats-server can give two requests the same reply subject. A relay reproduces that, since it is too rare to wait for.

import assert from "node:assert/strict";
import { headers, type Msg, type MsgHdrs, type NatsConnection } from "nats";
import { admissionPolicies } from "../../../actors/router/overload/tuning.js";
import { openService } from "../../../cluster/host/api/service.js";
import type { Engine } from "../../../cluster/nats-server/nats-server.js";
import { until } from "../../../cluster/nats-server/until.js";
import { type Connection, openConnection } from "../../../cluster/runtime/connection.js";
import { tagHeader } from "../../../cluster/runtime/reply-tag.js";
import { createRequests, type Requests } from "../../../cluster/runtime/requests.js";
import type { AskOutcome, Request } from "../../../src/base/kernel/effect.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { pack, unpack } from "../../../src/base/kernel/msgpack.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { SocketClient } from "../../../tools/lab/load/socket-client.js";
import { hangMs } from "../../hang.js";
import { unwrap, WorldBench } from "./support.js";

/** Requests for a router, and requests that the test relays to it. */
const routed = "foreshard.query.rows.get";
const relayed = "foreshard.query.rows.read.n1";

describe("replies through a service import", () => {
  const bench = new WorldBench();
  const relay: Msg[] = [];
  const arrived: Request[] = [];
  let engine: Engine;
  let host: Connection;
  let client: Connection;
  let router: Requests;
  let library: Requests;
  let plain: NatsConnection;
  let takeQuery: (msg: Msg) => void;
  let closeService: () => Promise<void>;

  before(async () => {
    engine = await bench.engine({ streamImports: "none" });
    host = await bench.link(engine);
    const inbox = bench.inbox(host);
    const identity = { actor: "router", id: "r1", version: "0.0.0", log: () => undefined };
    const subscribe: Connection["subscribe"] = (subject, take, queue) => {
      if (subject === subjects.queries) takeQuery = take;
      return host.subscribe(subject, take, queue);
    };
    const connection = { ...host, subscribe };
    router = createRequests({ connection, inbox, request: (_actor, request) => void arrived.push(request) });
    const service = openService({ connection, inbox, requests: router, ...identity });
    router.onReply(service.replied);
    closeService = service.close;
    host.subscribe(relayed, (msg) => void relay.push(msg));
    await host.nats.flush();
    const address = { servers: engine.coreServers, ...engine.credentials.client };
    client = unwrap(await openConnection({ address, name: "client", waitOnFirstConnect: false }));
    library = createRequests({ connection: client, inbox: bench.inbox(client), request: () => undefined });
    plain = await bench.connection(engine, "client");
  });
  after(async () => {
    await closeService();
    await client.close();
    await bench.close();
  });

  const ask = (subject: string, key: string): Promise<AskOutcome> =>
    new Promise((resolve) => library.ask(subject, { key }, hangMs * 2, resolve));
  const request = (subject: string, key: string, named = headers()): Promise<Msg> =>
    plain.request(subject, pack({ key }), { timeout: hangMs, headers: named });

  async function next<T>(queue: T[]): Promise<T> {
    await until(() => queue.length > 0, hangMs);
    return queue.shift() ?? assert.fail("no message arrived");
  }

  /** Passes a relayed request to the router, with the reply subject of `other`. */
  function forward(msg: Msg, other: Msg): void {
    takeQuery(Object.create(msg, { reply: { value: other.reply } }));
  }

  async function echo(): Promise<void> {
    const { from, body } = await next(arrived);
    router.reply(from, body);
  }

  function headersOf(...lines: readonly (readonly [string, string])[]): MsgHdrs {
    const named = headers();
    for (const [name, value] of lines) named.append(name, value);
    return named;
  }

  it("reach the library, also from a host that knows no tags", async () => {
    const outcomes = [ask(routed, "a"), ask(routed, "b"), ask(relayed, "c")];
    await echo();
    await echo();
    const old = await next(relay);
    old.respond(old.data);
    assert.deepEqual(
      await Promise.all(outcomes),
      ["a", "b", "c"].map((key) => ({ kind: "answer", body: { key } })),
    );
  });

  for (const sender of ["library", "plain client"]) {
    it(`are an unknown outcome for the library if they were meant for a ${sender}`, async () => {
      const other = sender === "library" ? ask(relayed, "other") : request(relayed, "other");
      const first = await next(relay);
      const outcome = ask(relayed, "own");
      forward(first, await next(relay));
      await echo();
      assert.deepEqual(await outcome, { kind: "timeout" });
      first.respond(pack({}));
      await other;
    });
  }

  it("are not mixed up if one router has both requests, even behind a full queue", async () => {
    const other = request(relayed, "other");
    const first = await next(relay);
    const reply = request(relayed, "own");
    const second = await next(relay);
    for (let queued = 0; queued < admissionPolicies.core.maxQueued; queued++)
      takeQuery(Object.create(first, { reply: { value: `_R_.queued.${queued}` } }));
    arrived.length = 0;
    forward(first, second);
    forward(second, second);
    await echo();
    assert.equal(fieldsOf(fieldsOf(unwrap(unpack((await reply).data))).fault).code, "UNAVAILABLE");
    assert.deepEqual(arrived, [], "the rejected request was not executed");
    first.respond(pack({}));
    await other;
  });

  it("are delivered normally for a subject that contains a carriage return", async () => {
    const login = { servers: engine.coreServers, ...engine.credentials.client };
    const replies: number[] = [];
    const socket = await SocketClient.open(login, (id) => void replies.push(id));
    socket.send(socket.prepare("foreshard.query.rows.g\ret", pack({})), 7);
    await echo();
    assert.equal(await next(replies), 7);
    socket.close();
  });

  it("repeat a plain client's tag, wherever it is among the headers", async () => {
    const cases: readonly (readonly [MsgHdrs, string])[] = [
      [headersOf([tagHeader, "t-1"]), "t-1"],
      [headersOf([tagHeader, "t-2"]), "t-2"],
      [headersOf(["Other", "x"], [tagHeader.toLowerCase(), "t-3"]), "t-3"],
      [headersOf(), "none"],
    ];
    for (const [named, tag] of cases) {
      const reply = request(routed, "a", named);
      await echo();
      assert.equal((await reply).headers?.get(tagHeader), tag);
    }
    const discovery = await plain.request("$SRV.PING", "", { timeout: hangMs });
    assert.equal(discovery.headers?.get(tagHeader), "none");
    for (const tag of ["two words", "größe", "x".repeat(65)]) {
      const reply = await request(routed, "a", headersOf([tagHeader, tag]));
      assert.match(reply.headers?.get("Nats-Service-Error") ?? "", /^UNDECODABLE: Foreshard-Tag must be 1 to 64/);
    }
  });
});

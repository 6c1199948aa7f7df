import { deepStrictEqual, match, notStrictEqual, ok, rejects, strictEqual } from "node:assert";
import { headers, type Msg, type NatsConnection, RequestStrategy, type Status } from "nats";
import type { Engine } from "../../../cluster/nats-server/nats-server.js";
import { until } from "../../../cluster/nats-server/until.js";
import { hangMs } from "../../hang.js";
import { Bench } from "./support.js";

describe("NATS accounts with a service import", () => {
  const bench = new Bench();
  let engine: Engine;
  let core: NatsConnection;
  let client: NatsConnection;
  let asked: Msg[] = [];
  const reader = { user: "reader", pass: "reader-secret", publish: ["foreshard.query.orders.get"] };

  before(async () => {
    engine = await bench.engine({ seats: [reader], streamImports: "none" });
    core = await bench.connection(engine, "core");
    client = await bench.connection(engine, "client");
    const manager = await core.jetstreamManager();
    await manager.streams.add({ name: "FORESHARD_LOG_0", subjects: ["foreshard.log.0.*"] });
    const service = await core.services.add({ name: "foreshard-router", version: "1.0.0" });
    service.addEndpoint("query", {
      subject: "foreshard.query.*.*",
      handler: (_error, message) => {
        asked.push(message);
        message.respond("answered");
      },
    });
    await core.flush();
  });
  beforeEach(() => {
    asked = [];
  });
  after(() => bench.close());

  /** Asynchronous errors that the server sends to this connection. */
  function refusals(connection: NatsConnection): string[] {
    const seen: string[] = [];
    void (async () => {
      for await (const status of connection.status() as AsyncIterable<
        Status & { permissionContext?: { subject: string } }
      >) {
        if (status.permissionContext !== undefined) seen.push(status.permissionContext.subject);
      }
    })();
    return seen;
  }

  async function stored(): Promise<number> {
    return (await (await core.jetstreamManager()).streams.info("FORESHARD_LOG_0")).state.messages;
  }

  it("answers a client that uses the default inbox prefix", async () => {
    strictEqual((await client.request("foreshard.query.orders.get", "?")).string(), "answered");
    const { connect } = await import("nats");
    const pasted = new URL(engine.clientUrl);
    const plain = await connect({ servers: pasted.host, user: pasted.username, pass: pasted.password });
    try {
      strictEqual((await plain.request("foreshard.query.orders.get", "?")).string(), "answered");
    } finally {
      await plain.close();
    }
  });

  it("lets a client discover the micro services of the actors", async () => {
    const names: string[] = [];
    for await (const info of await client.services
      .client({ strategy: RequestStrategy.JitterTimer, maxWait: 300, jitter: 100 })
      .info())
      names.push(info.name);
    deepStrictEqual(names, ["foreshard-router"]);
  });

  it("sets the caller's identity header, overwriting the client's value", async () => {
    const forged = headers();
    forged.append("Nats-Request-Info", JSON.stringify({ acc: "EDGE", user: "somebody-else" }));
    forged.append("Nats-Request-Info", JSON.stringify({ acc: "EDGE", user: "another" }));
    await client.request("foreshard.query.orders.get", "?", { headers: forged, timeout: 2000 });
    strictEqual(asked.length, 1);
    const stamps = asked[0]?.headers?.values("Nats-Request-Info") ?? [];
    deepStrictEqual(
      stamps.map((stamp) => JSON.parse(stamp).user),
      ["client"],
    );
  });

  it("rewrites a reply subject that names an internal subject, so that nothing reaches the log", async () => {
    client.publish("foreshard.query.orders.get", "?", { reply: "foreshard.log.0.1" });
    await client.flush();
    ok(await until(() => asked.length === 1, hangMs), "the request did not arrive, so nothing was judged");
    match(asked[0]?.reply ?? "", /^_R_\./);
    await core.flush();
    strictEqual(await stored(), 0);
    await core.jetstream().publish("foreshard.log.0.1", "by an actor");
    strictEqual(await stored(), 1);
    await (await core.jetstreamManager()).streams.purge("FORESHARD_LOG_0");
  });

  it("lets a client subscribe to events but not publish them", async () => {
    const heard: string[] = [];
    client.subscribe("foreshard.event.>", { callback: (_error, message) => heard.push(message.string()) });
    await client.flush();
    client.publish("foreshard.event.move", "by a client");
    await client.flush();
    core.publish("foreshard.event.move", "by an actor");
    await core.flush();
    ok(await until(() => heard.length > 0, hangMs), "the event did not arrive");
    deepStrictEqual(heard, ["by an actor"]);
  });

  it("denies clients all internal subjects", async () => {
    const seen = refusals(client);
    for (const subject of [
      "foreshard.log.0.1",
      "foreshard.node.n1.exec",
      "foreshard.control.0.admin",
      "$SYS.REQ.SERVER.PING",
    ]) {
      client.publish(subject, "!");
    }
    for (const subject of ["foreshard.log.>", "foreshard.query.>", "_R_.>", "$SYS.>", "_INBOX_core.>", ">"]) {
      client.subscribe(subject, { callback: () => undefined });
    }
    await client.flush();
    ok(await until(() => seen.length >= 10, hangMs), `only ${seen.length} refusals of 10: ${seen.join(", ")}`);
    strictEqual(await stored(), 0);
    await rejects(client.jetstreamManager({ timeout: 1000 }));
  });

  it("restricts an added user to the granted subjects", async () => {
    const granted = await bench.connection(engine, reader);
    strictEqual((await granted.request("foreshard.query.orders.get", "?")).string(), "answered");
    strictEqual(JSON.parse(asked[0]?.headers?.get("Nats-Request-Info") ?? "{}").user, "reader");
    await rejects(granted.request("foreshard.query.orders.put", "?", { timeout: 500 }));
    const seen = refusals(granted);
    granted.subscribe("_INBOX_client.>", { callback: () => undefined });
    granted.subscribe("_R_.>", { callback: () => undefined });
    await granted.flush();
    ok(await until(() => seen.length === 2, hangMs));
  });

  it("replies privately to a plain NATS client without an inbox prefix", async () => {
    const { connect } = await import("nats");
    const plain = (user: string, pass: string) => connect({ servers: [...engine.coreServers], user, pass });
    const [own, other] = [await plain(reader.user, reader.pass), await bench.connection(engine, "client")];
    bench.last(() => own.close());
    const heard: string[] = [];
    other.subscribe("_INBOX.>", { callback: (error, msg) => void (error === null && heard.push(msg.subject)) });
    await other.flush();
    strictEqual((await own.request("foreshard.query.orders.get", "?")).string(), "answered");
    await other.flush();
    deepStrictEqual(heard, []);
  });

  it("refuses a wrong password and no password", async () => {
    const { connect } = await import("nats");
    await rejects(connect({ servers: [...engine.coreServers], user: "client", pass: "guess", reconnect: false }));
    await rejects(connect({ servers: [...engine.coreServers], reconnect: false }));
    notStrictEqual(engine.credentials.core.pass, engine.credentials.client.pass);
  });
});

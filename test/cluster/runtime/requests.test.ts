import assert from "node:assert/strict";
import { headers } from "nats";
import { createRequests, type Requests } from "../../../cluster/runtime/requests.js";
import { fault } from "../../../src/base/kernel/fault.js";
import { unpack } from "../../../src/base/kernel/msgpack.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { hangMs } from "../../hang.js";
import { unwrap, WorldBench } from "./support.js";

describe("a host with a separate connection for clients", () => {
  const bench = new WorldBench();
  after(() => bench.close());

  it("rejects their requests there in each one's encoding, and reaches nodes without it", async () => {
    const engine = await bench.engine();
    const [connection, clients, other] = [await bench.link(engine), await bench.link(engine), await bench.link(engine)];
    const router = createRequests({
      connection,
      clients,
      inbox: bench.inbox(connection),
      request: () => assert.fail(),
    });
    const node: Requests = createRequests({
      connection: other,
      inbox: bench.inbox(other),
      request: (_, { from }) => node.reply(from, "served"),
    });
    bench.last(async () => router.close());
    const rejection = Object.freeze({ fault: fault("OVERLOADED", "busy") });
    router.subscribePublic(subjects.queries, (incoming) => router.rejectEarly(incoming, () => rejection));
    node.openEndpoint({ subject: subjects.exec("n1"), actor: "node" });
    await Promise.all([clients.nats.flush(), other.nats.flush()]);

    const client = await bench.connection(engine, "client");
    for (const [tag, isJson] of [true, false, true, false].entries()) {
      const named = headers();
      named.set("Foreshard-Tag", String(tag));
      if (isJson) named.set("Content-Type", "application/json");
      const reply = await client.request(subjects.query("t", "get"), "not decoded", {
        timeout: hangMs,
        headers: named,
      });
      assert.deepEqual(isJson ? reply.json() : unwrap(unpack(reply.data)), rejection);
      assert.equal(reply.headers?.get("Foreshard-Tag"), String(tag));
    }
    assert.equal(connection.nats.stats().outMsgs, 0);

    const outcome = new Promise((resolve) => router.ask(subjects.exec("n1"), {}, hangMs, resolve));
    await clients.close();
    assert.deepEqual(await outcome, { kind: "answer", body: "served" });
  });
});

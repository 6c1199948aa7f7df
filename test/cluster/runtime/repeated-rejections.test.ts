// Early shedding on a real server: copied rejections must equal those of the ordinary path.

import assert from "node:assert/strict";
import { headers, type Msg, type NatsConnection } from "nats";
import { rejections } from "../../../actors/router/overload/rejections.js";
import { openService } from "../../../cluster/host/api/service.js";
import { createRequests, type Requests } from "../../../cluster/runtime/requests.js";
import { unpack } from "../../../src/base/kernel/msgpack.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { hangMs } from "../../hang.js";
import { unwrap, WorldBench } from "./support.js";

const get = subjects.query("rows", "get");
const ping = subjects.cluster("ping");
const ann = { user: "ann", pass: "ann-secret", publish: [subjects.everyQuery] };
const count = 600;
const served = { served: true };
const cycle = [rejections.router, rejections.node, undefined, rejections.router, rejections.router];
const repeat = <T>(make: (at: number) => T): T[] => Array.from({ length: count }, (_, at) => make(at));
const bodyOf = (msg: Msg): unknown => (msg.headers?.has("Content-Type") ? msg.json() : unwrap(unpack(msg.data)));

interface Sent {
  readonly reply: string;
  readonly subject?: string;
  readonly header?: readonly [string, string] | undefined;
}

/** Sends the requests in one write, and returns their replies in order. */
async function exchange(client: NatsConnection, requests: readonly Sent[]): Promise<Msg[]> {
  const replies: Msg[] = [];
  const subscription = client.subscribe("_INBOX.t.>", { callback: (_error, msg) => void replies.push(msg) });
  for (const { reply, subject = get, header } of requests) {
    const named = headers();
    if (header !== undefined) named.set(...header);
    client.publish(subject, "", header === undefined ? { reply } : { reply, headers: named });
  }
  await client.request(ping, "", { timeout: hangMs });
  subscription.unsubscribe();
  return replies;
}

describe("repeated rejections", () => {
  const bench = new WorldBench();
  const calls = { delivered: 0, decided: 0 };
  let flooder: NatsConnection;
  let other: NatsConnection;

  before(async () => {
    const engine = await bench.engine({ seats: [ann] });
    const connection = await bench.link(engine);
    const ports = { connection, inbox: bench.inbox(connection) };
    const requests: Requests = createRequests({ ...ports, request: (_, { from }) => requests.reply(from, served) });
    const shedding = {
      mayShed: (subject: string) => ++calls.delivered > 0 && subject === get,
      shedEarly: (user: string) => (user === ann.user ? cycle[calls.decided++ % cycle.length] : undefined),
    };
    openService({ ...ports, requests, shedding, actor: "router", id: "r1", version: "0", log() {} });
    bench.last(async () => requests.close());
    await connection.nats.flush();
    flooder = await bench.connection(engine, ann);
    other = await bench.connection(engine, "client");
    await exchange(flooder, []);
  });
  beforeEach(() => void Object.assign(calls, { delivered: 0, decided: 0 }));
  after(() => bench.close());

  it("decide each request once, and answer in its encoding without delivering it", async () => {
    const json = ["Content-Type", "application/json"] as const;
    const requests = repeat((at) => ({ reply: `_INBOX.t.${at}`, header: at % 2 === 0 ? json : undefined }));
    const replies = await exchange(flooder, requests);
    assert.equal(replies.length, count);
    for (const [at, msg] of replies.entries()) {
      const rejection = cycle[at % cycle.length];
      assert.deepEqual([msg.subject, bodyOf(msg)], [`_INBOX.t.${at}`, rejection ?? served]);
      assert.equal(msg.headers?.has(json[0]) === true, at % 2 === 0);
      assert.equal(msg.headers?.get("Nats-Service-Error-Code") === "503", rejection !== undefined);
    }
    assert.ok(calls.delivered < count / 2, `${calls.delivered} were delivered`);
  });

  it("spare other users and other subjects", async () => {
    const requests = repeat((at) => ({ reply: `_INBOX.t.${at}`, subject: at % 2 === 0 ? get : ping }));
    const [own, others] = await Promise.all([exchange(flooder, requests), exchange(other, requests)]);
    const spared = [...own.filter((_, at) => at % 2 === 1), ...others];
    assert.deepEqual(spared.map(bodyOf), Array(1.5 * count).fill(served));
  });

  it("repeat each request's own tag", async () => {
    const requests = repeat((at): Sent => ({ reply: "_INBOX.t.0", header: ["Foreshard-Tag", `${at}`] }));
    const tags = (await exchange(flooder, requests)).map((msg) => msg.headers?.get("Foreshard-Tag"));
    assert.deepEqual(tags, repeat(String));
  });

  it("answer valid inboxes only", async () => {
    const inboxes = ["_INBOX.t.a", "_INBOX.t.größe", "_INBOX.t..a", "_INBOX.t.a.", `_INBOX.t.${"x".repeat(2000)}`, ""];
    const requests = repeat((at) => ({ reply: inboxes[at % inboxes.length] ?? "" }));
    const answered = (await exchange(flooder, requests)).map(({ subject }) => ({ reply: subject }));
    assert.deepEqual(
      answered,
      requests.filter((_, at) => at % inboxes.length < 2),
    );
  });
});

// Requests and replies that cross accounts as stream imports, on real servers with the production permissions.

import assert from "node:assert/strict";
import { ErrorCode, headers, type Msg } from "nats";
import { openService } from "../../../cluster/host/api/service.js";
import type { EdgeUser } from "../../../cluster/nats-server/accounts.js";
import type { Engine } from "../../../cluster/nats-server/nats-server.js";
import { until } from "../../../cluster/nats-server/until.js";
import { type Connection, openConnection } from "../../../cluster/runtime/connection.js";
import { createRequests, type Requests } from "../../../cluster/runtime/requests.js";
import { returnAddress } from "../../../cluster/runtime/return-address.js";
import type { Request } from "../../../src/base/kernel/effect.js";
import { pack, unpack } from "../../../src/base/kernel/msgpack.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { hangMs } from "../../hang.js";
import { unwrap, WorldBench } from "./support.js";

const get = subjects.query("rows", "get");
const timeout = hangMs;
const userNamed = (user: string): EdgeUser => ({ user, pass: `${user}-secret`, publish: [subjects.everyQuery] });
const ann = userNamed("ann");
const bodyOf = ({ data }: Msg): unknown => unwrap(unpack(data));

for (const servers of [1, 3] as const)
  describe(`stream imports on ${servers} server(s)`, function () {
    this.timeout(4 * hangMs);
    const bench = new WorldBench();
    const held: Request[] = [];
    const hostErrors: string[] = [];
    let engine: Engine;
    let host: Connection;
    let router: Requests;
    let closeService: () => Promise<void>;

    before(async () => {
      engine = await bench.engine({ servers, seats: [ann] });
      const address = { servers: engine.coreServers.slice(0, 1), ...engine.credentials.router };
      host = unwrap(await openConnection({ address, name: "router", waitOnFirstConnect: false }));
      host.onError((what) => hostErrors.push(what));
      host.onChange(() => hostErrors.push("disconnected"));
      const ports = { connection: host, inbox: bench.inbox(host) };
      const request = (_actor: string, one: Request): void =>
        one.body === "hold" ? void held.push(one) : router.reply(one.from, one.user);
      router = createRequests({ ...ports, request });
      const service = openService({ ...ports, requests: router, actor: "router", id: "r1", version: "0", log() {} });
      router.onReply(service.replied);
      closeService = service.close;
      bench.last(async () => {
        router.close();
        await host.close();
      });
      for (const login of ["client", ann] as const) {
        const client = await connect(login);
        assert.ok(await until(() => client.request(get, pack(0), { timeout }).then(Boolean, () => false), hangMs));
      }
    });
    afterEach(() => assert.deepEqual(hostErrors, []));
    after(() => bench.close());

    /** In a cluster, connects to a server other than the router's. */
    const connect = (login: "client" | EdgeUser) =>
      bench.connection({ ...engine, coreServers: engine.coreServers.slice(-1) }, login);

    async function nextHeld(): Promise<Request> {
      await until(() => held.length > 0, hangMs);
      return held.shift() ?? assert.fail("no request arrived");
    }

    async function listen(login: "client" | EdgeUser) {
      const client = await connect(login);
      const replies: unknown[] = [];
      client.subscribe("_INBOX.>", { callback: (error, msg) => void (error ?? replies.push(bodyOf(msg))) });
      /** Replies arrive in order, so one more round trip collects all earlier ones. */
      const received = () => client.request(get, pack(0), { timeout }).then(() => replies);
      return { client, received };
    }

    it("keep the client's inbox, and separate users who choose the same one", async () => {
      const users = [await listen("client"), await listen(ann)];
      for (const { client } of users) client.publish(get, pack("hold"), { reply: "_INBOX.same" });
      for (const { from, subject, user } of [await nextHeld(), await nextHeld()]) {
        assert.equal(subject, get);
        assert.match(returnAddress(from)?.subject ?? "", /\._INBOX\.same$/);
        router.reply(from, user);
      }
      assert.deepEqual(await Promise.all(users.map(({ received }) => received())), [["client"], ["ann"]]);
    });

    it("reply to inboxes that were created together with their request", async () => {
      const client = await connect(ann);
      for (let round = 0; round < 50; round++) {
        const replies = Array.from({ length: 20 }, () => client.request(get, pack(0), { timeout, noMux: true }));
        assert.deepEqual((await Promise.all(replies)).map(bodyOf), Array(20).fill("ann"));
      }
    });

    it("ignore an identity header from the client", async () => {
      const forged = headers();
      forged.set("Nats-Request-Info", JSON.stringify({ acc: "EDGE", user: "client" }));
      assert.equal(bodyOf(await (await connect(ann)).request(get, pack(0), { timeout, headers: forged })), "ann");
    });

    it("discard replies to subjects that are not the client's inbox", async () => {
      const [sender, other] = [await listen(ann), await listen("client")];
      const tooLong = `_INBOX.${"x".repeat(4050)}`;
      for (const reply of ["foreshard.log.0.1", get, "foreshard.reply.EDGE.client._INBOX.a", "_INBOX..a", tooLong]) {
        sender.client.publish(get, pack("hold"), { reply });
        router.reply((await nextHeld()).from, "hold");
      }
      assert.deepEqual([await sender.received(), await other.received(), held], [[], [], []]);
    });

    it("pass a reply subject with a carriage return to a node without breaking a route", async () => {
      const connection = await bench.link({ ...engine, coreServers: engine.coreServers.slice(0, 1) });
      const bodies: unknown[] = [];
      const request = (_actor: string, { body }: Request): void => void bodies.push(body);
      const node = createRequests({ connection, inbox: bench.inbox(connection), request });
      node.openEndpoint({ subject: subjects.directs("read", "n1"), actor: "node", isPublic: true });
      await connection.nats.flush();
      const { client, received } = await listen(ann);
      await received();
      for (const reply of ["\r", "_INBOX.a\rb"])
        client.publish(subjects.direct("rows", "read", "n1"), pack(reply), { reply });
      assert.ok(await until(() => bodies.includes("_INBOX.a\rb"), hangMs));
      node.close();
    });

    it("audit the outcome of each request that shares a reply subject", async () => {
      const core = await bench.connection({ ...engine, coreServers: engine.coreServers.slice(0, 1) }, "core");
      const notes: Record<string, string>[] = [];
      core.subscribe(subjects.audit, { callback: (error, msg) => void (error ?? notes.push(msg.json())) });
      await core.flush();
      const client = await connect(ann);
      const ops = ["createTable", "dropTable"];
      for (const op of ops) client.publish(subjects.cluster(op), pack("hold"), { reply: "_INBOX.same" });
      for (const { from } of [await nextHeld(), await nextHeld()]) router.reply(from, {});
      await until(() => notes.length === 4, hangMs);
      assert.deepEqual(
        notes.map(({ phase, op, user, account }) => [phase, op, user, account]),
        ["asked", "decided"].flatMap((phase) => ops.map((op) => [phase, op, "ann", "CLIENT_0"])),
      );
    });

    it("report no responders when the last router has stopped", async () => {
      await closeService();
      for (const login of ["client", ann] as const) {
        const client = await connect(login);
        const code = () => client.request(get, pack(0), { timeout: 200 }).catch((error) => error.code);
        assert.ok(await until(async () => (await code()) === ErrorCode.NoResponders, hangMs));
      }
    });
  });

import assert from "node:assert/strict";
import { crc32 } from "node:zlib";
import { connect, headers, type Msg, type NatsConnection } from "nats";
import { checksumHeader, checksumOf } from "../../../cluster/runtime/checksum.js";
import { openConnection } from "../../../cluster/runtime/connection.js";
import { createRequests, type Requests } from "../../../cluster/runtime/requests.js";
import type { AskOutcome } from "../../../src/base/kernel/effect.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { hangMs } from "../../hang.js";
import { DamagingProxy, flipBit, type Passing } from "./damaging-proxy.js";
import { unwrap, WorldBench } from "./support.js";

const subject = "foreshard.query.rows.put";
const isRequest = ({ isToServer }: Passing): boolean => isToServer;
const isReply = ({ isToServer }: Passing): boolean => !isToServer;

describe("checksum", () => {
  it("is the standard CRC-32 of the context and the body", () => {
    const text = "123456789";
    for (const cut of [0, 4, 9])
      assert.equal(checksumOf(Buffer.from(text.slice(cut)), text.slice(0, cut)), "crc32=cbf43926");
  });
});

for (const streamImports of ["all", "none"] as const)
  describe(`damaged messages through a ${streamImports === "all" ? "stream" : "service"} import`, () => {
    const bench = new WorldBench();
    const executed: unknown[] = [];
    let proxy: DamagingProxy;
    let library: Requests;
    let plain: NatsConnection;

    before(async () => {
      const engine = await bench.engine({ streamImports });
      const connection = await bench.link(engine);
      const host: Requests = createRequests({
        connection,
        inbox: bench.inbox(connection),
        request(_actor, { from, body }) {
          executed.push(body);
          host.reply(from, body);
        },
      });
      host.openEndpoint({ subject, actor: "echo", isPublic: true });
      await connection.nats.flush();
      proxy = new DamagingProxy(engine.servers()[0]?.port ?? 0);
      const address = { servers: [await proxy.listen()], ...engine.credentials.client };
      const client = unwrap(await openConnection({ address, name: "client", waitOnFirstConnect: false }));
      library = createRequests({ connection: client, inbox: bench.inbox(client), request: () => undefined });
      plain = await connect(address);
      for (const opened of [proxy, client, plain]) bench.last(() => opened.close());
    });
    beforeEach(() => {
      executed.length = 0;
      proxy.tamper = () => undefined;
    });
    after(() => bench.close());

    const ask = (text: string): Promise<AskOutcome> =>
      new Promise((resolve) => library.ask(subject, { text }, hangMs, resolve));
    const body = pack({ text: "plain" });
    function request(fields: Record<string, string>): Promise<Msg> {
      const named = headers();
      for (const [name, value] of Object.entries(fields)) named.set(name, value);
      return plain.request(subject, body, { headers: named, timeout: hangMs });
    }

    /** Damages the end of the body, together with each earlier byte in turn, or with everything from that byte on. */
    async function withEachDamage(matches: (message: Passing) => boolean, check: () => Promise<void>): Promise<void> {
      for (const isWiped of [false, true])
        for (let at = 0, size = 2; at < size - 1; at++) {
          proxy.damageNext(matches, ({ payload, body }) => {
            size = payload.length;
            if (isWiped) payload.fill("x", at, Math.max(at, size - body.length));
            else flipBit(payload, at, at % 8);
            flipBit(payload, size - 1);
          });
          await check();
        }
    }

    it("are not executed, whichever header is damaged too", async () => {
      await withEachDamage(isRequest, async () => assert.deepEqual(await ask("mine"), { kind: "timeout" }));
      assert.deepEqual(executed, []);
    });

    it("are not returned, whichever header is damaged too", async () => {
      await withEachDamage(isReply, async () => assert.deepEqual(await ask("mine"), { kind: "timeout" }));
      assert.ok(executed.length > 100);
    });

    it("include the whole payload of another message", async () => {
      for (const matches of [isRequest, isReply]) {
        let other = Buffer.alloc(0);
        proxy.damageNext(matches, ({ payload }) => {
          other = Buffer.from(payload);
        });
        assert.deepEqual(await ask("hers"), { kind: "answer", body: { text: "hers" } });
        proxy.damageNext(matches, ({ payload }) => other.copy(payload));
        assert.deepEqual(await ask("mine"), { kind: "timeout" });
      }
      // A service import replaces the reply subject, so there the host sees a duplicate of the other request.
      const duplicates = streamImports === "none" ? [{ text: "hers" }] : [];
      assert.deepEqual(executed, [...duplicates, { text: "hers" }, { text: "hers" }, { text: "mine" }]);
    });

    it("are rejected for a plain client that sends a checksum", async () => {
      await withEachDamage(isRequest, async () => {
        const reply = await request({ [checksumHeader]: checksumOf(body) });
        assert.match(reply.headers?.get("Nats-Service-Error") ?? "", /^UNAVAILABLE: .*damaged|^UNDECODABLE: .*headers/);
      });
      assert.deepEqual(executed, []);
    });

    it("can be detected by a plain client that asks for a checksum", async () => {
      const sumOf = (tag: string): string =>
        `crc32=${crc32(Buffer.concat([Buffer.from(tag), body]))
          .toString(16)
          .padStart(8, "0")}`;
      const replied = async (fields: Record<string, string>) =>
        (await request(fields)).headers?.get(checksumHeader) ?? "";
      assert.equal(await replied({ "foreshard-checksum": sumOf("").toUpperCase() }), sumOf(""));
      assert.equal(await replied({ [checksumHeader]: "reply", "Foreshard-Tag": "t-1" }), sumOf("t-1"));
      assert.equal(await replied({ Other: "x" }), "");
    });
  });

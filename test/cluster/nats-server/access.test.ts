import { deepStrictEqual, match, ok, strictEqual } from "node:assert";
import { writeFile } from "node:fs/promises";
import type { Socket } from "node:net";
import { join } from "node:path";
import { accessToExternal } from "../../../cluster/nats-server/access.js";
import type { Engine } from "../../../cluster/nats-server/nats-server.js";
import { addressOfUrl } from "../../../cluster/runtime/nats-url.js";
import { greeting, rejectLogin, relayAfter } from "./relay.js";
import { Bench, faultOf, unwrap } from "./support.js";

describe("external NATS servers", () => {
  const bench = new Bench();
  let engine: Engine;
  let server = "";
  before(async () => {
    engine = await bench.engine();
    server = `nats://${engine.coreServers[0]}`;
  });
  after(() => bench.close());

  async function file(content: string): Promise<string> {
    const path = join(await bench.folder(), "creds");
    await writeFile(path, content);
    return path;
  }

  it("are joined with an internal user and a client user from a JSON file", async () => {
    const { core, client } = engine.credentials;
    const access = unwrap(
      await accessToExternal({ url: server, creds: await file(JSON.stringify({ ...core, client })) }),
    );
    strictEqual(access.natsUrl, engine.clientUrl);
    deepStrictEqual(new Set(Object.values(access.inner).map(({ user }) => user)), new Set([core.user]));
    strictEqual(access.client.inboxPrefix, client.inboxPrefix);
    strictEqual(access.copies, 1);
    deepStrictEqual(access.servers(), []);
    ok(!(await access.restartServer(0)).ok);
  });

  it("are rejected with a reason if unusable", async () => {
    const { client } = engine.credentials;
    const cases: readonly (readonly [string, string | undefined, string, RegExp])[] = [
      ["http://127.0.0.1", undefined, "CONFIG", /not a NATS address/],
      ["nats://127.0.0.1:1", undefined, "ENGINE", /could be reached/],
      [server, undefined, "FORBIDDEN", /Authorization/i],
      [server, "/nowhere/creds", "CONFIG", /cannot be read/],
      [server, await file("{}"), "CONFIG", /user is missing/],
      [engine.clientUrl, undefined, "ENGINE", /JetStream/],
      [server, await file(JSON.stringify(client)), "ENGINE", /JetStream/],
    ];
    for (const [url, creds, code, words] of cases) {
      const refused = faultOf(await accessToExternal({ url, creds }));
      strictEqual(refused.code, code, `${url} ${creds}`);
      match(refused.message, words);
    }
  });

  const duringReload: Record<string, (socket: Socket) => void> = {
    "a dropped connection": (socket) => socket.end(greeting),
    "a rejected login": rejectLogin,
    "no responders for JetStream": (socket) => {
      let sid = "";
      socket.write(greeting);
      socket.on("data", (data) => {
        const text = data.toString();
        if (text.includes("PING")) socket.write("PONG\r\n");
        sid = /SUB \S+ (\d+)/.exec(text)?.[1] ?? sid;
        const replyTo = /PUB \$JS\.API\.INFO (\S+)/.exec(text)?.[1];
        if (replyTo !== undefined) socket.write(`HMSG ${replyTo} ${sid} 16 16\r\nNATS/1.0 503\r\n\r\n\r\n`);
      });
    },
  };
  for (const [symptom, first] of Object.entries(duringReload))
    it(`are joined although a configuration reload causes ${symptom}`, async () => {
      const creds = await file(JSON.stringify(engine.credentials.core));
      const access = unwrap(await accessToExternal({ url: await relayAfter(bench, server, first), creds, copies: 1 }));
      strictEqual(access.source, "external");
    });

  it("can be addressed in all common notations", () => {
    const read = (text: string) => unwrap(addressOfUrl(text));
    deepStrictEqual(read("localhost"), { servers: ["localhost:4222"], inboxPrefix: "_INBOX" });
    deepStrictEqual(read("nats://a:b%40c@h:1, nats://h2:2"), {
      servers: ["h:1", "h2:2"],
      inboxPrefix: "_INBOX",
      user: "a",
      pass: "b@c",
    });
    for (const text of ["", ",", "nats://", "ftp://x", "h:port"]) ok(!addressOfUrl(text).ok, text);
  });
});

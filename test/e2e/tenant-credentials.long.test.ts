// Tenant credentials on real NATS servers: logins, permissions, the library and the commands.
// `actors/node/credentials.test.ts` has the cases for rows.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { connect as connectNats, type NatsConnection } from "nats";
import { faultIn } from "../../actors/router/faults.js";
import { type Client, connect, type TenantLogin } from "../../cluster/client/index.js";
import { maxTenantSubscriptions } from "../../cluster/nats-server/accounts.js";
import { until } from "../../cluster/nats-server/until.js";
import { dataOperationNames } from "../../src/api/protocol/data-operations.js";
import { credentialOf, tenantUserOf } from "../../src/api/tenant/credential.js";
import { pack, unpack } from "../../src/base/kernel/msgpack.js";
import { hangMs } from "../hang.js";
import { must } from "../results.js";
import { requestsOn } from "../src/api/tenant/requests.js";
import { GuardedCluster } from "./guarded-cluster.js";

const program = new URL("../../scripts/foreshard.js", import.meta.url).pathname;

for (const natsServers of [1, 3])
  describe(`tenant credentials on ${natsServers} NATS server(s)`, function () {
    this.timeout(180_000);
    const bench = new GuardedCluster();
    const opened: { close(): Promise<unknown> }[] = [];

    const issue = (tenant: string, more = {}) => bench.client.admin.addTenantCredential({ tenant, ...more });
    async function library(login: TenantLogin): Promise<Client> {
      const client = await connect(login);
      opened.push(client);
      return client;
    }
    async function plain({ servers, user, pass, inboxPrefix }: TenantLogin): Promise<NatsConnection> {
      const nats = await connectNats({ servers: [...servers], user, pass, inboxPrefix, reconnect: false });
      opened.push(nats);
      return nats;
    }
    async function codeOf(nats: NatsConnection, subject: string, body: object): Promise<string> {
      const { data } = await nats.request(subject, pack(body), { timeout: hangMs });
      return faultIn(must(unpack(data)))?.code ?? "ok";
    }
    const cli = async (...words: string[]): Promise<string> => {
      const env = { ...process.env, FORESHARD_URL: bench.cluster.natsUrl };
      return (await promisify(execFile)(process.execPath, [program, ...words], { env })).stdout;
    };

    before(async () => {
      await bench.begin({ nodes: 1, forecasters: 0, natsServers });
      const key = { partition: "string", sort: "string" } as const;
      await bench.client.admin.createTable({ name: "notes", key, tenantKey: "prefix:/", fragments: 4, schema: {} });
      await bench.client.table("notes").put(["rival/1", "row"], { secret: "of the rival" });
    });
    afterEach(async () => {
      await Promise.all(opened.splice(0).map((one) => one.close()));
      await bench.assertUnharmed();
    });
    after(() => bench.close());

    it("allow each operation on own rows only, until they are revoked", async () => {
      const login = await issue("acme");
      const nats = await plain(login);
      const send = (op: (typeof dataOperationNames)[number], tenant: string) =>
        codeOf(nats, `${login.subjectPrefix}.notes.${op}`, requestsOn("notes", `${tenant}/1`, tenant)[op]);
      for (const op of dataOperationNames) {
        await bench.client.table("notes").put(["acme/1", "row"], {});
        // A schema check names no rows.
        const expected = ["ok", op === "checkSchema" ? "ok" : "FORBIDDEN"];
        assert.deepEqual([await send(op, "acme"), await send(op, "rival")], expected, op);
      }
      await bench.client.admin.revokeTenantCredentials({ tenant: "acme", id: login.id });
      for (const op of dataOperationNames) assert.equal(await send(op, "acme"), "FORBIDDEN", op);
      await assert.rejects(connect(login), { code: "FORBIDDEN" });
      assert.deepEqual((await bench.client.table("notes").get(["rival/1", "row"]))?.doc, { secret: "of the rival" });
    });

    it("work with the library, including transaction functions and watches", async () => {
      const db = await library(await issue("böse <b>*.>"));
      const notes = db.table("notes");
      const batches = notes.watch().batches();
      await batches.next();
      await db.transact(async (tx) => {
        const row = await tx.table("notes").get(["böse <b>*.>/1", "a"]);
        await tx.table("notes").put(["böse <b>*.>/2", "a"], { found: row !== null, at: new Date(0) });
      });
      assert.deepEqual(
        (await notes.page()).rows.map(({ doc }) => doc),
        [{ found: false, at: new Date(0) }],
      );
      assert.equal((await batches.next()).value?.changes.length, 1);
      await assert.rejects(notes.get(["rival/1", "row"]), { code: "FORBIDDEN" });
      await assert.rejects(db.cluster.tables(), { code: "FORBIDDEN" });
    });

    it("limit the subscriptions of each connection", async () => {
      const login = await issue("acme");
      const [first, second] = [await plain(login), await plain(login)];
      for (const nats of [first, second]) {
        for (let n = 0; n < maxTenantSubscriptions; n++) nats.subscribe(`${login.inboxPrefix}.${n}`);
        await nats.flush();
      }
      first.subscribe(`${login.inboxPrefix}.extra`);
      for await (const { type, data } of first.status())
        if (type === "error") return assert.match(String(data), /PROTOCOL/);
      assert.fail("the server accepted the subscription");
    });

    it("end when they expire", async () => {
      const db = await library(await issue("brief", { ttlMs: 5000 }));
      const attempt = () =>
        db
          .table("notes")
          .get(["brief/1", "a"])
          .then(
            () => "",
            (error: Error) => error.message,
          );
      assert.ok(await until(async () => /has expired/.test(await attempt()), hangMs, 200));
      await assert.rejects(connect(await issue("brief", { ttlMs: 1 })), { code: "FORBIDDEN" });
    });

    it("cannot be changed by their holder", async () => {
      const login = await issue("acme", { role: "reader" });
      const claims = credentialOf(login.user);
      assert.ok(claims !== undefined);
      for (const change of [{ tenant: "rival" }, { role: "writer" as const }, { expiresAtMs: claims.expiresAtMs + 1 }])
        await assert.rejects(connect({ ...login, user: tenantUserOf({ ...claims, ...change }) }), {
          code: "FORBIDDEN",
        });
      await assert.rejects(connect({ ...login, pass: "wrong" }), { code: "FORBIDDEN" });
    });

    it("cannot use another credential's subjects, or hear its replies", async () => {
      const [acme, rival] = [await issue("acme"), await issue("rival")];
      const [intruder, victim] = [await plain(acme), await plain(rival)];
      const get = { key: ["rival/1", "row"] };
      for (const subject of [`${rival.subjectPrefix}.notes.get`, "foreshard.query.notes.get"])
        await assert.rejects(codeOf(intruder, subject, get), /permissions/i);
      for (const subject of [">", "_INBOX_tenant.>", `${rival.inboxPrefix}.>`, "foreshard.tenant.>"])
        await assert.rejects(intruder.subscribe(subject)[Symbol.asyncIterator]().next(), /permissions/i, subject);
      const planted = victim.subscribe(`${rival.inboxPrefix}.planted`);
      await victim.flush();
      intruder.publish(`${acme.subjectPrefix}._cluster.ping`, pack({}), { reply: `${rival.inboxPrefix}.planted` });
      assert.equal(await codeOf(intruder, `${acme.subjectPrefix}._cluster.ping`, {}), "ok");
      assert.equal(await codeOf(victim, `${rival.subjectPrefix}.notes.get`, get), "ok");
      assert.equal(planted.getReceived(), 0);
    });

    it("survive a reload of the servers", async () => {
      const db = await library(await issue("acme"));
      for (const { pid } of bench.cluster.natsServers()) process.kill(pid, "SIGHUP");
      assert.equal(await db.table("notes").get(["acme/none", "a"], { deadlineMs: hangMs }), null);
    });

    it("are granted and revoked on the command line, and audited without the password", async () => {
      const file = join(await bench.folder(), "acme.json");
      await cli("tenant", "grant", "acme", "--ttl", "7d", "--out", file);
      await cli("put", "notes", '["acme/cli","a"]', '{"n":1}', "--creds", file);
      assert.doesNotMatch(await cli("scan", "notes", "--creds", file), /rival/);
      await cli("tenant", "revoke", "acme");
      await assert.rejects(cli("scan", "notes", "--creds", file));
      const again = await issue("acme");
      assert.equal((await (await library(again)).table("notes").get(["acme/cli", "a"]))?.doc.n, 1);
      const audit = await cli("audit");
      assert.match(audit, /addTenantCredential tenant=acme/);
      assert.ok(!audit.includes(again.pass));
    });

    it("are rejected with the remedy if they cannot be issued", async () => {
      await assert.rejects(issue("x".repeat(600)), { code: "TOO_LARGE" });
      await assert.rejects(issue("acme", { ttlMs: 367 * 86_400_000 }), { code: "BAD_REQUEST" });
      await assert.rejects(issue("acme", { tables: undefined }), { code: "BAD_REQUEST" });
      await assert.rejects(issue(""), { code: "BAD_REQUEST" });
    });
  });

// Users on three NATS servers that Foreshard does not manage, their migration from users.json, and their transfer to
// another cluster.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { connect as connectPlain, type NatsConnection } from "nats";
import { type Client, connect, type SavedLogins, type TenantLogin } from "../../cluster/client/index.js";
import { until } from "../../cluster/nats-server/until.js";
import { startCluster } from "../../cluster/supervisor/cluster.js";
import { decodeOptions } from "../../cluster/supervisor/options.js";
import type { RunningCluster } from "../../cluster/supervisor/running.js";
import { pack } from "../../src/base/kernel/msgpack.js";
import { revocationKey } from "../../src/control/ledger/revocations.js";
import { createCleanup } from "../../tools/lab/live/cleanup.js";
import { currentBuild } from "../../tools/lab/upgrade/release.js";
import { NatsServers } from "../../tools/lab/upgrade/servers.js";
import { hangMs } from "../hang.js";
import { must } from "../results.js";
import { GuardedCluster } from "./guarded-cluster.js";

interface Login {
  readonly user: string;
  readonly pass: string;
}

const slow = { deadlineMs: hangMs };
const small = { nodes: 1, control: 1, forecasters: 0, logGroups: 1, page: "off" };

describe("logins", function () {
  this.timeout(240_000);
  const cleanup = createCleanup();
  const single = new GuardedCluster();
  after(async () => {
    await cleanup.all();
    await single.close();
  });

  async function plain(servers: string, { user, pass }: Login): Promise<NatsConnection> {
    const nats = await connectPlain({ servers, user, pass, reconnect: false, ignoreClusterUpdates: true });
    cleanup.later(() => nats.close());
    return nats;
  }
  const admits = (servers: string, login: Login): Promise<boolean> =>
    plain(servers, login).then(
      (nats) => nats.close().then(() => true),
      (error: unknown) => (/Authorization Violation/i.test(String(error)) ? false : Promise.reject(error)),
    );
  const admitsOnSingle = (...logins: Login[]) =>
    Promise.all(logins.map((login) => admits(new URL(single.cluster.natsUrl).host, login)));

  /** What the first cluster leaves to the second. */
  let lost: { older: SavedLogins; newer: SavedLogins; valid: Login[]; ended: Login[] };

  describe("on several machines", () => {
    let servers: NatsServers;
    let addresses: readonly string[];
    let machines: RunningCluster[];
    let db: Client;
    let shop: Login;

    before(async () => {
      const folder = join(await single.folder(), "machines");
      servers = await NatsServers.start(cleanup, currentBuild, folder);
      addresses = servers.login.servers;
      const [, nats, , creds] = servers.startOptions;
      machines = [];
      for (const machine of ["east", "west"]) {
        const options = { ...small, nats, creds, machine, dataDir: join(folder, machine, "data") };
        const cluster = must(await startCluster(must(decodeOptions(options))));
        cleanup.later(() => cluster.stop());
        machines.push(cluster);
      }
      db = await library(servers.login);
      for (const name of ["orders", "secrets"]) await db.admin.createTable({ name, fragments: 1, ...slow });
    });
    after(() => cleanup.all());

    async function library({ user, pass }: Login, server = addresses[0] ?? ""): Promise<Client> {
      const client = await connect({ servers: server, user, pass, waitMs: hangMs });
      cleanup.later(() => client.close());
      return client;
    }
    const everywhere = (login: Login) => Promise.all(addresses.map((server) => plain(server, login)));
    const allClose = (all: readonly NatsConnection[]) => until(() => all.every((one) => one.isClosed()), hangMs);

    it("limit an added user to its tables on every server, also in transactions", async () => {
      shop = await db.admin.addUser({ user: "shop", role: "writer", tables: ["orders"] });
      for (const server of addresses) {
        const own = await library(shop, server);
        await own.table("orders").put(server, {}, slow);
        await own.transact((tx) => tx.table("orders").put("t", {}), slow);
        await assert.rejects(own.table("secrets").get("a", slow), { code: "FORBIDDEN" });
        await assert.rejects(own.admin.exportLogins(), { code: "FORBIDDEN" });
        await own.close();
      }
      const [nats] = await everywhere(shop);
      const body = pack({ ops: [{ table: "secrets", op: "put", key: "k", doc: {} }] });
      const reply = await nats?.request("foreshard.query._cluster.transact", body, { timeout: hangMs });
      assert.match(reply?.string() ?? "", /FORBIDDEN/);
      assert.deepEqual((await db.cluster.users()).map(Object.keys), [
        ["user", "role", "tables", "reads", "limits", "sinceMs"],
      ]);
    });

    it("close the old password's connections on every server, and no others", async () => {
      const bystanders = await everywhere(await db.admin.addUser({ user: "other", role: "reader" }));
      const [old, before] = [shop, await everywhere(shop)];
      shop = await db.admin.rotateUser("shop");
      for (const server of addresses)
        assert.deepEqual([await admits(server, old), await admits(server, shop)], [false, true]);
      assert.ok(await allClose(before));
      await Promise.all(bystanders.map((one) => one.flush()));
    });

    it("keep every one of concurrent changes, and audit an operator who rotates its own password", async () => {
      const names = ["a", "b", "c", "d", "e", "f"];
      const [first] = await Promise.all(names.map((user) => db.admin.addUser({ user, role: "operator" })));
      assert.equal((await db.cluster.users()).filter(({ user }) => names.includes(user)).length, names.length);
      const own = await library(first ?? assert.fail());
      const renewed = await own.admin.rotateUser("a");
      await own.close();
      assert.equal(await admits(addresses[0] ?? "", renewed), true);
      assert.equal((await db.cluster.audit(10)).acts.find(({ op }) => op === "rotateUser")?.user, "a");
    });

    it("limit a user's connections to all servers together, and its subscriptions", async () => {
      const few = await db.admin.addUser({
        user: "few",
        role: "reader",
        limits: { maxConnections: 2, maxSubscriptions: 2 },
      });
      const [modest, greedy] = [await plain(addresses[0] ?? "", few), await plain(addresses[1] ?? "", few)];
      assert.equal(await admits(addresses[2] ?? "", few), false);
      for (const name of ["a", "b", "c"]) greedy.subscribe(`_INBOX.${name}`);
      assert.ok(await allClose([greedy]));
      await modest.flush();
    });

    it("export only what has changed, and no password", async () => {
      const issue = (tenant: string): Promise<TenantLogin> => db.admin.addTenantCredential({ tenant });
      const [kept, byId, byTenant] = [await issue("acme"), await issue("acme"), await issue("rival")];
      const gone = await db.admin.addUser({ user: "gone", role: "writer" });
      const older = (await db.admin.exportLogins()) ?? assert.fail();
      assert.equal(await db.admin.exportLogins({ unless: older.revision }), undefined);
      await db.admin.revokeTenantCredentials({ tenant: "acme", id: byId.id });
      assert.equal((await db.admin.exportLogins({ unless: older.revision }))?.revocations.length, 1);
      await db.admin.revokeTenantCredentials({ tenant: "rival" });
      await db.admin.removeUser("gone");
      const renewed = await db.admin.rotateUser("shop");
      const newer = (await db.admin.exportLogins({ unless: older.revision })) ?? assert.fail();
      lost = { older, newer, valid: [renewed, kept, await issue("rival")], ended: [shop, gone, byId, byTenant] };
      assert.ok(!JSON.stringify(newer).includes(renewed.pass));
    });

    it("remove a user while a machine is stopped and a server is frozen", async () => {
      const late = await db.admin.addUser({ user: "late", role: "reader" });
      const before = await everywhere(late);
      await machines[1]?.stop();
      const isRemoved = (): Promise<boolean> =>
        db.admin.removeUser("late").then(
          () => true,
          ({ code }) => code === "NOT_FOUND",
        );
      servers.signal(2, "SIGSTOP");
      try {
        assert.ok(await until(isRemoved, 2 * hangMs, 500));
        assert.ok(await allClose(before.slice(0, 2)));
      } finally {
        servers.signal(2, "SIGCONT");
      }
      assert.ok(await allClose(before));
    });
  });

  describe("on one machine", () => {
    const report = { user: "report", pass: "password-from-release-0.3" };
    const pathOf = (name: string): string => join(single.cluster.dataDir, name);
    let added: Login;

    it("keep the passwords that users.json holds", async () => {
      await single.begin(small);
      const line = { ...report, role: "reader", tables: ["kept"], reads: [], limits: {}, seat: 5, sinceMs: 1 };
      await writeFile(pathOf("users.json"), JSON.stringify([line, { ...line, user: "gone-too", seat: 6 }]));
      await single.restart();
      added = await single.client.admin.addUser({ user: "added", role: "reader" });
      await single.client.admin.removeUser("gone-too");
      assert.deepEqual(await admitsOnSingle(report, added), [true, true]);
    });

    it("leave no password on disk", async () => {
      assert.ok(await until(() => !existsSync(pathOf("users.json")), hangMs));
      for (const name of ["logins.json", "nats/0/nats-server.conf"])
        assert.ok(!(await readFile(pathOf(name), "utf8")).includes(report.pass), name);
    });

    it("survive an import from a lost cluster, which an older export does not undo", async () => {
      const { older, newer, valid, ended } = JSON.parse(JSON.stringify(lost)) as typeof lost;
      assert.deepEqual(
        await admitsOnSingle(...valid),
        valid.map(() => false),
      );
      const imported = await single.client.admin.importLogins(newer);
      assert.deepEqual(imported, { users: newer.users.map(({ user }) => user), skipped: [], revocations: 2 });
      const once = (await single.client.admin.exportLogins()) ?? assert.fail();
      const { skipped } = await single.client.admin.importLogins(older);
      assert.deepEqual(
        skipped.map(({ user }) => user),
        ["shop", "gone"],
      );
      await single.client.admin.importLogins(newer);
      assert.equal(await single.client.admin.exportLogins({ unless: once.revision }), undefined);
      assert.deepEqual(await admitsOnSingle(...valid, ...ended), [...valid.map(() => true), ...ended.map(() => false)]);
    });

    it("transfer revocations in several pages, and reject a damaged export as a whole", async () => {
      const { admin } = single.client;
      const revocations = Array.from({ length: 10_500 }, (_, n) => [revocationKey(`t${n}`, undefined), Date.now()]);
      const count = async () => (await admin.exportLogins())?.revocations.length;
      await assert.rejects(admin.importLogins({ ...lost.newer, revocations, users: [{ user: "x" }] }), {
        code: "BAD_REQUEST",
      });
      assert.equal(await count(), 2);
      await admin.importLogins({ ...lost.newer, revocations }, slow);
      assert.equal(await count(), revocations.length + 2);
    });

    it("admit a writer with as many tables as possible", async () => {
      const tables = Array.from({ length: 256 }, (_, n) => `t${n}`.padEnd(64, "x"));
      const wide = await single.client.admin.addUser({ user: "wide", role: "writer", tables });
      assert.deepEqual(await admitsOnSingle(wide), [true]);
    });

    it("refill their stream from the data folder after it was lost", async () => {
      const manager = await (await single.insider()).jetstreamManager();
      await manager.streams.delete("FORESHARD_LOGINS");
      assert.deepEqual(await admitsOnSingle(report), [true]);
      await single.restart();
      await single.client.admin.removeUser("added");
      await single.cluster.stop();
      await rm(pathOf("logins.json"));
      await single.restart();
      assert.deepEqual(await admitsOnSingle(report, added), [true, false]);
    });
  });
});

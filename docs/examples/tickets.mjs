// A ticket service for many tenants, each with its own login, and the way back after deleting the wrong one.
// Run it with `node docs/examples/tickets.mjs`: it starts a temporary cluster. With FORESHARD_URL it uses that one.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { connect, startCluster } from "foreshard";
import { connect as connectNats, headers } from "nats";

const own = process.env.FORESHARD_URL ? undefined : await startCluster({ nodes: 3 });
const url = own?.url ?? process.env.FORESHARD_URL;
const db = await connect(url);
const program = fileURLToPath(new URL("dist/scripts/foreshard.js", import.meta.resolve("foreshard/package.json")));
const env = { ...process.env, FORESHARD_URL: url };
const foreshard = (...words) => promisify(execFile)(process.execPath, [program, ...words], { env });

const key = { partition: "string", sort: "string" };
for (const name of ["members", "tickets"]) await db.admin.createTable({ name, key, tenantKey: "partition" });
await db.admin.createIndex({
  table: "members",
  name: "by-mail",
  fields: ["email"],
  unique: true,
  caseInsensitive: true,
});
await db.admin.createIndex({ table: "tickets", name: "by-priority", fields: ["state", "priority"] });
await db.admin.alterTable({ name: "tickets", ttlMs: 365 * 86_400_000 });

const history = await mkdtemp(join(tmpdir(), "tickets-"));
const options = ["backup", "--continuous", "--out", history, "--tables", "members,tickets"];
const backup = spawn(process.execPath, [program, ...options], { env, stdio: ["ignore", "pipe", "ignore"] });
process.once("exit", () => backup.kill());
await once(backup.stdout, "data");

const login = await db.admin.addTenantCredential({ tenant: "acme" });
const acme = await connect(login);
const globex = await connect(await db.admin.addTenantCredential({ tenant: "globex" }));

/** Adds a member unless the tenant has five already. */
function invite(client, tenant, email) {
  return client.transact(
    async (tx) => {
      let members = 0;
      for await (const _ of tx.table("members").scan({ partition: tenant })) members++;
      if (members < 5) await tx.table("members").insert([tenant, email], { email });
      return members < 5;
    },
    { deadlineMs: 60_000 },
  );
}
await invite(globex, "globex", "ada@example.org");
await invite(acme, "acme", "ADA@example.org").catch(({ code }) => console.log("second Ada:", code));
const invited = await Promise.all([..."abcdefgh"].map((name) => invite(acme, "acme", `${name}@acme.example`)));
console.log("invited:", invited.filter(Boolean).length, "of", invited.length);

const tickets = acme.table("tickets");
for (const [id, priority] of [3, 9, 5, 7].entries())
  await tickets.insert(["acme", `t${id}`], {
    state: "open",
    priority,
    openedAt: new Date(Date.UTC(2026, 2, 1 + (id % 2))),
  });
await globex
  .table("tickets")
  .insert(["globex", "t0"], { state: "open", priority: 10, openedAt: new Date("2026-03-01") });
await tickets.get(["globex", "t0"]).catch(({ code }) => console.log("a ticket of globex:", code));

const urgent = { filter: { state: "open" }, orderBy: { field: "priority", direction: "desc" } };
const taken = await tickets.updateFirst({ ...urgent, patch: { state: "assigned" } });
const { rows } = await tickets.page({ ...urgent, limit: 2 });
console.log("assigned:", taken.key[1], "next:", rows.map(({ key }) => key[1]).join(" "));

const { groups } = await db.table("tickets").aggregate({
  aggregates: [{ fn: "count" }],
  groupBy: [{ key: "tenant" }, { field: "openedAt", bucket: "day", as: "day" }],
});
for (const { group, count } of groups) console.log(group.tenant, group.day.toISOString().slice(0, 10), count);

const nats = await connectNats({
  servers: login.servers,
  user: login.user,
  pass: login.pass,
  inboxPrefix: login.inboxPrefix,
});
const typed = headers();
typed.set("Content-Type", "application/vnd.foreshard+json");
const request = JSON.stringify({ key: ["acme", "t0"], fields: ["openedAt"] });
const reply = await nats.request(`${login.subjectPrefix}.tickets.get`, request, { headers: typed, timeout: 10_000 });
console.log("over NATS:", JSON.stringify(reply.json().row.doc));

const count = async () => (await tickets.aggregate({ aggregates: [{ fn: "count" }] })).rowsSeen;
const before = new Date(Date.now() + 1).toISOString();
await foreshard("tenant", "delete", "acme", "--yes");
console.log("tickets after the accident:", await count());
await foreshard("tenant", "restore", "acme", "--from", history, "--at", before);
console.log("tickets after the restore:", await count());

await db.admin.revokeTenantCredentials({ tenant: "acme" });
await count().catch(({ code }) => console.log("after the revocation:", code));

backup.kill();
await once(backup, "exit");
await foreshard("backup", "--forget", history);
await Promise.all([nats.close(), acme.close(), globex.close(), db.close(), rm(history, { recursive: true })]);
await own?.stop();

// Takes a default cluster to three machines, loses them, and restores it from S3, with the commands of the manual.
// This program runs in the first machine's network namespace, as do the S3 server and the application.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { copyFile, mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { AckPolicy, connect as connectNats, type JetStreamManager } from "nats";
import { type Client, connect } from "../../../cluster/client/index.js";
import { topologyFor } from "../../../tools/lab/hosts/networks.js";
import { bucket, S3Server } from "../../cluster/backup/storage/s3-server.js";
import { eventually, Machine, Writer } from "./support.js";

const [mark = "", root = ""] = process.argv.slice(2);
const [westLane, northLane] = topologyFor(["west", "north"], mark).lanes;
assert.ok(westLane && northLane);
const eastAddress = westLane.address.replace(/\d+$/, "1");
const machines = `east=${eastAddress},west=${westLane.address},north=${northLane.address}`;
const location = `s3://${bucket}/shop`;
const small = "--nodes 1 --control 1 --forecasters 0";
const all: Machine[] = [];
const clients: Client[] = [];

async function machineIn(name: string, space?: string): Promise<Machine> {
  const machine = new Machine(join(root, name), space);
  await mkdir(machine.folder);
  all.push(machine);
  return machine;
}

async function login(file: string, servers = "127.0.0.1:4222"): Promise<Client> {
  const client = await connect({ servers, creds: join(root, file) });
  clients.push(client);
  return client;
}

function step(text: string): void {
  console.log(`      ${(performance.now() / 1000).toFixed(0)} s: ${text}`);
}

async function assertLogins(servers?: string): Promise<Client> {
  const tenant = await login("acme.json", servers);
  assert.deepEqual((await tenant.table("notes").get(["acme", "a"], { deadlineMs: 60_000 }))?.doc, { kept: true });
  await assert.rejects(login("revoked.json", servers), { code: "FORBIDDEN" });
  return login("shop.json", servers);
}

async function withChanges<T>(machine: Machine, work: (manager: JetStreamManager) => Promise<T>): Promise<T> {
  const url = new URL((await machine.read("data/connection.json")).natsUrl.split(",")[0]);
  const nats = await connectNats({ servers: url.host, user: url.username, pass: url.password });
  return nats
    .jetstreamManager({ domain: "changes", timeout: 30_000 })
    .then(work)
    .finally(() => nats.close());
}

async function run(): Promise<void> {
  const [east, west, north] = [
    await machineIn("east"),
    await machineIn("west", westLane?.space),
    await machineIn("north", northLane?.space),
  ];
  east.start();
  await east.serves();
  await east.succeeds("table create orders --fragments 4");
  await east.succeeds("table create notes --fragments 1 --key string,string --tenant-key partition");
  await east.succeeds("user add shop --role writer --tables orders --out ../shop.json");
  await east.succeeds("tenant grant acme --out ../acme.json");
  await east.succeeds("tenant grant acme --out ../revoked.json");
  await east.succeeds(`tenant revoke acme --id ${(await east.read("../revoked.json")).id}`);
  await (await login("acme.json")).table("notes").put(["acme", "a"], { kept: true });
  const writer = new Writer(await login("shop.json"), "orders");
  await writer.advances();

  step((await east.succeeds("grow --nats-servers 3")).trim().split("\n").at(-1) ?? "");
  await writer.advances();
  await east.succeeds("changes publish notes");
  const mailer = { durable_name: "mailer", ack_policy: AckPolicy.Explicit, num_replicas: 3 };
  await withChanges(east, ({ consumers }) => consumers.add("CHANGES_notes", mailer));
  await east.succeeds(`grow --machines ${machines.replace("north", "mistaken")} --no-wait`);
  await east.succeeds("grow --cancel");
  assert.match(await east.succeeds(`grow --machines ${machines} --no-wait`), /requests will pause.*data\/join.json/s);
  for (const { folder } of [west, north])
    await copyFile(join(east.folder, "data/join.json"), join(folder, "join.json"));
  await west.refusesToStart("--join join.json --machine north", /north has the address/);
  west.start(`--join join.json --machine west ${small} --backup ${location}`);
  await east.prints(/waiting: north must join/);
  const foreign = { ...(await north.read("join.json")), clusterId: "other", layoutId: "0123abcd" };
  await writeFile(join(north.folder, "foreign.json"), JSON.stringify(foreign));
  await north.refusesToStart("--join foreign.json --machine north", /belongs to another cluster/);
  assert.ok(!existsSync(join(north.folder, "data")));
  north.start(`--join join.json --machine north ${small} --backup ${location}`);
  step((await east.succeeds("grow --watch")).trim().split("\n").at(-1) ?? "");
  await Promise.all([west.serves(), north.serves()]);
  await writer.advances();

  const copied = await withChanges(east, ({ consumers }) => consumers.info("CHANGES_notes", mailer.durable_name));
  assert.equal(copied.cluster?.replicas?.length, 2);
  assert.match(await east.succeeds("resize --nodes 2 --machine west"), /added west-n2/);
  await east.kill();
  await writer.advances();
  await writer.assertStored(await assertLogins(westLane?.address));
  assert.deepEqual(writer.errors, []);
  step("the application has survived the loss of the first machine");

  const [replacement, south] = [await machineIn("replacement"), await machineIn("south")];
  for (const { folder } of [replacement, south])
    await copyFile(join(west.folder, "join.json"), join(folder, "join.json"));
  replacement.start(`--join join.json --machine east ${small}`);
  south.start("--join join.json --machine south --nodes 1 --routers 0 --control 0 --forecasters 0 --page off");
  await Promise.all([replacement.serves(), south.serves()]);
  for (const former of ["n1", "n2", "n3"]) await west.succeeds(`remove ${former}`);
  const { nodes } = JSON.parse(await west.succeeds("nodes --json"));
  assert.deepEqual(nodes.map(({ id, state }: Record<string, string>) => `${id} ${state}`).sort(), [
    "east-n1 up",
    "north-n1 up",
    "south-n1 up",
    "west-n1 up",
    "west-n2 up",
  ]);
  assert.match(await replacement.succeeds("grow --watch"), /the cluster has grown/);
  await writer.advances();
  step("the first machine is replaced, and one for data is added");

  const lastMs = Date.now();
  const operator = await connect({ servers: (await west.read("data/connection.json")).natsUrl });
  clients.push(operator);
  const isCovered = async () =>
    (await operator.cluster.backups()).some(({ coveredUntilMs }) => coveredUntilMs >= lastMs);
  await eventually(
    () => `the backup lags: ${west.output}${north.output}`,
    () => isCovered().catch(() => false),
  );
  await Promise.all(all.map((machine) => machine.kill()));
  writer.stop();
  await Promise.all(clients.splice(0).map((client) => client.close()));
  for (const { folder } of all) await rm(folder, { recursive: true, maxRetries: 5 });
  step("all machines are destroyed");

  const fresh = await machineIn("fresh");
  fresh.start("--forecasters 0");
  await fresh.serves();
  const { at } = JSON.parse(await fresh.succeeds(`restore --from ${location} --cluster --json`));
  assert.ok(new Date(at).getTime() >= lastMs, `restored as of ${at}`);
  await writer.assertStored(await assertLogins(), new Date(at).getTime());
  step(`restored as of ${at}; ${writer.acknowledged.size} writes were acknowledged`);
}

for (const name of Object.keys(process.env)) if (name.startsWith("AWS_")) delete process.env[name];
await mkdir(join(root, "s3"));
const s3 = await S3Server.start(join(root, "s3"), eastAddress);
Object.assign(process.env, s3.environment);
const code = await run().then(
  () => 0,
  (error: unknown) => {
    console.error(error, ...all.map(({ folder, output }) => `\n${folder}:\n${output}`));
    return 1;
  },
);
await Promise.all([s3.stop(), ...all.map((machine) => machine.kill())]);
process.exit(code);

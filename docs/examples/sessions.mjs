// A multi-tenant session store whose nightly import is announced.
// Run it with `node docs/examples/sessions.mjs`: it starts a temporary cluster. With FORESHARD_URL it uses that one.
import { setTimeout as pause } from "node:timers/promises";
import { connect, startCluster } from "foreshard";

// The import has its own user, and so its own client group: its load is forecast separately.
const importer = {
  user: "acme-import",
  pass: "import-at-night",
  publish: ["foreshard.query._cluster.view", "foreshard.query.sessions.read.*", "foreshard.query.sessions.write.*"],
};
const own = process.env.FORESHARD_URL
  ? undefined
  : await startCluster({ nodes: 3, forecasters: 1, sampleIntervalMs: 500, users: [importer] });
const url = own?.url ?? process.env.FORESHARD_URL;
const db = await connect(url);

// One partition key for each tenant: its sessions are stored together. They expire after eight hours.
const lifetimeMs = 8 * 3_600_000;
await db.admin.createTable({
  name: "sessions",
  key: { partition: "string", sort: "string" },
  partitionSplits: true,
  fragments: 8,
  ttlMs: lifetimeMs,
});
const sessions = db.table("sessions");

const login = (tenant, session, user) => sessions.insert([tenant, session], { user });

/** Extends a session. Returns false if it has expired. */
async function touch(tenant, session) {
  try {
    await sessions.touch([tenant, session], { ttlMs: lifetimeMs });
    return true;
  } catch (error) {
    if (error.code === "NOT_FOUND") return false;
    throw error;
  }
}

const logoutEverywhere = (tenant, user) => sessions.deleteRange({ partition: tenant, filter: { user } });

await login("acme", "s1", "ada");
await login("acme", "s2", "ada");
await login("blue", "s1", "cleo");
console.log("touched:", await touch("acme", "s1"), await touch("acme", "s9"));
console.log("logged out:", (await logoutEverywhere("acme", "ada")).deleted);
for await (const { key, doc } of sessions.scan()) console.log("left:", key.join("/"), doc.user);

// Every night, 400 writes a second for half an hour. Tonight starts with the next minute.
const tonight = new Date(Date.now() + 60_000);
await db.admin.putProfile({
  name: "acme-nightly",
  group: importer.user,
  tables: [{ table: "sessions", keys: ["acme"] }],
  schedule: `${tonight.getUTCMinutes()} ${tonight.getUTCHours()} * * *`,
  timeZone: "UTC",
  duration: "30m",
  rates: { put: 400 },
  expires: "2030-12-31",
});

/** The forecast for the group, as soon as it includes the profile. */
async function forecastOf(group) {
  for (let tries = 0; tries < 120; tries++) {
    const forecast = await db.cluster.forecast({ table: "sessions", group, horizon: "long" }).catch(() => undefined);
    const series = forecast?.series.find(({ profiles }) => profiles.length > 0);
    if (series !== undefined) return { forecast, series };
    await pause(500);
  }
  throw new Error("no forecast within a minute");
}
const { forecast, series } = await forecastOf(importer.user);
const median = series.max[forecast.levels.indexOf(0.5)];
console.log("profile:", series.profiles.map(({ name }) => name).join());
console.log("forecast:", Math.round(median / 100) * 100, "writes per second");

// The import itself: calls made together travel in few messages.
const night = await connect({ servers: url, user: importer.user, pass: importer.pass });
const users = Array.from({ length: 500 }, (_, number) => `user-${String(number).padStart(3, "0")}`);
const imported = night.table("sessions");
await Promise.all(users.map((user) => imported.put(["acme", user], { user })));
const { groups } = await sessions.aggregate({ partition: "acme", aggregates: [{ fn: "count" }] });
console.log("imported:", groups[0].count);

await db.admin.removeProfile("acme-nightly");
await night.close();
await db.close();
await own?.stop();

// An application that uses the features added in release 0.3. It must keep compiling and running unchanged, so never
// adapt it to a new API.

import assert from "node:assert/strict";
import type { AlterTableOptions, CalendarOptions, Client } from "../../../cluster/index.js";

const calendar: CalendarOptions = { days: ["2030-12-25"], timeZone: "Europe/Oslo" };
const alteration: AlterTableOptions = { name: "tasks", ttlMs: 3_000_000_000_000 };
const handles = ["Ada", "Straße", "Yıldız"];

export async function write(db: Client): Promise<void> {
  await db.admin.createTable({ name: "tasks", fragments: 2, tenantKey: "partition" });
  await db.admin.createIndex({ table: "tasks", name: "by_rank", fields: "rank" });
  for (const [rank, tenant] of ["acme", "globex", "initech"].entries())
    await db.table("tasks").put(tenant, { rank, isOpen: true });
  await db.admin.createTable({ name: "handles", fragments: 4 });
  await db.admin.createIndex({
    table: "handles",
    name: "by_name",
    fields: "name",
    unique: true,
    caseInsensitive: true,
  });
  for (const name of handles) await db.table("handles").put(name, { name });
}

export async function modify(db: Client): Promise<void> {
  await db.admin.alterTable(alteration);
  await db.table("tasks").updateFirst({
    filter: { isOpen: true },
    orderBy: { field: "rank", direction: "desc" },
    patch: { isOpen: false },
  });
}

export async function verify(db: Client): Promise<void> {
  const { rows } = await db.table("tasks").page({ orderBy: { field: "rank", direction: "desc" } });
  assert.deepEqual(
    rows.map(({ key, doc }) => `${key} ${doc.isOpen}`),
    ["initech false", "globex true", "acme true"],
  );
  assert.equal((await db.table("tasks").page({ filter: { $tenant: "acme" } })).rows.length, 1);
  assert.equal((await db.cluster.table("tasks")).table.ttlMs, alteration.ttlMs);

  for (const name of handles) {
    const found = await db.table("handles").page({ filter: { name: { ieq: name.toLowerCase() } } });
    assert.deepEqual(
      found.rows.map(({ key }) => key),
      [name],
    );
    await assert.rejects(db.table("handles").put("other", { name: name.toLowerCase() }), { code: "EXISTS" });
  }
}

export async function writeSettings(db: Client): Promise<void> {
  await db.admin.setCalendar(calendar);
}

export async function verifySettings(db: Client): Promise<void> {
  assert.equal((await db.cluster.calendar())?.timeZone, calendar.timeZone);
}

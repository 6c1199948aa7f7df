// An application that uses the features added in release 0.4. It must keep compiling and running unchanged, so never
// adapt it to a new API.

import assert from "node:assert/strict";
import type { AddUserOptions, Client } from "../../../cluster/index.js";

const schema = { type: "object", required: ["price"], properties: { price: { type: "number", minimum: 0 } } };
const user: AddUserOptions = { user: "agency", role: "reader", tables: ["listings"] };
const migration = { filter: { city: "Oslo" }, change: { price: { add: 5 } }, requestId: "raise-oslo" };
const listings = {
  attic: { city: "Oslo", price: 100, rooms: [{ kind: "bedroom", beds: 1 }] },
  cabin: { city: "Bergen", price: 80, rooms: [{ kind: "bedroom", beds: 1 }, { kind: "sauna" }] },
  villa: { city: "Oslo", price: 300, rooms: [{ kind: "bedroom", beds: 3 }] },
};

export async function write(db: Client): Promise<void> {
  await db.admin.createTable({ name: "listings", fragments: 2 });
  await db.admin.createIndex({ table: "listings", name: "by_beds", fields: "rooms.beds" });
  for (const [key, doc] of Object.entries(listings)) await db.table("listings").put(key, doc);
  await db.table("listings").put("legacy", { price: "on request" });
  await db.admin.alterTable({ name: "listings", schema });
}

export async function modify(db: Client): Promise<void> {
  await db.table("listings").updateRange(migration);
  await db.table("listings").change("cabin", { rooms: { each: { beds: { add: 1 } }, where: { kind: "bedroom" } } });
}

export async function verify(db: Client): Promise<void> {
  const table = db.table("listings");
  const ordered = await table.page({
    filter: { city: { icontains: "O" } },
    orderBy: [{ field: "city" }, { field: "price", direction: "desc" }],
  });
  assert.deepEqual(
    ordered.rows.map(({ key, doc }) => `${key} ${doc.price}`),
    ["villa 305", "attic 105"],
  );

  const filter = { rooms: { some: { beds: { ge: 2 } } } };
  assert.deepEqual((await db.cluster.explain("listings", filter)).indexes, ["by_beds"]);
  assert.deepEqual((await table.page({ filter })).rows.map(({ key }) => key).sort(), ["cabin", "villa"]);

  await assert.rejects(table.put("tent", { price: -1 }), { code: "BAD_DOCUMENT" });
  const { violations } = await table.checkSchema();
  assert.deepEqual(
    violations.map(({ key }) => key),
    ["legacy"],
  );
}

export async function writeSettings(db: Client): Promise<void> {
  await db.admin.addUser(user);
}

export async function verifySettings(db: Client): Promise<void> {
  assert.ok((await db.cluster.users()).some((found) => found.user === user.user && found.role === user.role));
  // The update has finished, so repeating it changes nothing.
  assert.equal((await db.table("listings").updateRange(migration)).updated, 2);
  assert.equal((await db.table("listings").get("attic"))?.doc.price, 105);
}

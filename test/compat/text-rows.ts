// Rows whose text release 0.3 indexed differently. `fixtures/0.3/text-indexes.tar.gz` is the data folder in which that
// release's library and programs ran `writeTextRows`, on one node and with MSGPACKR_NATIVE_ACCELERATION_DISABLED=true.

import type { Client } from "../../cluster/index.js";

export const textTables = { local: 1, spread: 4 };
export const marked = `\uFEFF${"x".repeat(70)}`;

export async function writeTextRows(db: Client): Promise<void> {
  for (const [table, fragments] of Object.entries(textTables)) {
    await db.admin.createTable({ name: table, fragments });
    await db.admin.createIndex({ table, name: "by-name", fields: ["name"], unique: true, caseInsensitive: true });
    await db.admin.createIndex({ table, name: "by-code", fields: ["code"], unique: true });
    await db.admin.createIndex({ table, name: "by-town", fields: ["town"], caseInsensitive: true });
    const rows = db.table(table);
    await rows.put("dotless", { name: "Yıldız", town: "Kır" });
    await rows.put("composed", { name: "rené", town: "Kir" });
    await rows.put("combining", { name: "rene\u0301", town: "Kj" });
    await rows.put("alone", { name: "Zoe\u0308", town: "Ko\u0308ln" });
    await rows.put("list", { name: ["Jose\u0301", "ılık"] });
    await rows.put("marked", { code: marked });
  }
}

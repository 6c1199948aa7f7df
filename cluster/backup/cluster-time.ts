// Reads the clock by which a table's rows expire, because that of this machine may be wrong.

import { decodeJournalPage } from "../../src/data/fragment/journal.js";
import { withRetries } from "../bulk/retry.js";
import { type Client, FaultError } from "../client/index.js";

/** Falls back to this machine's clock for a user who may not read the journal. */
export async function clusterTimeMs({ admin }: Client, table: string): Promise<number> {
  try {
    const { tables } = await withRetries(() => admin.journalTables());
    const id = tables.find(({ name }) => name === table)?.id ?? 0;
    const { pages } = await withRetries(() => admin.journal({ table, id, detail: "locks", from: "now" }));
    const page = decodeJournalPage(pages[0] ?? new Uint8Array());
    if (!page.ok) throw new FaultError(page.fault);
    return page.value.timeMs;
  } catch (error) {
    if (error instanceof FaultError && error.code === "FORBIDDEN") return Date.now();
    throw error;
  }
}

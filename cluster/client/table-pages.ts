// Fetches a list of tables that may exceed one reply. Pages are requested only then, because older routers have none.

import { FaultError } from "../platform/fault-error.js";

interface TableList {
  readonly tables: readonly unknown[];
  readonly next?: string | undefined;
}

export async function allTables<L extends TableList>(ask: (body: object) => Promise<L>): Promise<L> {
  try {
    return await ask({});
  } catch (error) {
    if (!(error instanceof FaultError) || error.code !== "TOO_LARGE") throw error;
  }
  const tables: unknown[] = [];
  for (let after = ""; ;) {
    const page = await ask({ after });
    tables.push(...page.tables);
    if (page.next === undefined) return { ...page, tables };
    after = page.next;
  }
}

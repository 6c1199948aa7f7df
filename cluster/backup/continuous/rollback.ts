// Detects that the cluster was replaced by an earlier copy of itself. Such a cluster reuses log positions for other
// writes, so it would accept the backup's cursors. Its records have other hashes, however, and unless the copy is only
// seconds old, it has also lost the backup's latest report.

import { toHex } from "../../../src/base/kernel/bytes.js";
import type { JournalPage } from "../../../src/data/fragment/journal.js";
import type { Client } from "../../client/index.js";
import type { Catalog, JournalPosition } from "./catalog.js";

type Heads = JournalPosition["heads"];

/** Also true after `backup --forget`, which cannot be told from a rollback to before the first report. */
export async function isRolledBack(client: Client, catalog: Catalog): Promise<boolean> {
  const { name, reportedMs } = catalog;
  if (reportedMs === undefined) return false;
  const report = (await client.cluster.backups()).find((backup) => backup.name === name);
  // A delayed report can replace a newer one, but it then has a late time of arrival.
  return (
    report === undefined ||
    Math.max(report.coveredUntilMs, report.reportedAtMs) < Math.min(reportedMs, catalog.reportedMs ?? 0)
  );
}

/** Call before a report is sent, so that the earlier time after a clock jump is not taken for a rollback. */
export function expectReport(catalog: Catalog, coveredUntilMs: number): void {
  if (catalog.reportedMs !== undefined) catalog.reportedMs = Math.min(catalog.reportedMs, coveredUntilMs);
}

/** Returns the heads after `pages`, or undefined if a page does not continue the records that were read before it. */
export function advanceHeads({ heads }: JournalPosition, pages: readonly JournalPage[]): Heads | undefined {
  const next = { ...heads };
  for (const { fragment, chain, entries } of pages) {
    if (chain === null) continue;
    const { after, last } = chain;
    const head = next[fragment];
    if (head?.[0] === after[0] && head[1] !== toHex(after[1])) return undefined;
    next[fragment] = [last[0], toHex(last[1])];
    for (const { absorbed } of entries) if (absorbed !== undefined) delete next[absorbed];
  }
  return next;
}

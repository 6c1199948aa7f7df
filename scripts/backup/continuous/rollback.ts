// Detects that the cluster was replaced by an earlier copy of itself. Such a cluster reuses log positions for other
// writes, so it would accept the backup's cursors. It has, however, also lost the backup's latest report.

import type { Client } from "../../../cluster/client/index.js";
import type { Catalog } from "./catalog.js";

/** Also true after `backup --forget`, which cannot be told from a rollback to before the first report. */
export async function isRolledBack(client: Client, { name, reportedMs }: Catalog): Promise<boolean> {
  if (reportedMs === undefined) return false;
  const report = (await client.cluster.backups()).find((backup) => backup.name === name);
  // A delayed report can replace a newer one, but it then has a late time of arrival.
  return report === undefined || Math.max(report.coveredUntilMs, report.reportedAtMs) < reportedMs;
}

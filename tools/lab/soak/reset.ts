// Removes what a round of the combined workload has created, using only the operations that an operator has.

import type { Client } from "../../../cluster/client/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import { stuckMs } from "./faults.js";
import { steady } from "./testbed.js";

const workloadUsers: readonly string[] = ["restricted", "throttled"];

/** `tenants` are those that were given credentials. */
export async function reset(db: Client, tenants: ReadonlySet<string>): Promise<void> {
  let lastError: unknown;
  const onError = (error: unknown): boolean => {
    lastError = error;
    return false;
  };
  if (!(await until(() => removeAll(db, tenants).then(() => true, onError), stuckMs, 1000)))
    throw new Error(`cannot remove the tables and users of the round: ${lastError}`);
}

async function removeAll({ admin, cluster }: Client, tenants: ReadonlySet<string>): Promise<void> {
  for (const { table } of await cluster.publications()) await admin.unpublishChanges(table);
  for (const { group } of await cluster.quotas()) await admin.removeQuota(group);
  for (const { name } of await cluster.backups()) await admin.reportBackup({ name, remove: true });
  for (const { user } of await cluster.users()) if (workloadUsers.includes(user)) await admin.removeUser(user);
  for (const tenant of tenants) await admin.revokeTenantCredentials({ tenant });
  for (const { name } of await cluster.tables()) if (name !== steady.table) await admin.dropTable(name);
  await admin.clearCalendar();
}

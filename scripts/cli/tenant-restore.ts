// Implements `foreshard tenant restore`.

import { timeText } from "../../cluster/backup/continuous/coverage.js";
import { restoreTenant } from "../../cluster/backup/tenants/restore.js";
import { planTenantRestore, type TenantPlan } from "../../cluster/backup/tenants/restore-plan.js";
import { FaultError } from "../../cluster/client/index.js";
import { afterPartialWork } from "../../cluster/platform/fault-error.js";
import { listArgument } from "./arguments.js";
import { UsageError } from "./failure.js";
import { note, write, writeJson, writeTable } from "./output.js";
import { type CommonOptions, withClient } from "./session.js";

interface RestoreFlags extends CommonOptions {
  readonly from: string;
  readonly at?: number;
  readonly tables?: string;
  readonly missingOnly?: boolean;
  readonly check?: boolean;
  readonly yes?: boolean;
}

export async function restoreTenantCommand(tenant: string, flags: RestoreFlags): Promise<void> {
  const { from: folder, at: atMs, missingOnly } = flags;
  const tables = flags.tables === undefined ? undefined : listArgument(flags.tables);
  const plan = await withClient(flags, async (client) => {
    const planned = await planTenantRestore(client, { folder, atMs, tables, tenant, missingOnly });
    if (flags.check === true) return planned;
    if (flags.yes !== true) requireNoLoss(tenant, planned);
    await restoreTenant(client, planned).catch((error: unknown) => {
      if (!(error instanceof FaultError)) throw error;
      throw afterPartialWork(error, "the restore of the tenant began");
    });
    return planned;
  });
  await report(tenant, plan, flags);
}

function requireNoLoss(tenant: string, { tables }: TenantPlan): void {
  const count = (kind: "replaced" | "deleted"): number => tables.reduce((sum, table) => sum + table[kind].size, 0);
  if (count("replaced") + count("deleted") === 0) return;
  throw new UsageError(
    `restoring ${tenant} replaces ${count("replaced")} and deletes ${count("deleted")} of its current rows; pass --yes to confirm, or --missing-only to keep them`,
  );
}

async function report(tenant: string, { atMs, tables, notes }: TenantPlan, flags: RestoreFlags): Promise<void> {
  const checked = flags.check === true;
  const at = atMs === undefined ? undefined : timeText(atMs);
  const lines = tables.map(({ table, added, replaced, deleted, kept, expired }) => ({
    table: table.name,
    added: added.size,
    replaced: replaced.size,
    deleted: deleted.size,
    kept,
    expired,
  }));
  if (flags.json === true) return writeJson({ tenant, checked, at, tables: lines, notes });
  for (const text of notes) note(text);
  await writeTable(["TABLE", "ADDED", "REPLACED", "DELETED", "KEPT", "EXPIRED"], lines.map(Object.values));
  const when = at === undefined ? "" : ` as of ${at}`;
  await write(
    checked ? `the tenant can be restored${when}; nothing was written\n` : `the tenant was restored${when}\n`,
  );
}

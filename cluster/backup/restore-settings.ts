// Restores the quotas and publications of the restored tables.

import { decodeBody } from "../../src/api/protocol/operations.js";
import { withRetries } from "../bulk/retry.js";
import { FaultError, type PublicationOptions } from "../client/index.js";
import type { RestorePlan } from "./restore-plan.js";
import { restoreQuotas } from "./restore-quotas.js";
import type { RestoreRun } from "./restore-table.js";
import { supervisorAttempts } from "./settings.js";

/** `names`: the new name of each table that is complete, by its name in the backup. */
export async function restoreSettings(
  run: RestoreRun,
  plan: RestorePlan,
  names: ReadonlyMap<string, string>,
): Promise<void> {
  await restoreQuotas(run, { ...plan.quotas, names });
  for (const { table: old, before, maxBytes } of plan.publications) {
    const table = names.get(old);
    if (table === undefined) continue;
    if (before === undefined) run.note(`the backup lacks the options of ${old}'s publication; the defaults apply`);
    // The stream's limit may have been edited in NATS to one that publishChanges refuses.
    const hasLimit = maxBytes !== undefined && decodeBody("publishChanges", { table, maxBytes }).ok;
    await publish(run, { table, past: true, before: before === true, ...(hasLimit && { maxBytes }) });
  }
}

async function publish(run: RestoreRun, options: PublicationOptions): Promise<void> {
  const { client, note } = run;
  try {
    await withRetries(() => client.admin.publishChanges(options), supervisorAttempts);
  } catch (error) {
    if (!(error instanceof FaultError)) throw error;
    // A publication outlives its table and continues with the restored one.
    if (error.code === "EXISTS") return;
    if (options.past === true && error.detail.neededBytes !== undefined) {
      note(`${options.table} publishes only new changes: its rows do not fit into the stream`);
      return publish(run, { ...options, past: false });
    }
    const command = `foreshard changes publish ${options.table} --past${options.before ? " --before" : ""}`;
    note(`the changes of ${options.table} are not published (${error.message}); run: ${command}`);
  }
}

// Restores a chain of backups into tables that do not exist yet, or checks whether that would succeed.
// - Nothing is written before the whole restore is checked, and an existing table is never touched.
// - After a failure, the tables that are complete stay, with their quotas and publications. With a checkpoint, the
//   unfinished table stays too, and the next run continues it.

import { decodeBody } from "../../src/api/protocol/operations.js";
import { withRetries } from "../bulk/retry.js";
import type { Client } from "../client/index.js";
import { FaultError, type PublicationOptions } from "../client/index.js";
import { planQuotas } from "./quota-plan.js";
import { createRateLimiter } from "./rate-limit.js";
import { RestoreCheckpoint } from "./restore-checkpoint.js";
import { planRestore, type RestorePlan, type Selection, type TablePlan } from "./restore-plan.js";
import { restoreQuotas, withQuotasSuspended } from "./restore-quotas.js";
import type { RestoreRun } from "./restore-run.js";
import { restoreTable, violationNote } from "./restore-table.js";
import { readPublications, supervisorAttempts } from "./settings.js";

export interface CheckOptions extends Selection {
  /** Receives warnings, such as deviations from the backup. */
  onWarning?(text: string): void;
  /** Receives the time as of which a continuous backup is restored. */
  onTime?(atMs: number): void;
}

export interface RestoreOptions extends CheckOptions {
  /** Bytes of keys and documents per second; undefined: no limit. */
  readonly rateBytes?: number | undefined;
  /** The file in which progress is recorded. If it exists, the restore continues from there. */
  readonly checkpoint?: string | undefined;
  /** A last step, which a run that continues from the checkpoint repeats. */
  afterTables?(): Promise<void>;
}

export interface Restored {
  readonly table: string;
  readonly as: string;
  /** Rows in the backup, and their digest. */
  readonly rows: number;
  readonly digest: string;
  /** How many of these rows have expired and are left out. */
  readonly expired: number;
}

/** Checks the files alone. */
export function checkBackup(folder: string, tables: readonly string[] | undefined): Promise<readonly Restored[]> {
  return checkRestore(undefined, { folder, tables, names: new Map() });
}

/** Returns what `restoreBackup` would restore, or throws its fault. Without a client, assumes an empty cluster. */
export async function checkRestore(client: Client | undefined, options: CheckOptions): Promise<readonly Restored[]> {
  const plan = await planRestore(client, options);
  if (plan.atMs !== undefined) options.onTime?.(plan.atMs);
  const violations = plan.tables.flatMap((table) =>
    [...table.violations.keys()].map((index) => violationNote(table, index)),
  );
  for (const text of [...plan.notes, ...violations, ...planQuotas(plan.quotas).notes]) options.onWarning?.(text);
  const publishes = plan.publications.some(({ table }) => plan.quotas.names.has(table));
  if (client !== undefined && publishes && (await readPublications(client)) === undefined)
    options.onWarning?.("the supervisor does not answer, so publications would be left out");
  return plan.tables.map((table) => resultOf(table, table.expired));
}

export async function restoreBackup(client: Client, options: RestoreOptions): Promise<readonly Restored[]> {
  const checkpoint =
    options.checkpoint === undefined ? undefined : await RestoreCheckpoint.open(client, options.checkpoint);
  const selection = { ...options, atMs: checkpoint?.timeFor(options.atMs) ?? options.atMs };
  const plan = await planRestore(client, selection, [...(checkpoint?.tables.keys() ?? [])]);
  await checkpoint?.begin(
    selection.atMs ?? plan.atMs,
    new Map(plan.tables.map(({ options, digest }) => [options.name, digest])),
  );
  if (plan.atMs !== undefined) options.onTime?.(plan.atMs);
  const run = { ...runOf(client, plan, options), checkpoint };
  for (const text of plan.notes) run.note(text);
  const restored: Restored[] = [];
  try {
    await withQuotasSuspended(run, plan, async () => {
      for (const table of plan.tables) {
        run.signal?.throwIfAborted();
        restored.push(resultOf(table, await restoreTable(run, table)));
      }
    });
  } catch (error) {
    if (restored.length > 0) await keepCompleted(run, plan, restored);
    throw error;
  }
  await restoreSettings(run, plan, plan.quotas.names);
  await options.afterTables?.();
  await checkpoint?.remove();
  return restored;
}

async function keepCompleted(run: RestoreRun, plan: RestorePlan, restored: readonly Restored[]): Promise<void> {
  const names = new Map(restored.map(({ table, as }) => [table, as]));
  const done = [...names.values()].join(", ");
  const rest = plan.tables.slice(restored.length).map(({ entry }) => entry.name);
  if (rest.length > 0 && run.checkpoint === undefined)
    run.note(`restored so far: ${done}; continue with --tables ${rest.join(",")}`);
  await restoreSettings(run, plan, names).catch(() => run.note(`quotas and publications of ${done} were not restored`));
}

function runOf(client: Client, { hash }: RestorePlan, options: RestoreOptions): RestoreRun {
  return {
    client,
    hash,
    pace: options.rateBytes === undefined ? undefined : createRateLimiter(options.rateBytes),
    signal: options.signal,
    phase: (what, totalRows) => options.onPhase?.(what, totalRows),
    progress: (rows) => options.onProgress?.(rows),
    note: (text) => options.onWarning?.(text),
  };
}

function resultOf({ entry, options, rows, digest }: TablePlan, expired: number): Restored {
  return { table: entry.name, as: options.name, rows, digest, expired };
}

// Restores the quotas and publications of the restored tables.

/** `names`: the new name of each table that is complete, by its name in the backup. */
async function restoreSettings(run: RestoreRun, plan: RestorePlan, names: ReadonlyMap<string, string>): Promise<void> {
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

// Restores quotas, and prevents current quotas from rejecting the restored rows.
// Other clients may change quotas and drop tables during a restore, so each step reads the current state first.

import { setTimeout as sleep } from "node:timers/promises";
import type { Quota } from "../../src/control/quota/quota.js";
import { withRetries } from "../bulk/retry.js";
import { FaultError } from "../client/index.js";
import { limitsText, planQuotas, type QuotaInputs, quotaNote, wouldFill } from "./quota-plan.js";
import type { RestorePlan } from "./restore-plan.js";
import type { RestoreRun } from "./restore-run.js";
import { type CurrentQuota, readQuotas } from "./settings.js";

type QuotaUpdate = Partial<Quota> & Pick<Quota, "group">;

/** Estimated storage and transaction overhead per row. */
const rowOverheadBytes = 256;
/** Each call waits for the cluster to count the rows, so several are sent at once. */
const quotasAtOnce = 32;
const maxAttempts = 5;
/** Errors that a concurrent change can cause: a dropped table, or keys that another quota has taken. */
const conflictCodes: readonly string[] = ["UNKNOWN_TABLE", "NOT_POSSIBLE"];

/**
 * A quota outlives its tables, and a backup may hold more than it allows. The storage limits of such quotas are
 * suspended during `work`.
 */
export async function withQuotasSuspended(
  run: RestoreRun,
  plan: RestorePlan,
  work: () => Promise<void>,
): Promise<void> {
  const tight = (await currentQuotas(run, plan.quotas.inForce)).filter((quota) => {
    const added = plan.charged.get(quota.group);
    return (
      added !== undefined &&
      wouldFill(quota, { rows: 2 * added.rows, bytes: 2 * added.bytes + added.rows * rowOverheadBytes })
    );
  });
  try {
    for (const quota of tight) {
      const command = `foreshard quota set ${quota.group} ${limitsText(quota)}`;
      run.note(quotaNote(quota.group, `suspended while rows are written; if the restore is killed, run: ${command}`));
      await withRetries(() => run.client.admin.setQuota({ group: quota.group, rows: null, bytes: null }));
    }
    await work();
  } finally {
    if (tight.length > 0) await resumeQuotas(run, tight);
  }
}

/** Restores the suspended limits, except where a new limit was set or the quota was removed meanwhile. */
async function resumeQuotas(run: RestoreRun, suspended: readonly CurrentQuota[]): Promise<void> {
  // The limits must be put back even if the quotas cannot be listed.
  const current = await currentQuotas(run, suspended).catch(() => suspended);
  const updates = suspended.flatMap(({ group, rows, bytes }) => {
    const now = current.find((quota) => quota.group === group);
    return now === undefined || now.keys.length === 0
      ? []
      : { group, rows: now.rows ?? rows, bytes: now.bytes ?? bytes };
  });
  const [conflict] = (await setQuotas(run, updates)).values();
  if (conflict !== undefined) throw conflict;
}

/** Sets the quotas of the backup. Those that conflict with a concurrent change are planned again. */
export async function restoreQuotas(run: RestoreRun, planned: QuotaInputs): Promise<void> {
  let pending = planned.saved;
  for (let attempt = 1; pending.length > 0; attempt++) {
    const inputs = await refreshed(run, { ...planned, saved: pending }, attempt > 1);
    const { quotas, notes } = planQuotas({ ...inputs, omitsDroppedTables: attempt >= maxAttempts - 1 });
    const conflicts = await setQuotas(run, quotas);
    pending = pending.filter(({ group }) => conflicts.has(group));
    for (const text of notes) if (!pending.some(({ group }) => text.startsWith(quotaNote(group, "")))) run.note(text);
    const [conflict] = conflicts.values();
    if (conflict === undefined) return;
    if (attempt === maxAttempts) throw conflict;
    await sleep(attempt * 100);
  }
}

/** A router's table list may lag, so a missing table counts as dropped only after the cluster has rejected a quota. */
async function refreshed(run: RestoreRun, planned: QuotaInputs, wasRejected: boolean): Promise<QuotaInputs> {
  const inForce = await currentQuotas(run, planned.inForce);
  const listed = (await withRetries(() => run.client.cluster.tables())).map(({ name }) => name);
  const restored = new Set(planned.names.values());
  const tables = new Set(wasRejected ? listed : [...listed, ...planned.existing, ...restored]);
  for (const name of restored) if (!tables.has(name)) run.note(`${name} was dropped, so its quotas are not restored`);
  return {
    ...planned,
    inForce,
    names: new Map([...planned.names].filter(([, name]) => tables.has(name))),
    existing: new Set([...tables].filter((name) => !restored.has(name))),
  };
}

/** Rereads the quotas but keeps the usage from `earlier`: current usage may include the restored rows or be unknown. */
async function currentQuotas(run: RestoreRun, earlier: readonly CurrentQuota[]): Promise<readonly CurrentQuota[]> {
  const usage = new Map(earlier.map(({ group, used }) => [group, used]));
  const quotas = (await readQuotas(run.client)) ?? earlier;
  return quotas.map((quota) => ({ ...quota, used: usage.get(quota.group) ?? quota.used }));
}

/** Returns the conflicts by group, and throws any other error. */
async function setQuotas({ client }: RestoreRun, quotas: readonly QuotaUpdate[]): Promise<Map<string, FaultError>> {
  const conflicts = new Map<string, FaultError>();
  const set = async ({ group, ...fields }: QuotaUpdate): Promise<void> => {
    const defined = Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
    try {
      await withRetries(() => client.admin.setQuota({ ...defined, group }));
    } catch (error) {
      if (!(error instanceof FaultError && conflictCodes.includes(error.code))) throw error;
      conflicts.set(group, error);
    }
  };
  for (let at = 0; at < quotas.length; at += quotasAtOnce)
    await Promise.all(quotas.slice(at, at + quotasAtOnce).map(set));
  return conflicts;
}

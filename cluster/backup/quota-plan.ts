// Merges the quotas of a backup with the cluster's current quotas.
// - Current limits take precedence, because they are newer.
// - Anything the cluster would reject is omitted from the plan, with a note.

import { limits } from "../../src/base/config/limits.js";
import { amounts, claimedBy, ownedKeys, type Quota } from "../../src/control/quota/quota.js";
import type { CurrentQuota } from "./settings.js";

export interface Usage {
  rows: number;
  bytes: number;
}

export interface QuotaInputs {
  readonly saved: readonly Quota[];
  readonly inForce: readonly CurrentQuota[];
  /** The name under which each table is restored, by its name in the backup. */
  readonly names: ReadonlyMap<string, string>;
  /** Tables that existed before the restore. */
  readonly existing: ReadonlySet<string>;
  /** Usage that the restored rows add to each saved quota. */
  readonly usage: ReadonlyMap<string, Usage>;
  /** Whether to restore quotas that name no table, such as a rate alone. */
  readonly isWholeBackup: boolean;
  /** Routers of version 0.2 reject the keys of dropped tables, even if the quota already has them. */
  readonly omitsDroppedTables?: boolean;
}

export interface QuotaPlan {
  readonly quotas: readonly Quota[];
  readonly notes: readonly string[];
}

export function planQuotas(inputs: QuotaInputs): QuotaPlan {
  const quotas: Quota[] = [];
  const notes: string[] = [];
  let count = inputs.inForce.length;
  for (const saved of inputs.saved) {
    const note = (text: string): void => void notes.push(quotaNote(saved.group, text));
    const current = inputs.inForce.find(({ group }) => group === saved.group);
    const keys = renamedKeys(saved, inputs.names);
    if (keys.length === 0 && !(inputs.isWholeBackup && saved.perSecond !== undefined)) continue;
    const free = keys.filter((key) => isAvailable(key, saved.group, inputs.inForce, note));
    const quota = current === undefined ? created(saved, free) : extended(current, saved, free, inputs, note);
    if (quota === undefined) continue;
    if (current === undefined && ++count > limits.quotas)
      note(`not restored: the limit of ${limits.quotas} quotas is reached`);
    else quotas.push(quota);
  }
  return { quotas, notes };
}

export function quotaNote(group: string, text: string): string {
  return `quota of ${group}: ${text}`;
}

type Note = (text: string) => void;

function renamedKeys({ keys }: Quota, names: ReadonlyMap<string, string>): readonly string[] {
  return keys.flatMap((key) => {
    const { table } = ownedKeys(key);
    const name = names.get(table);
    return name === undefined ? [] : [name + key.slice(table.length)];
  });
}

function isAvailable(key: string, group: string, inForce: readonly Quota[], note: Note): boolean {
  const other = claimedBy(inForce, { group, keys: [key] });
  if (other !== undefined) note(`${key} is left out, because it now counts for ${other.group}`);
  else if (key.length > limits.quotaKeyLength) note(`${key} is left out, because it is too long with the new name`);
  else return true;
  return false;
}

function created(saved: Quota, keys: readonly string[]): Quota | undefined {
  if (keys.length > 0) return { ...saved, keys };
  return saved.perSecond === undefined ? undefined : { group: saved.group, perSecond: saved.perSecond, keys };
}

function extended(
  current: CurrentQuota,
  saved: Quota,
  keys: readonly string[],
  { existing, names, usage, omitsDroppedTables = false }: QuotaInputs,
  note: Note,
): Quota | undefined {
  if (amounts.some((amount) => current[amount] !== saved[amount]))
    note(`the current limits (${limitsText(current)}) are kept; the backup has ${limitsText(saved)}`);
  const added = keys.filter((key) => !current.keys.includes(key));
  if (added.length === 0) return undefined;
  // The keys of a dropped table apply again if it is recreated, so they are kept where possible.
  const keepsAll = !omitsDroppedTables && current.keys.length + added.length <= limits.quotaKeys;
  const tables = new Set([...existing, ...names.values()]);
  const kept = current.keys.filter((key) => keepsAll || tables.has(ownedKeys(key).table));
  const isCopy = kept.map(ownedKeys).some(({ table }) => existing.has(table) && names.has(table));
  const leftOut = `${added.join(", ")} is left out`;
  if (isCopy && wouldFill(current, usage.get(saved.group)))
    note(`${leftOut}, because the copy would fill the quota and block writes to the original`);
  else if (kept.length + added.length > limits.quotaKeys)
    note(`${leftOut}, because a quota names at most ${limits.quotaKeys} keys`);
  else {
    note(`its keys change from ${current.keys.join(", ") || "none"} to ${[...kept, ...added].join(", ")}`);
    return { group: current.group, keys: [...kept, ...added] };
  }
  return undefined;
}

/** Whether `added` would reach a storage limit of the quota. Unknown usage is treated as being at the limit. */
export function wouldFill(quota: CurrentQuota, added: Usage | undefined): boolean {
  return (["rows", "bytes"] as const).some((amount) => {
    const limit = quota[amount];
    return limit !== undefined && added !== undefined && (quota.used?.[amount] ?? limit) + added[amount] >= limit;
  });
}

export function limitsText(quota: Quota): string {
  const set = amounts.filter((amount) => quota[amount] !== undefined);
  return set.map((amount) => `--${amount === "perSecond" ? "rate" : amount} ${quota[amount]}`).join(" ") || "none";
}

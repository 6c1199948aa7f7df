// Chooses the LSN at which the logs of a new table begin. Row versions derive from LSNs, and a version that a client
// read from a dropped table must never match a row in a new table of the same name.

import { limits } from "../../base/config/limits.js";
import type { ClusterView, DroppedTables, FragmentView } from "./view.js";

const rememberedNames = 256;
/** A margin for the records that a primary writes between its last heartbeat and learning of the drop. */
const unreportedRecords = 2 ** 15;
/**
 * The number of records assumed to have been written since activation by a primary that has not reported to this
 * leader.
 */
const unknownRecords = 2 ** 30;

/** A new table's first row version wraps around at this value, which leaves every table half of the safe integers. */
export const maxFirstVersion = 2 ** 52;

export function firstLsnOf({ dropped }: ClusterView, name: string, minVersion = 0): number {
  const used = dropped?.recent.find(([table]) => table === name)?.[1] ?? dropped?.olderLsn ?? 0;
  return Math.max((used % (maxFirstVersion / limits.recordWrites)) + 1, Math.ceil(minVersion / limits.recordWrites));
}

/** An upper bound for the LSNs of a table that is being dropped. `servingLsn`: what a serving primary last reported. */
export function lastLsnOf(
  view: ClusterView,
  table: number,
  servingLsn: (fragment: FragmentView) => number | undefined,
): number {
  const first = view.tables.get(table)?.firstLsn ?? 1;
  const lsns = [...view.fragments.values()]
    .filter((fragment) => fragment.table === table)
    .map((fragment) => {
      const known = Math.max(first, fragment.activatedLsn, fragment.base?.lsn ?? 0);
      return servingLsn(fragment) ?? known + (fragment.activatedEpoch === 0 ? 0 : unknownRecords);
    });
  return Math.max(first, ...lsns) + unreportedRecords;
}

export function withDropped({ dropped, seq }: ClusterView, name: string, lastLsn: number): DroppedTables {
  const all = [...(dropped?.recent ?? []).filter(([table]) => table !== name), [name, lastLsn] as const];
  const olderLsn = Math.max(dropped?.olderLsn ?? 0, ...all.slice(0, -rememberedNames).map(([, lsn]) => lsn));
  return { seq, recent: all.slice(-rememberedNames), olderLsn };
}

/** Accounts for tables that only lost ledger records knew of, with up to `records` each. */
export function afterLostTables({ dropped }: ClusterView, records: number): DroppedTables {
  const { seq = 0, recent = [], olderLsn = 0 } = dropped ?? {};
  return { seq, recent: recent.map(([name, lsn]) => [name, lsn + records]), olderLsn: olderLsn + records };
}

/**
 * The `minVersion` for a table restored into another cluster. The original table may have been written since the
 * backup; this assumes at most 1,000 log records per second and fragment.
 */
export function versionAfterBackup(marks: readonly { readonly lsn: number }[], ageMs: number): number {
  const lsn = Math.max(0, ...marks.map((mark) => mark.lsn)) + Math.max(0, Math.ceil(ageMs)) + unreportedRecords;
  return Math.min(maxFirstVersion, lsn * limits.recordWrites);
}

// A shard's part in draining the transactions of a table that is about to be dropped (`router/transactions/drain.ts`).

import { documentStart, rowKey } from "../../src/data/fragment/layout.js";
import { decodeLockEntry } from "../../src/data/fragment/lock-entry.js";
import { isSparse } from "../../src/data/fragment/replica.js";
import type { RowRef } from "../../src/data/query/phase.js";
import type { TableDef } from "../../src/data/table/table.js";
import type { ShardState } from "./state.js";

export type TableRef = Pick<TableDef, "name" | "id">;

export function tableKey({ name, id }: TableRef): string {
  return `${name}/${id}`;
}

/** Whether new prepares are refused, for all tables or for this shard's. */
export function isPaused({ wiring, config }: ShardState, nowMs: number): boolean {
  const { pausedUntilMs, pausedTables } = wiring.shared;
  return nowMs < pausedUntilMs || (pausedTables.size > 0 && pausedTables.has(tableKey(config.table)));
}

/** Whether a transaction with a lock entry here may still need `table` to find its outcome. */
export function dependsOn({ locks, replica, wiring, config, appends }: ShardState, table: TableRef): boolean {
  // A partially copied replica has not seen all of its locks yet.
  if (isSparse(replica)) return true;
  const prepares = appends.flight?.answers.some(({ result }) => result.op === "write" && result.vote?.state === "held");
  // This includes commit records, which stay until all other rows know the outcome.
  if (config.table.name === table.name) return prepares === true || locks.entries.size > 0;
  const isInTable = (place: RowRef): boolean => place.table === table.name && place.tableId === table.id;
  return [...locks.entries.values()].some(({ at, isHeld }) => {
    if (!isHeld) return false;
    const stored = wiring.store.get(rowKey(replica.prefix, at));
    const entry = stored === undefined ? undefined : decodeLockEntry(stored.subarray(documentStart));
    return entry === undefined || isInTable(entry.home) || entry.others?.some(isInTable) === true;
  });
}

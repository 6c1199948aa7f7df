// Decides at which positions a table may be split.

import type { Position, TableDef } from "./table.js";
import { hashBytes } from "./tenant.js";

type SplitTable = Pick<TableDef, "partitioning" | "partitionSplits">;

/** Whether the rows of one partition key may lie in several fragments. */
export function splitsPartitions({ partitioning, partitionSplits }: SplitTable): boolean {
  return partitioning === "range" || partitionSplits === true;
}

/** The greatest position at or before `position` at which the table may be split. Returns a copy. */
export function splitKeyBefore(table: SplitTable, position: Position): Position {
  return Uint8Array.from(splitsPartitions(table) ? position : position.subarray(0, hashBytes));
}

/** Completes a message that says why a partition cannot be split. */
export function partitionSplitRemedy(tableName: string): string {
  return `allow splits inside a partition with: foreshard table alter ${tableName} --partition-splits`;
}

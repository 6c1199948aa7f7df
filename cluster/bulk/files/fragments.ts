// Asks primaries about their fragments, for transfers of files.

import { randomBytes } from "node:crypto";
import { type DescribedFragment, describedFragment } from "../../../src/api/protocol/file-operations.js";
import { compareBytes } from "../../../src/base/kernel/bytes.js";
import { fromBase64, toBase64 } from "../../../src/data/query/base64.js";
import type { Position, PositionRange } from "../../../src/data/table/table.js";
import { connectedAddresses } from "../../client/connected-address.js";
import { type Client, FaultError } from "../../client/index.js";
import { ownInstanceBytes } from "../../store/rocksdb/tuning.js";
import { withRetries } from "../retry.js";

export interface TableRef {
  readonly table: string;
  readonly id?: number;
}

export interface Fragment extends DescribedFragment {
  readonly range: PositionRange;
  /** Names it in further requests. */
  readonly place: Required<TableRef> & { readonly at: string };
}

/** A range in base64, as files and replies hold it. */
export interface RangeText {
  readonly from: string;
  readonly to: string | null;
}

export const allPositions: PositionRange = { from: new Uint8Array(), to: undefined };

/** A node would move a smaller replica into its shared instance. */
export function minFileBytes(): number {
  return ownInstanceBytes() / 4;
}

export function newTransferName(): string {
  return randomBytes(8).toString("hex");
}

export function rangeOf({ from, to }: RangeText): PositionRange {
  return { from: fromBase64(from) ?? new Uint8Array(), to: to === null ? undefined : fromBase64(to) };
}

export function rangeText({ from, to }: PositionRange): RangeText {
  return { from: toBase64(from), to: to === undefined ? null : toBase64(to) };
}

export async function describeFragment(
  { admin }: Client,
  table: TableRef,
  at: Position,
  attempts?: number,
): Promise<Fragment> {
  const reply = await withRetries(
    () => admin.replicaFiles("describeFragment", { ...table, at: toBase64(at) }),
    attempts,
  );
  const described = describedFragment.parse(Object(reply).described);
  return {
    ...described,
    range: rangeOf(described),
    place: { table: table.table, id: described.id, at: described.from },
  };
}

/** The table's fragments in order. The list ends at one that does not answer, and is empty for an older cluster. */
export async function listFragments(client: Client, table: string, attempts: number): Promise<Fragment[]> {
  const fragments: Fragment[] = [];
  if (!connectedAddresses.has(client)) return fragments;
  for (let at: Position | undefined = allPositions.from; at !== undefined; at = fragments.at(-1)?.range.to) {
    const fragment = await describeFragment(client, { table }, at, attempts).catch(unlessFault);
    if (fragment === undefined || compareBytes(fragment.range.from, at) !== 0) break;
    fragments.push(fragment);
  }
  return fragments;
}

/** Undefined if a fragment does not answer. */
export async function estimateRows(client: Client, tables: readonly string[]): Promise<number | undefined> {
  let total = 0;
  for (const table of tables) {
    const fragments = await listFragments(client, table, 1);
    if (fragments.at(-1)?.to !== null) return undefined;
    total += fragments.reduce((sum, { rows }) => sum + rows, 0);
  }
  return total;
}

export function unlessFault(error: unknown): undefined {
  if (!(error instanceof FaultError)) throw error;
}

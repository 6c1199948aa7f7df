// Maps rows to fragments so that an import can batch by fragment. A stale map only costs time, because a batch that
// spans fragments runs as a transaction.

import { compareBytes } from "../../src/base/kernel/bytes.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import { positionOfBound } from "../../src/data/table/key.js";
import type { Client, FragmentInfo, TableInfo } from "../client/index.js";

export interface FragmentMap {
  /** The index of the fragment that contains this position. */
  at(position: Uint8Array): number;
  /** Reloads the bounds, since fragments may split or merge during an import. */
  refresh(): Promise<void>;
}

export async function loadFragmentMap(
  client: Client,
  table: Pick<TableInfo, "name" | "partitioning">,
  hash: Hash,
): Promise<FragmentMap> {
  let bounds: readonly Uint8Array[] = [];
  const refresh = async (): Promise<void> => {
    // Every role may describe a table, but that answer holds only the first page of fragments.
    const { table: info, fragments } = await client.cluster.table(table.name);
    const all = fragments.length < info.fragments ? await client.cluster.fragments(table.name) : fragments;
    bounds = boundsOf(table, all, hash);
  };
  await refresh();
  return {
    refresh,
    at(position) {
      let low = 0;
      let high = bounds.length;
      while (low < high) {
        const middle = (low + high) >> 1;
        const bound = bounds[middle];
        if (bound !== undefined && compareBytes(bound, position) <= 0) low = middle + 1;
        else high = middle;
      }
      return low;
    },
  };
}

/** The sorted start positions of all fragments except the first. */
export function boundsOf(
  { partitioning }: Pick<TableInfo, "partitioning">,
  fragments: readonly Pick<FragmentInfo, "from">[],
  hash: Hash,
): readonly Uint8Array[] {
  const bounds = fragments.flatMap(({ from }) => {
    if (from === null) return [];
    // A bound that is not a single-part key is reported as hexadecimal bytes.
    if (typeof from === "string" && /^0x([0-9a-f]{2})+$/.test(from)) return [Buffer.from(from.slice(2), "hex")];
    const position = positionOfBound({ partitioning, key: { partition: "any" } }, [from], hash);
    return position.ok ? [position.value] : [];
  });
  return bounds.sort(compareBytes);
}

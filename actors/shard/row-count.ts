// Keeps a count of rows and bytes correct while the rows that were already counted keep changing.

import { byteText } from "../../src/base/kernel/bytes.js";
import { rowKey, rowValueBytes } from "../../src/data/fragment/layout.js";
import { contains } from "../../src/data/fragment/range.js";
import type { RowChange } from "../../src/data/fragment/record.js";
import type { PositionRange } from "../../src/data/table/table.js";
import type { ShardState } from "./state.js";

/** Adds the effect of the changes within `counted` to `count`. The store must not contain them yet. */
export function adjustCount(
  { replica, wiring }: ShardState,
  count: { rows: number; bytes: number },
  counted: PositionRange,
  changes: readonly RowChange[],
): void {
  const sizes = new Map<string, number>();
  for (const { position, document } of changes) {
    if (!contains(counted, position)) continue;
    const name = byteText(position);
    const stored = wiring.store.get(rowKey(replica.prefix, position));
    const before = sizes.get(name) ?? (stored === undefined ? 0 : position.length + stored.length);
    const after = document === undefined ? 0 : position.length + rowValueBytes(document);
    count.rows += Math.sign(after) - Math.sign(before);
    count.bytes += after - before;
    sizes.set(name, after);
  }
}

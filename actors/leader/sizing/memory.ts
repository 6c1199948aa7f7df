// Soft state of the rules for fragment sizes. A new leader only waits and measures again.

import type { Bytes } from "../../../src/base/kernel/bytes.js";
import type { FragmentId } from "../../../src/base/names/subjects.js";

export interface FragmentMemory {
  /** The fragment's upper bound. The entry is discarded when that changes. */
  readonly to: Bytes | undefined;
  /** The size at the last split by size, which did not happen if the entry still exists. */
  triedBytes?: number;
  /** The fragment's state when its key was first seen to grow. */
  origin?: { readonly tail: Bytes; readonly rows: number; readonly bytes: number } | undefined;
  /** Since when the fragment could have been merged into its left neighbour. */
  smallSinceMs?: number | undefined;
}

export interface SizingMemory {
  nextAtMs: number;
  readonly fragments: Map<FragmentId, FragmentMemory>;
}

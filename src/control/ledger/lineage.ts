// Finds the fragments that were merged into a live fragment, directly or through other merges.

import type { FragmentId } from "../../base/names/subjects.js";
import type { AbsorbedFragment } from "./reshape.js";

export interface MergedFragment extends AbsorbedFragment {
  /** The live fragment at the end of the chain of merges. Its replicas serve the merged fragment's log. */
  readonly successor: FragmentId;
}

/** `taken` is oldest first, as in the view. The result is newest first. */
export function mergedInto(taken: readonly AbsorbedFragment[], live: readonly FragmentId[]): MergedFragment[] {
  const successors = new Map(live.map((id) => [id, id]));
  const found: MergedFragment[] = [];
  for (const merge of taken.toReversed()) {
    const successor = successors.get(merge.left);
    if (successor === undefined) continue;
    successors.set(merge.right, successor);
    found.push({ ...merge, successor });
  }
  return found;
}

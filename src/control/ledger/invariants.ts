// Checks an event before the leader appends it. Readers cannot check it, because a stored record would stop them all.

import { sameBytes } from "../../base/kernel/bytes.js";
import { invariant } from "../../base/kernel/invariant.js";
import { partitionOfFragment } from "../../base/names/subjects.js";
import type { LedgerEvent, NewFragment } from "./event.js";
import { numberOf, replicaOn } from "./fold.js";
import type { ClusterView } from "./view.js";

export function checkEvent(view: ClusterView, event: LedgerEvent): void {
  if (event.kind === "tableCreated") {
    invariant(event.table.id >= view.nextTableId, "table ids are not reused");
    for (const { id } of event.fragments) checkNewFragment(view, id);
    invariant(areAdjacent(event.fragments), "a table's fragments have no gaps or overlaps");
  }
  if (event.kind === "splitStarted") checkNewFragment(view, event.child);
  if (event.kind === "nodeUp") {
    const known = view.nodes.get(event.node);
    invariant(known?.state === "down" || known?.incarnation === event.incarnation, "a node has one process at a time");
  }
  if (event.kind === "primariesChanged")
    for (const { fragment, epoch, primary } of event.changes) {
      const known = view.fragments.get(fragment);
      invariant(replicaOn(known, primary) !== undefined, "a primary holds a replica of its fragment");
      invariant(epoch > (known?.epoch ?? 0), "a fragment's epoch increases");
    }
}

function checkNewFragment({ partition, nextFragment }: ClusterView, id: number): void {
  invariant(numberOf(id) >= nextFragment, "fragment ids are not reused");
  invariant(partitionOfFragment(id) === partition, "a fragment's id names its control partition");
}

function areAdjacent(fragments: readonly NewFragment[]): boolean {
  return fragments.every(({ to }, at) => {
    const next = fragments[at + 1];
    return next === undefined ? to === undefined : to !== undefined && sameBytes(to, next.from);
  });
}

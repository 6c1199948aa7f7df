// Splits a fragment ahead of a key that grows with time, and places the next range while it is still empty.
// The key is extrapolated over the fragment's bytes, so a counter needs no steady rate. If the split key proves too
// far, the fragment is split again.

import { compareBytes } from "../../../src/base/kernel/bytes.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import { requesters } from "../../../src/control/ledger/reshape.js";
import { countOn, countsOf, type NodeCount } from "../../../src/control/placement/load.js";
import { extrapolateKey } from "../../../src/data/table/extrapolate.js";
import { keyOfPosition, positionOfBound } from "../../../src/data/table/key.js";
import type { KeyValue } from "../../../src/data/table/table.js";
import { splitFragment } from "../reshape.js";
import { sizingTuning } from "../tuning.js";
import { attempt, attemptMove, awaitsWrites, isBusy, mayMove, nodesOf, type Sized, type SizingRound } from "./round.js";

const { smallShare, targetShare, minLeadShare, maxExtrapolation, placementMs } = sizingTuning;

export function splitAhead(round: SizingRound, sized: Sized): void {
  const { table, fragment, status, maxBytes, memory } = sized;
  const { tail, rows, bytes } = status;
  if (tail === undefined || memory.origin === undefined || rows <= memory.origin.rows) {
    memory.origin = tail && { tail, rows, bytes };
    return;
  }
  const leadBytes = Math.max(targetShare * maxBytes - bytes, minLeadShare * maxBytes);
  if (bytes <= smallShare * maxBytes || leadBytes > maxExtrapolation * (bytes - memory.origin.bytes)) return;
  if (isBusy(round, sized) || !hasRoomFor(round, sized, leadBytes + (1 - targetShare) * maxBytes)) return;
  const at = keyAfter(sized, leadBytes);
  if (at === undefined) return;
  const request = { table: table.name, fragment: fragment.id, at, by: requesters.growth };
  attempt(round, splitFragment(round.state, round.draft, { kind: "splitFragment", ...request }, round.context.wallMs));
}

/** The key that writes will have reached when the fragment has grown by `addedBytes`. */
function keyAfter({ table, status, memory: { origin } }: Sized, addedBytes: number): KeyValue[] | undefined {
  if (origin === undefined || status.tail === undefined) return undefined;
  const [from, to] = [keyOfPosition(table, origin.tail), keyOfPosition(table, status.tail)];
  return from.ok && to.ok
    ? extrapolateKey(from.value, to.value, addedBytes / (status.bytes - origin.bytes))
    : undefined;
}

/** Whether writes will still be in the fragment's range after `addedBytes`. */
function hasRoomFor({ state }: SizingRound, sized: Sized, addedBytes: number): boolean {
  const { to } = sized.fragment;
  if (to === undefined) return true;
  const key = keyAfter(sized, addedBytes);
  const position = key && positionOfBound(sized.table, key, state.hash);
  return position?.ok === true && compareBytes(position.value, to) < 0;
}

/** Each move takes a replica or the primary role away from the nodes of `current`, so the moves come to an end. */
export function placeNextRange(round: SizingRound, current: Sized, next: Sized): void {
  const { view } = round.draft;
  const { id, primary } = next.fragment;
  if (!awaitsWrites(current, next) || round.policy.consolidation.act) return;
  const isNew = view.pastReshapes.some(
    ({ other, endedMs }) => other === id && round.context.wallMs - endedMs < placementMs,
  );
  if (!isNew || isBusy(round, next) || !mayMove(round, next)) return;
  const counts = countsOf(view);
  const why = "writes will soon reach this range, which is still empty";
  const moves = (what: keyof NodeCount, sources: NodeId[], targets: NodeId[]): boolean => {
    const order = (a: NodeId, b: NodeId): number => countOn(counts, a)[what] - countOn(counts, b)[what];
    targets.sort(order);
    return sources
      .sort((a, b) => order(b, a))
      .some((from) =>
        targets.some((to) => order(to, from) < 0 && attemptMove(round, next, { from, to, cause: "split", why })),
      );
  };
  const [before, held] = [nodesOf(current), nodesOf(next)];
  const shared = held.filter((node) => before.includes(node));
  const others = [...view.nodes.keys()].filter((node) => !before.includes(node) && !held.includes(node));
  if (!moves("replicas", shared, others) && primary === current.fragment.primary) moves("primaries", [primary], held);
}

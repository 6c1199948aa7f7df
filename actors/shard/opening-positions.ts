// Compares the positions of an opening primary, its peers and the end of its log, for `promote.ts`.

import type { ReplicaPosition } from "../../src/api/protocol/peer.js";
import { supports } from "../../src/base/config/versions.js";
import { sameBytes } from "../../src/base/kernel/bytes.js";
import { mayHaveLostWrites } from "../../src/base/kernel/lost-versions.js";
import { streamSeqOf } from "../../src/base/names/log-segments.js";
import type { NodeId } from "../../src/base/names/subjects.js";
import { isConsistent } from "../../src/data/fragment/replica.js";
import { isRedirected } from "./log-move.js";
import type { Mode, ShardState, Tail } from "./state.js";

export type Opening = Extract<Mode, { kind: "opening" }>;

/** The highest epoch in the log, this replica, its promises and its peers. */
export function newestEpoch(state: ShardState, mode: Opening, tail: Tail): number {
  const peers = [...mode.positions.values()].map(({ epoch }) => epoch);
  return Math.max(tail.epoch, state.replica.epoch, state.promisedEpoch, ...peers);
}

/** Whether only a partially copied peer has records that the log lost. It must be complete before it can be copied. */
export function sparsePeerBeyond({ positions }: Opening, lsn: number): boolean {
  return [...positions.values()].some((position) => position.sparse && position.lsn > lsn);
}

export function bestPeer(mode: Opening): { readonly peer: NodeId; readonly position: ReplicaPosition } | undefined {
  let best: { readonly peer: NodeId; readonly position: ReplicaPosition } | undefined;
  for (const [peer, position] of mode.positions) {
    if (!position.known || position.partial) continue;
    if (best === undefined || position.lsn > best.position.lsn) best = { peer, position };
  }
  return best;
}

/** A fragment that was just split off has never been served, so no peer can be ahead or needs fencing. */
export function isFreshChild({ assignment, replica }: ShardState, mode: Opening, tail: Tail): boolean {
  const { base } = assignment;
  return base !== undefined && mode.epoch === 1 && tail.seq === 0 && isConsistent(replica) && replica.lsn === base.lsn;
}

/** A last record that is not this replica's own may be a delayed append, stored after records with higher LSNs. */
export function mayHideRecords(state: ShardState, { seq, hash }: Tail): boolean {
  const { replica } = state;
  return streamSeqOf(seq) > 0 && !isRedirected(state) && (seq !== replica.seq || !sameBytes(hash, replica.hash));
}

/** Whether writes may have been acknowledged beyond this replica: the log has lost records, or a recovery was forced. */
export function mustSkipLsns({ assignment, replica }: ShardState, { epoch }: Opening, tail: Tail): boolean {
  return supports(assignment, "skippedVersions") && (replica.lsn > tail.lsn || mayHaveLostWrites(replica.epoch, epoch));
}

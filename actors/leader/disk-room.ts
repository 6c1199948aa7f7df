// Keeps the placement of replicas within the disks' space. Moves in progress count as done.

import type { NodeId } from "../../src/base/names/subjects.js";
import { replicasOn } from "../../src/control/ledger/lookup.js";
import type { ClusterView, FragmentView } from "../../src/control/ledger/view.js";
import { usableBytes } from "../../src/control/storage/space.js";
import { diskShares, storageTuning } from "../../src/control/storage/tuning.js";
import { usedShareOf, type Volume, type Volumes, volumesOf } from "../../src/control/storage/volumes.js";
import { lacksRoomFor } from "./capacity.js";
import type { LeaderState } from "./state.js";

export function volumesIn({ sessions }: LeaderState): Volumes {
  return volumesOf(
    new Map([...sessions.entries()].flatMap(([id, { space }]) => (space ? [[id, space] as const] : []))),
  );
}

/** Undefined until the primary or a ready replica has reported. */
export function rowBytesOf({ sessions }: LeaderState, { id, primary, replicas }: FragmentView): number | undefined {
  let status = sessions.status(primary, id);
  for (const { node, state } of replicas) if (state === "ready") status ??= sessions.status(node, id);
  return status?.bytes;
}

export interface Relief {
  readonly fragment: FragmentView;
  readonly from: NodeId;
  readonly to: NodeId;
  readonly why: string;
}

export interface ReliefRules {
  /** The nodes that accept replicas. */
  readonly nodes: readonly { readonly id: NodeId }[];
  readonly isMovable: (fragment: FragmentView) => boolean;
  readonly isBusy: (node: NodeId) => boolean;
}

/** Valid for one planning round. It sees the moves that are added to the draft meanwhile. */
export class DiskRoom {
  private readonly volumes: Volumes;
  private incoming: { readonly nextMove: number; readonly bytes: ReadonlyMap<Volume, number> } | undefined;

  constructor(
    private readonly state: LeaderState,
    private readonly draft: { readonly view: ClusterView },
  ) {
    this.volumes = volumesIn(state);
  }

  /** Whether the node's disk stays below a share with the fragment. A move within a file system changes nothing. */
  fits(node: NodeId, fragment: FragmentView, limit: keyof typeof diskShares, from?: NodeId): boolean {
    if (lacksRoomFor(this.state, node, fragment)) return false;
    const volume = this.volumes.of.get(node);
    const sources = from === undefined ? fragment.replicas.map((replica) => replica.node) : [from];
    if (volume === undefined || sources.every((source) => volume.nodes.includes(source))) return true;
    const leftBytes = this.roomOn(volume, limit) - this.storedBytes(fragment);
    if (leftBytes < 0 || limit !== "planned") return leftBytes >= 0;
    // Otherwise a disk that has just been relieved would be refilled, only to be relieved again as the data grows.
    const share = 1 - leftBytes / usableBytes(volume, diskShares.planned);
    const isAsFull = (other = volume): boolean =>
      share <= other.dataBytes / usableBytes(other, diskShares.planned) + storageTuning.maxLead;
    return share <= storageTuning.refillShare || sources.some((source) => isAsFull(this.volumes.of.get(source)));
  }

  /** Yields a move off each node whose disk is above the high share. The caller starts each before it asks for more. */
  *relief({ nodes, isMovable, isBusy }: ReliefRules): Generator<Relief> {
    for (const [from, volume] of this.volumes.of) {
      if (isBusy(from) || this.roomOn(volume, "high") + this.leavingBytes(volume) >= 0) continue;
      const targets = nodes
        .flatMap(({ id }) => {
          const other = this.volumes.of.get(id);
          return other === undefined || isBusy(id) ? [] : { id, room: this.roomOn(other, "planned") };
        })
        .filter(({ room }) => room > 0)
        .sort((a, b) => b.room - a.room);
      const fragments = replicasOn(this.draft.view, from).filter((one) => isMovable(one) && this.storedBytes(one) > 0);
      for (const fragment of fragments.sort((a, b) => this.storedBytes(b) - this.storedBytes(a))) {
        const to = targets.find(({ id }) => this.keepsSpread(fragment, from, id) && this.fits(id, fragment, "planned"));
        if (to === undefined) continue;
        yield {
          fragment,
          from,
          to: to.id,
          why: `the disk of ${from} is ${Math.round(100 * usedShareOf(volume))} % full`,
        };
        break;
      }
    }
  }

  private keepsSpread({ replicas }: FragmentView, from: NodeId, to: NodeId): boolean {
    const zoneOf = (node: NodeId): string | undefined => this.draft.view.nodes.get(node)?.zone;
    const others = replicas.filter(({ node }) => node !== from);
    const beside = (id: NodeId): number => others.filter(({ node }) => zoneOf(node) === zoneOf(id)).length;
    return others.every(({ node }) => node !== to) && beside(to) <= beside(from);
  }

  private storedBytes(fragment: FragmentView | undefined): number {
    return ((fragment && rowBytesOf(this.state, fragment)) ?? 0) * this.volumes.expansion;
  }

  private roomOn(volume: Volume, limit: keyof typeof diskShares): number {
    const { nextMove } = this.draft.view;
    if (this.incoming?.nextMove !== nextMove) this.incoming = { nextMove, bytes: this.incomingBytes() };
    return usableBytes(volume, diskShares[limit]) - volume.dataBytes - (this.incoming.bytes.get(volume) ?? 0);
  }

  private incomingBytes(): ReadonlyMap<Volume, number> {
    const { moves, fragments } = this.draft.view;
    const bytes = new Map<Volume, number>();
    for (const { fragment, to } of moves.values()) {
      const volume = this.volumes.of.get(to);
      const arrived = (this.state.sessions.status(to, fragment)?.bytes ?? 0) * this.volumes.expansion;
      const missing = Math.max(0, this.storedBytes(fragments.get(fragment)) - arrived);
      if (volume !== undefined) bytes.set(volume, (bytes.get(volume) ?? 0) + missing);
    }
    return bytes;
  }

  private leavingBytes({ nodes }: Volume): number {
    const { moves, fragments } = this.draft.view;
    return [...moves.values()]
      .filter(({ from, strategy }) => nodes.includes(from) && strategy !== "leader-only")
      .reduce((sum, { fragment }) => sum + this.storedBytes(fragments.get(fragment)), 0);
  }
}

// Tracks how far each node's bytes and work differ from those of as many average fragments. Placement evens out counts
// and keeps this skew small, which evens out bytes and work too.

import type { NodeId } from "../../base/names/subjects.js";

export interface FragmentLoad {
  /** Size of one replica. */
  readonly bytes: number;
  /** Work per second at the primary, and at each follower. */
  readonly work: number;
  readonly followerWork: number;
}

export const noLoad: FragmentLoad = { bytes: 0, work: 0, followerWork: 0 };

interface Loaded {
  /** The first is the primary. */
  readonly nodes: readonly NodeId[];
  readonly load: FragmentLoad;
}

/** What a node gives or takes: a follower, a replica with the primary role, or only that role. */
export type Portion = "follower" | "primary" | "role";

/** Differences between fragments are noise if they are small compared with these. */
const minBytes = 1024 * 1024;
const minWork = 5;
/** Skew up to this fraction of an average node's bytes or work costs nothing. */
const tolerance = 0.05;

/** The order of moves: those that shift the most work per byte copied come first. */
export function workPerByte({ bytes, work }: FragmentLoad): number {
  return work / (bytes + minBytes);
}

/**
 * `work` is what a node does. `reach` is what it would do if all replicas of a fragment shared its work equally: nodes
 * with even reach can even out their work by handovers.
 */
type Amounts = Readonly<Record<"bytes" | "reach" | "work", number>>;

const zero: Amounts = { bytes: 0, reach: 0, work: 0 };

export class Skew {
  /** As fractions of an average node's bytes and work. */
  private readonly nodes = new Map<NodeId, Amounts>();
  private readonly mean: Readonly<Record<"bytes" | "follower" | "role" | "copies", number>>;
  /** The bytes and work of an average node. */
  private readonly unit: Readonly<Record<"bytes" | "work", number>>;

  constructor(fragments: readonly Loaded[], nodeCount: number) {
    let [replicas, bytes, follower, role] = [0, 0, 0, 0];
    for (const { nodes, load } of fragments) {
      replicas += nodes.length;
      bytes += nodes.length * load.bytes;
      follower += nodes.length * load.followerWork;
      role += load.work - load.followerWork;
    }
    const [count, primaries] = [Math.max(1, replicas), Math.max(1, fragments.length)];
    this.mean = { bytes: bytes / count, follower: follower / count, role: role / primaries, copies: count / primaries };
    const perNode = 1 / Math.max(1, nodeCount);
    this.unit = { bytes: (bytes + count * minBytes) * perNode, work: (follower + role + count * minWork) * perNode };
    for (const { nodes, load } of fragments)
      for (const [at, node] of nodes.entries()) this.move(load, at === 0 ? "primary" : "follower", undefined, node);
  }

  move(load: FragmentLoad, portion: Portion, from: NodeId | undefined, to: NodeId): void {
    const amounts = this.amountsOf(load, portion);
    if (from !== undefined) this.nodes.set(from, this.after(from, amounts, -1));
    this.nodes.set(to, this.after(to, amounts, 1));
  }

  /** The node's excess of work, as a fraction of an average node's. */
  workOn(node: NodeId): number {
    return this.nodes.get(node)?.work ?? 0;
  }

  /** The work that the primary role of a fragment adds to a node's skew. */
  workOfRole(load: FragmentLoad): number {
    return this.amountsOf(load, "role").work;
  }

  /** Negative if it would reduce the node's skew beyond the tolerance, and positive if it would add to it. */
  costOfTaking(node: NodeId, load: FragmentLoad, portion: Portion): number {
    return penaltyOf(this.after(node, this.amountsOf(load, portion), 1)) - penaltyOf(this.nodes.get(node) ?? zero);
  }

  costOfGiving(node: NodeId, load: FragmentLoad, portion: Portion): number {
    return penaltyOf(this.after(node, this.amountsOf(load, portion), -1)) - penaltyOf(this.nodes.get(node) ?? zero);
  }

  private amountsOf({ bytes, work, followerWork }: FragmentLoad, portion: Portion): Amounts {
    const { mean, unit } = this;
    const role = (work - followerWork - mean.role) / unit.work;
    if (portion === "role") return { bytes: 0, reach: 0, work: role };
    const follower = (followerWork - mean.follower) / unit.work;
    return {
      bytes: (bytes - mean.bytes) / unit.bytes,
      reach: follower + role / mean.copies,
      work: portion === "primary" ? follower + role : follower,
    };
  }

  private after(node: NodeId, change: Amounts, sign: 1 | -1): Amounts {
    const { bytes, reach, work } = this.nodes.get(node) ?? zero;
    return { bytes: bytes + sign * change.bytes, reach: reach + sign * change.reach, work: work + sign * change.work };
  }
}

function penaltyOf({ bytes, reach, work }: Amounts): number {
  return penalty(bytes) + penalty(reach) + penalty(work);
}

function penalty(skew: number): number {
  return Math.max(0, Math.abs(skew) - tolerance) ** 2;
}

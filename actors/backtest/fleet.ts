// The nodes of a simulated cluster, which start, fill, drain and stop by the leader's production rules.
// - A node is billed from its request until it is empty.
// - The node that stopped last returns first, since its parked data is the most recent.

import type { Hash } from "../../src/kernel/hash.js";
import { createRing, type Ring } from "../../src/ring/ring.js";
import type { ScaledNode } from "../../src/scaling/nodes.js";
import { figuresOf, nextScalingStep, type ScalingOrder } from "../../src/scaling/order.js";
import { type CountMoveOptions, type JoinedNode, startCountMoves } from "./count-moves.js";
import type { SimulatedCluster, StartedAction } from "./simulated-cluster.js";

export interface FleetOptions extends Omit<CountMoveOptions, "ring"> {
  /** Time from requesting a node until it accepts data. */
  readonly startMs: number;
  /** Moves start only at multiples of this. */
  readonly tickMs: number;
  readonly hash: Hash;
  readonly onMove: (move: StartedAction) => void;
}

const maxRings = 256;

export class Fleet {
  joined: JoinedNode[];
  /** Changes of the target node count. */
  resizes = 0;
  private starting: { readonly id: string; readonly readyMs: number }[] = [];
  /** The next node to start is last. */
  private readonly stopped: string[];
  private order: ScalingOrder;
  /** Nodes have joined or are draining, and placement is not yet even again. */
  private isResizing = false;
  private readonly rings = new Map<string, Ring>();

  /** The first `nodes` of `names` are running. */
  constructor(
    private readonly cluster: SimulatedCluster,
    names: readonly string[],
    nodes: number,
    private readonly options: FleetOptions,
  ) {
    this.joined = names.slice(0, nodes).map((id) => ({ id, isDraining: false, isFilling: false }));
    this.stopped = names.slice(nodes).reverse();
    this.order = { nodes, atMs: 0, awaitedMs: 0, startMs: 0, why: "" };
  }

  get target(): number {
    return this.order.nodes;
  }

  get billed(): number {
    return this.joined.length + this.starting.length;
  }

  /** Nodes that have joined and are not draining. */
  get active(): number {
    return this.joined.filter(({ isDraining }) => !isDraining).length;
  }

  get isGrowing(): boolean {
    return this.starting.length > 0 || this.joined.some(({ isFilling }) => isFilling);
  }

  resize(nodes: number, nowMs: number): void {
    if (nodes === this.target) return;
    this.resizes++;
    this.order = { ...this.order, nodes };
    this.isResizing = true;
    this.step(nowMs);
  }

  /** During a resize, completes the starts and moves that end by `nowMs`, in order, each of which may allow further moves. */
  advance(nowMs: number): void {
    while (this.isResizing) {
      const nextMs = Math.min(this.cluster.nextLandingMs(), ...this.starting.map(({ readyMs }) => readyMs));
      const atMs = Math.ceil(nextMs / this.options.tickMs) * this.options.tickMs;
      if (atMs > nowMs) break;
      this.cluster.land(atMs);
      this.step(atMs);
    }
  }

  private step(nowMs: number): void {
    for (const { id, readyMs } of this.starting)
      if (readyMs <= nowMs) this.joined.push({ id, isDraining: false, isFilling: true });
    this.starting = this.starting.filter(({ readyMs }) => readyMs > nowMs);
    const { drain, undrain } = nextScalingStep(this.order, this.order, this.scaledNodes(), nowMs, 0);
    for (const node of this.joined) {
      if (drain.includes(node.id)) Object.assign(node, { isDraining: true, isFilling: false });
      if (undrain.includes(node.id)) Object.assign(node, { isDraining: false, isFilling: true });
    }
    const { release, missing } = figuresOf(this.order, this.scaledNodes());
    this.joined = this.joined.filter(({ id }) => !release.includes(id));
    this.stopped.push(...this.starting.splice(missing).map(({ id }) => id), ...release);
    for (const id of this.stopped.splice(Math.max(0, this.stopped.length - missing + this.starting.length)).reverse())
      this.starting.push({ id, readyMs: nowMs + this.options.startMs });
    const { loadOf, maxMovesOn, onMove } = this.options;
    for (const move of startCountMoves(this.cluster, this.joined, { ring: this.ring(), loadOf, maxMovesOn }, nowMs))
      onMove(move);
    if (this.cluster.moves().length > 0) return;
    for (const node of this.joined) node.isFilling = false;
    this.isResizing = this.starting.length > 0 || this.joined.some(({ isDraining }) => isDraining);
  }

  private ring(): Ring {
    const ids = this.joined.flatMap(({ id, isDraining }) => (isDraining ? [] : id)).sort();
    const nodes = ids.map((id) => ({ id, zone: "", weight: 1 }));
    const ring = this.rings.get(ids.join()) ?? createRing(nodes, this.options.hash);
    if (this.rings.size >= maxRings) this.rings.clear();
    this.rings.set(ids.join(), ring);
    return ring;
  }

  private scaledNodes(): ScaledNode[] {
    const { fragments } = this.cluster;
    return this.joined.map(({ id, isDraining }) => {
      const held = fragments.filter(({ places }) => places.includes(id));
      const copies = held.length + this.cluster.moves().filter(({ to }) => to === id).length;
      const bytes = held.reduce((sum, fragment) => sum + fragment.bytes, 0);
      return { id, state: "up", drainedBy: isDraining ? "order" : "nobody", copies, bytes, isKept: false };
    });
  }
}

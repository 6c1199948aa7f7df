// A cluster that exists only as a ledger view. It runs the placement functions as the leader does, with moves that
// overlap and end in random order.

import assert from "node:assert/strict";
import { type Random, seededRandom } from "../../../../src/base/kernel/random.js";
import type { LedgerEvent } from "../../../../src/control/ledger/event.js";
import { applyEvent, emptyView } from "../../../../src/control/ledger/fold.js";
import type { FragmentView } from "../../../../src/control/ledger/view.js";
import { drainTransfers } from "../../../../src/control/placement/drain.js";
import { balancePrimaries } from "../../../../src/control/placement/handovers.js";
import { countsOf } from "../../../../src/control/placement/load.js";
import { placedIn, placeFragments } from "../../../../src/control/placement/place.js";
import { rebalance, type Transfer } from "../../../../src/control/placement/rebalance.js";
import { repair } from "../../../../src/control/placement/repair.js";
import { createRing, type Ring, type RingNode } from "../../../../src/control/placement/ring.js";
import { type FragmentLoad, noLoad } from "../../../../src/control/placement/skew.js";
import { swapPrimaries } from "../../../../src/control/placement/swaps.js";
import { testHash } from "../../../hash.js";

type Planned = Pick<Transfer, "fragment" | "from" | "to">;

const maxMovesPerNode = 4;
const maxRounds = 2000;

export class ModelCluster {
  readonly view = emptyView(0);
  readonly loads = new Map<number, FragmentLoad>();
  ring: Ring = createRing([], testHash);
  /** The copies and handovers of the last change, in the order in which they started. */
  copies: { readonly fragment: number; readonly to: string; readonly isWarm?: boolean }[] = [];
  handovers = 0;
  /** Parked rows. */
  readonly formerlyOn = new Map<string, Map<number, string>>();
  private readonly filling = new Set<string>();
  private readonly random: Random;

  constructor(nodes: readonly RingNode[], seed = 1) {
    this.random = seededRandom(seed);
    this.join(...nodes);
  }

  createTable(count: number, replicas: number): void {
    const { view } = this;
    const ids = Array.from({ length: count }, (_, at) => 16 * (view.fragments.size + at));
    const fragments = placeFragments(this.ring, ids, replicas, countsOf(view), placedIn(view)).map(
      ({ fragment, nodes }, at) => ({
        id: fragment,
        from: Uint8Array.of(at >> 8, at),
        to: undefined,
        group: 0,
        replicas: nodes,
      }),
    );
    const id = view.tables.size + 1;
    const table = { id, name: `t${id}`, partitioning: "hash", key: { partition: "any" }, replicas } as const;
    this.apply({ kind: "tableCreated", table, fragments });
    this.apply({ kind: "fragmentsActivated", activations: ids.map((fragment) => ({ fragment, epoch: 1, lsn: 1 })) });
  }

  /** Adds nodes, or returns drained ones to service. */
  join(...nodes: readonly RingNode[]): void {
    for (const { id: node, zone, weight } of nodes) {
      if (!this.view.nodes.has(node))
        this.apply({ kind: "nodeJoined", node, zone, weight, storeId: "d", bootCount: 1 });
      this.apply({ kind: "nodeUp", node, incarnation: "i", bootCount: 1 });
      this.apply({ kind: "nodeDraining", node, draining: false, by: "" });
    }
    this.settle();
  }

  drain(...nodes: readonly string[]): void {
    for (const node of nodes) this.apply({ kind: "nodeDraining", node, draining: true, by: "" });
    this.settle();
  }

  lose(node: string): void {
    Object.assign(this.view.nodes.get(node) ?? {}, { state: "down" });
    this.settle();
  }

  fragmentsOn(node: string): FragmentView[] {
    return [...this.view.fragments.values()].filter(({ replicas }) => replicas.some((one) => one.node === node));
  }

  primariesOn(node: string): FragmentView[] {
    return this.fragmentsOn(node).filter(({ primary }) => primary === node);
  }

  /** The number of replica sets in which the node is a primary. */
  setsLedBy(node: string): number {
    return new Set(this.primariesOn(node).map(({ replicas }) => String(replicas.map((one) => one.node).sort()))).size;
  }

  readonly loadOf = ({ id }: FragmentView): FragmentLoad => this.loads.get(id) ?? noLoad;

  private settle(): void {
    const open = [...this.view.nodes.values()].filter(({ state, draining }) => state === "up" && !draining);
    this.ring = createRing(
      open.map(({ id, zone, weight }) => ({ id, zone, weight })),
      testHash,
    );
    [this.copies, this.handovers] = [[], 0];
    this.filling.clear();
    for (let round = 0; round < maxRounds; round++) {
      const changes = this.failOver() + this.repair() + this.startMoves() + this.balance();
      if (changes + this.view.moves.size === 0) return;
      this.finishMoves();
    }
    assert.fail("placement does not settle");
  }

  private isOpen(node: string): boolean {
    return this.ring.nodes.some(({ id }) => id === node);
  }

  private failOver(): number {
    let changes = 0;
    for (const fragment of this.view.fragments.values()) {
      if (this.isOpen(fragment.primary) || this.view.moving.has(fragment.id)) continue;
      const open = fragment.replicas.map(({ node }) => node).filter((node) => this.isOpen(node));
      const [to] = open.sort((a, b) => this.primariesOn(a).length - this.primariesOn(b).length);
      if (to !== undefined) changes += this.handOver(fragment, to);
    }
    return changes;
  }

  private repair(): number {
    const { view, ring, loadOf } = this;
    const lost = (node: string): boolean => view.nodes.get(node)?.state === "down";
    const { add, remove } = repair(view, countsOf(view), { ring, lost, inFlight: 8, limit: 256, loadOf });
    this.apply({ kind: "replicasAdded", replicas: add, cause: "" });
    this.apply({ kind: "replicasReady", replicas: add });
    this.apply({ kind: "replicasRemoved", replicas: remove, cause: "" });
    this.copies.push(...add.map(({ fragment, node }) => ({ fragment, to: node })));
    return add.length + remove.length;
  }

  private startMoves(): number {
    const { view, ring, loadOf } = this;
    const before = view.moves.size;
    const isBusy = (node: string): boolean =>
      [...view.moves.values()].filter(({ from, to }) => from === node || to === node).length >= maxMovesPerNode;
    const formerlyOn = (node: string) => this.formerlyOn.get(node);
    const common = { ring, loadOf, isBusy, formerlyOn, mayTake: () => true };
    const isMovable = ({ id }: FragmentView): boolean => !view.moving.has(id);
    for (const transfer of drainTransfers(view, countsOf(view), { ...common, isMovable }))
      this.start(transfer, "drain");
    if ([...view.held].some(([node, { size }]) => size > 0 && !this.isOpen(node))) return view.moves.size - before;
    const transfers = rebalance(view, countsOf(view), {
      ...common,
      limit: 128,
      mayGive: () => true,
      isFilling: (node) => this.filling.has(node),
      evensAll: this.copies.length > 0,
    });
    for (const transfer of transfers) if (!isBusy(transfer.from) && !isBusy(transfer.to)) this.start(transfer, "join");
    return view.moves.size - before;
  }

  private start({ fragment: { id, primary }, from, to }: Planned, cause: "join" | "drain"): void {
    assert.ok(this.view.held.get(from)?.has(id) && !this.view.held.get(to)?.has(id) && !this.view.moving.has(id));
    const rest = { strategy: "log-shipping", by: "", why: "", startedMs: 0, deadlineMs: 0 } as const;
    const move = { id: this.view.nextMove, fragment: id, from, to, role: primary === from, cause, ...rest };
    this.apply({ kind: "moveStarted", move });
    this.apply({ kind: "replicasAdded", replicas: [{ fragment: id, node: to }], cause: "move" });
    this.copies.push({ fragment: id, to, isWarm: this.formerlyOn.get(to)?.delete(id) === true });
    if (cause === "join") this.filling.add(to);
  }

  private finishMoves(): void {
    for (const { id, fragment, from, to, role } of [...this.view.moves.values()]) {
      const known = this.view.fragments.get(fragment);
      if (known === undefined || this.random.next() < 0.25) continue;
      this.apply({ kind: "replicasReady", replicas: [{ fragment, node: to }] });
      if (role) this.handOver(known, to);
      this.apply({ kind: "replicasRemoved", replicas: [{ fragment, node: from }], cause: "move" });
      this.formerlyOn.set(from, (this.formerlyOn.get(from) ?? new Map()).set(fragment, to));
      this.apply({ kind: "moveEnded", move: id, outcome: "done", atMs: 0, why: "" });
    }
  }

  private balance(): number {
    const { view, loadOf } = this;
    const movable = ({ id }: FragmentView, to: string): boolean => !view.moving.has(id) && this.isOpen(to);
    let shifts = balancePrimaries(view, countsOf(view), 4, movable, { loadOf });
    if (shifts.length === 0) shifts = swapPrimaries(view, 4, movable, loadOf);
    for (const { fragment, to } of shifts) this.handOver(fragment, to);
    return shifts.length;
  }

  private handOver({ id, epoch }: FragmentView, primary: string): number {
    this.apply({ kind: "primariesChanged", changes: [{ fragment: id, epoch: epoch + 1, primary }], cause: "" });
    this.apply({ kind: "fragmentsActivated", activations: [{ fragment: id, epoch: epoch + 1, lsn: 1 }] });
    this.handovers++;
    return 1;
  }

  private apply(event: LedgerEvent): void {
    applyEvent(this.view, event);
  }
}

// The planner's working copy of the cluster: where each fragment or planned piece is, and what that puts on each node.
// - Moves in progress count as completed.
// - Nodes are identified by their position in the input.

import type { Policy } from "../../base/config/policy.js";
import type { FragmentId, NodeId } from "../../base/names/subjects.js";
import { type PlanFragment, type PlanInput, type PlanNode, placesAfter } from "./input.js";
import { type Outlook, outlookOf, type Period, present } from "./periods.js";

/** A fragment, or one of the pieces that the plan cuts it into. */
export interface Part {
  readonly fragment: PlanFragment;
  /** The fragment's position in the input. */
  readonly at: number;
  /** From 1; undefined for a whole fragment. */
  readonly piece: number | undefined;
  /** Its share of the fragment's load. */
  readonly share: number;
  readonly bytes: number;
  readonly isBusy: boolean;
  /** Its nodes before the plan, primary first. */
  readonly home: readonly number[];
  /** Its nodes in the plan. Only `LoadModel.place` changes them. */
  places: readonly number[];
}

/** The number of pieces of each fragment that is cut, by its position in the input. */
export type Cuts = ReadonlyMap<number, number>;

/** Split keys come from samples, so a piece may get this multiple of its share. */
const cutMargin = 1.1;
/** Allowance for load that cannot be balanced perfectly. */
const unevenness = 1.05;
/** The period over which demand is averaged. */
const measuredSeconds = 30;
const noiseDeviations = 2;

export class LoadModel {
  readonly nodes: readonly PlanNode[];
  readonly periods: readonly Period[];
  readonly parts: Part[] = [];
  readonly held: readonly Set<Part>[];
  /** 0 if unknown. */
  readonly capacities: readonly number[];
  /** The nodes that can accept load and have a known capacity. */
  readonly open: readonly number[];
  /** The load of all open nodes over their capacity, by period. */
  readonly meanUtilizations: readonly number[];
  readonly primaries: number[];
  readonly bytes: number[];
  /** Laid out as [node × period]: the sums of the parts' means, spreads and squared spreads. */
  private readonly means: Float64Array;
  private readonly spreads: Float64Array;
  private readonly squares: Float64Array;
  private readonly nodeAt: ReadonlyMap<NodeId, number>;
  private byId: ReadonlyMap<FragmentId, Part> | undefined;

  constructor(
    readonly input: PlanInput,
    readonly policy: Policy,
    readonly outlook: Outlook = outlookOf(input, policy),
    readonly cuts: Cuts = new Map(),
  ) {
    const { nodes, fragments, moves } = input;
    [this.nodes, this.periods] = [nodes, outlook.periods];
    this.nodeAt = new Map(nodes.map(({ id }, node) => [id, node]));
    this.held = nodes.map(() => new Set());
    this.capacities = nodes.map(({ capacity }) => (capacity > 0 && capacity < 1e15 ? capacity : 0));
    this.open = nodes.flatMap(({ isOpen }, node) => (isOpen && this.capacityOf(node) > 0 ? node : []));
    [this.primaries, this.bytes] = [nodes.map(() => 0), nodes.map(() => 0)];
    this.means = new Float64Array(nodes.length * this.periods.length);
    this.spreads = new Float64Array(this.means.length);
    this.squares = new Float64Array(this.means.length);
    const moving = new Map(moves.map((move) => [move.fragment, move]));
    for (const [at, fragment] of fragments.entries()) {
      const move = moving.get(fragment.id);
      const home = this.indexesOf(move === undefined ? fragment.places : placesAfter(fragment.places, move));
      const isBusy = fragment.isBusy === true || move !== undefined || home.length === 0;
      const pieces = cuts.get(at) ?? 1;
      const bytes = (fragment.bytes >= 0 && fragment.bytes < 2 ** 53 ? fragment.bytes : 0) / pieces;
      for (let piece = 1; piece <= pieces; piece++) {
        const [number, share] = pieces === 1 ? [undefined, 1] : [piece, cutMargin / pieces];
        const part = { fragment, at, piece: number, share, bytes, isBusy, home, places: home };
        this.parts.push(part);
        this.add(part, 1);
      }
    }
    const capacity = this.open.reduce((sum, node) => sum + this.capacityOf(node), 0);
    this.meanUtilizations = this.periods.map(
      (_, period) => this.open.reduce((sum, node) => sum + this.loadOn(node, period), 0) / (capacity || 1),
    );
  }

  indexesOf(ids: readonly NodeId[]): number[] {
    return ids.map((id) => this.nodeAt.get(id) ?? -1).filter((node) => node >= 0);
  }

  idOf(node: number | undefined): NodeId {
    return this.nodes[node ?? -1]?.id ?? "";
  }

  /** Of a fragment that is cut, the last piece. */
  partOf(id: FragmentId | undefined): Part | undefined {
    this.byId ??= new Map(this.parts.map((part) => [part.fragment.id, part]));
    return id === undefined ? undefined : this.byId.get(id);
  }

  heldBy(node: number): ReadonlySet<Part> {
    return this.held[node] ?? new Set();
  }

  capacityOf(node: number): number {
    return this.capacities[node] ?? 0;
  }

  isOpen(node: number): boolean {
    return this.nodes[node]?.isOpen === true && this.capacityOf(node) > 0;
  }

  /** The utilization at which the policy considers a node full. */
  fullShareIn(period: number): number {
    return period === present ? this.policy.reactive.overloadShare : this.policy.fullShare;
  }

  /** `fullShareIn` or, if the whole cluster exceeds that, an even share. No moves could bring all nodes below it. */
  limitIn(period: number): number {
    const [full, mean] = [this.fullShareIn(period), this.meanUtilizations[period] ?? 0];
    return Math.max(full, Math.min(1, mean * unevenness));
  }

  /** Whether load is declared for the present, in a cluster that is busy enough for evenness to count. */
  isAtDeclaredPeak(): boolean {
    const { isAfterDeclaredPeak = false } = this.input;
    return this.periods.some(
      ({ kind, beginMs }, period) =>
        (kind === "declared" ? beginMs <= 0 : kind === "present" && isAfterDeclaredPeak) &&
        (this.meanUtilizations[period] ?? 0) > this.policy.reactive.floorShare,
    );
  }

  meanOf({ at, share }: Part, period: number): number {
    return share * (this.outlook.mean[at * this.periods.length + period] ?? 0);
  }

  spreadOf({ at, share }: Part, period: number): number {
    return share * (this.outlook.spread[at * this.periods.length + period] ?? 0);
  }

  /** The part's highest mean load in any period. */
  peakOf(part: Part): number {
    return this.periods.reduce((peak, _, period) => Math.max(peak, this.meanOf(part, period)), 0);
  }

  /** The fraction of the part's load that `node` has if the part is on `places`. */
  weightOn({ fragment, places: own }: Part, node: number, places: readonly number[] = own): number {
    const place = places.indexOf(node);
    if (place < 0) return 0;
    const spreadShare = unit(fragment.spreadShare ?? 0);
    const spread = spreadShare / places.length;
    if (place === 0) return 1 - spread * (places.length - 1);
    const { writeShare = 0.5 * (1 - spreadShare), followerShare } = fragment;
    return spread + unit(followerShare ?? unit(writeShare) * this.policy.applyShare);
  }

  loadOn(node: number, period: number): number {
    return Math.max(0, this.means[node * this.periods.length + period] ?? 0);
  }

  /** 0 if the capacity is unknown. */
  utilization(node: number, period: number): number {
    const capacity = this.capacityOf(node);
    return capacity === 0 ? 0 : this.loadOn(node, period) / capacity;
  }

  /** By how much random arrivals may have distorted the node's measured load. */
  noiseOn(node: number): number {
    return noiseDeviations * Math.sqrt(this.loadOn(node, present) / measuredSeconds);
  }

  /** The spread of the node's load, if a part with the spread `own` changed its weight from `before` to `after`. */
  spreadOn(node: number, period: number, own = 0, before = 0, after = 0): number {
    const cell = node * this.periods.length + period;
    const sum = (this.spreads[cell] ?? 0) + own * (after - before);
    const squares = (this.squares[cell] ?? 0) + own * own * (after * after - before * before);
    const { correlation } = this.outlook;
    return Math.sqrt(Math.max(0, correlation * sum * sum + (1 - correlation) * squares));
  }

  /** The probability that the node's utilization exceeds `limit`. */
  risk(node: number, period: number, limit: number = this.limitIn(period)): number {
    if (this.capacityOf(node) === 0) return 0;
    const [excess, spread] = [this.loadOn(node, period) - limit * this.capacityOf(node), this.spreadOn(node, period)];
    if (spread < 1e-6 * this.capacityOf(node)) return excess > 1e-6 * this.capacityOf(node) ? 1 : 0;
    return 1 / (1 + Math.exp(-excess / spread));
  }

  /** The highest risk in any period that can cause an action. */
  highestRisk(node: number): number {
    return this.periods.reduce((max, { kind }, at) => (kind === "past" ? max : Math.max(max, this.risk(node, at))), 0);
  }

  /** Whether `to` can take a replica of the part, in place of the one on `from` if that is given. */
  mayTake({ fragment, places, home }: Part, from: number | undefined, to: number): boolean {
    if (!this.isOpen(to) || places.includes(to)) return false;
    const zone = this.nodes[to]?.zone;
    const isInZone = (node: number | undefined): boolean => this.nodes[node ?? -1]?.zone === zone;
    if (zone !== "" && !isInZone(from) && places.some(isInZone)) return false;
    const source = from === undefined ? undefined : this.idOf(from);
    return home.includes(to) || this.input.mayCopy?.(fragment.id, source, this.idOf(to)) !== false;
  }

  /** Whether a part has this primary and these followers, so that their log records can share messages. */
  hasSet(places: readonly number[]): boolean {
    const [primary = -1] = places;
    for (const other of this.heldBy(primary))
      if (other.places[0] === primary && other.places.every((node) => places.includes(node))) return true;
    return places.length === 1;
  }

  /** Puts the part on `next`, primary first. */
  place(part: Part, next: readonly number[]): void {
    this.add(part, -1);
    part.places = next;
    this.add(part, 1);
  }

  private add(part: Part, sign: 1 | -1): void {
    const { means, spreads, squares, outlook, primaries, bytes } = this;
    const count = this.periods.length;
    for (const node of part.places) {
      const weight = this.weightOn(part, node) * part.share;
      for (let period = 0, own = part.at * count, cell = node * count; period < count; period++, own++, cell++) {
        const spread = weight * (outlook.spread[own] ?? 0);
        means[cell] = (means[cell] ?? 0) + sign * weight * (outlook.mean[own] ?? 0);
        spreads[cell] = (spreads[cell] ?? 0) + sign * spread;
        squares[cell] = (squares[cell] ?? 0) + sign * spread * spread;
      }
      if (sign > 0) this.held[node]?.add(part);
      else this.held[node]?.delete(part);
      bytes[node] = (bytes[node] ?? 0) + sign * part.bytes;
      if (node === part.places[0]) primaries[node] = (primaries[node] ?? 0) + sign;
    }
  }
}

function unit(share: number): number {
  return share >= 0 && share <= 1 ? share : 0;
}

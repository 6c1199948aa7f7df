// Distributes quotas from the leader to the nodes.
// - Rates: below the limit, each node may admit what the others leave unused. Above it, the busiest get equal shares.
// - Storage: a node's allowance ("room") counts as used until the node returns it, so the total never exceeds the
// quota. A node that needs more gets up to half of the remainder, and idle room is revoked elsewhere.
// - While rows are recounted (after a failover, move, split or merge), usage is the last exact total plus all writes
// reported since.
// - A transaction may exceed the quota by what its prepared parts will free, so that only its outcome has to fit.

import type { NodeId } from "../../base/names/subjects.js";
import { type Amount, amountFields, larger, minus, nothing, plus } from "./amount.js";
import type { Quota } from "./quota.js";
import type { GroupReport, GroupShare, PartAmount } from "./report.js";

interface Told {
  incarnation: string;
  /** The sequence number of the newest report. */
  number: number;
  stored: Amount;
  grown: Amount;
  asked: number;
  atMs: number;
  perSecond: number;
  /** The maximum that the node may still use. Revoked allowance counts until the node confirms. */
  room: Amount;
  /** Replies that may still be in flight: the number of their report, and the limit that they set for `grown`. */
  offers: readonly { readonly number: number; readonly ceiling: Amount }[];
  freeing: readonly PartAmount[];
  /** Grants to waiting transactions, in addition to `room`. */
  granted: Amount;
}

export interface GroupUse extends Amount {
  readonly perSecond: number;
}

/** How long a new leader waits for a complete count before it uses a partial one. */
const maxCountingMs = 10_000;
const minSpanMs = 200;
/** A node that has not reported for this long is considered idle. */
const quietMs = 2_000;
/** Maximum unconfirmed allowance replies kept per node and group. It exceeds the heartbeats a node has in flight. */
const maxOffers = 8;
const wantedMs = 1_000;

export class QuotaShares {
  private readonly groups = new Map<string, Map<NodeId, Told>>();
  private readonly known = new Map<string, Amount>();
  /** When a node last needed more allowance than was left. */
  private readonly wanted = new Map<string, number>();
  /** `known` may differ from the sum of the reports. */
  private hasEstimates = false;

  constructor(private readonly sinceMs: number) {}

  /** Forgets nodes that are down, because new primaries now report their rows. */
  forget(isThere: (node: NodeId) => boolean): void {
    for (const nodes of this.groups.values()) for (const node of nodes.keys()) if (!isThere(node)) nodes.delete(node);
    this.hasEstimates = true;
  }

  /** Forgets groups whose quota was removed: the nodes' counters restart with the next one. */
  retain(quotas: ReadonlyMap<string, Quota>): void {
    for (const byGroup of [this.groups, this.known, this.wanted])
      for (const group of byGroup.keys()) if (!quotas.has(group)) byGroup.delete(group);
  }

  /** Processes a node's report and returns its shares. `isCounted`: all rows in the cluster have been counted. */
  answer(
    node: NodeId,
    incarnation: string,
    reports: readonly GroupReport[],
    quotas: ReadonlyMap<string, Quota>,
    isCounted: boolean,
    nowMs: number,
  ): readonly GroupShare[] {
    for (const report of reports) if (quotas.has(report.group)) this.note(node, incarnation, report, nowMs);
    // Replace the estimates with exact counts. Nodes report only changes, so an idle group would keep its estimate.
    if (isCounted && this.hasEstimates)
      for (const group of this.known.keys()) this.known.set(group, this.toldOf(group));
    this.hasEstimates = !isCounted;
    const told = new Map(reports.map((report) => [report.group, report]));
    const shares: GroupShare[] = [];
    for (const [group, quota] of quotas) {
      const own = this.groups.get(group)?.get(node);
      const report = told.get(group);
      const isSilent = report === undefined && !(hasRoom(own) && this.isWanted(group, nowMs));
      if (own === undefined || isSilent) continue;
      // Do not answer an outdated report, because the node would apply the reply to the wrong usage.
      if ((report?.number ?? own.number) < own.number) continue;
      shares.push(this.shareOf(node, own, quota, report, isCounted, nowMs));
    }
    return shares;
  }

  private isWanted(group: string, nowMs: number): boolean {
    return nowMs - (this.wanted.get(group) ?? Number.NEGATIVE_INFINITY) < wantedMs;
  }

  private note(node: NodeId, incarnation: string, report: GroupReport, nowMs: number): void {
    const nodes = this.groups.get(report.group) ?? new Map<NodeId, Told>();
    this.groups.set(report.group, nodes);
    const { rows, bytes, asked, room = nothing, number = 0, heard = number, grown = nothing, freeing = [] } = report;
    const before = nodes.get(node);
    const stored = { rows, bytes };
    if (before?.incarnation !== incarnation) {
      nodes.set(node, {
        incarnation,
        number,
        stored,
        grown,
        asked,
        atMs: nowMs,
        perSecond: 0,
        room,
        freeing,
        offers: [],
        granted: nothing,
      });
      return;
    }
    // Ignore an outdated report. Nodes report only changes, so it would never be corrected.
    if (number < before.number) return;
    before.number = number;
    const spanMs = nowMs - before.atMs;
    if (spanMs >= minSpanMs) {
      before.perSecond = ((asked - before.asked) * 1000) / spanMs;
      before.asked = asked;
      before.atMs = nowMs;
    }
    const known = this.known.get(report.group);
    if (known !== undefined) this.known.set(report.group, plus(known, minus(grown, before.grown)));
    before.stored = stored;
    before.grown = grown;
    before.offers = before.offers.filter((offer) => offer.number > heard);
    before.room = before.offers.map((offer) => minus(offer.ceiling, grown)).reduce(larger, room);
    before.freeing = freeing;
    before.granted = nothing;
  }

  private shareOf(
    node: NodeId,
    own: Told,
    quota: Quota,
    report: GroupReport | undefined,
    isCounted: boolean,
    nowMs: number,
  ): GroupShare {
    const { group } = quota;
    const perSecond =
      quota.perSecond === undefined ? {} : { perSecond: this.rateFor(node, quota.perSecond, group, nowMs) };
    if (quota.keys.length === 0) return { group, ...perSecond };
    const used = this.usedBy(group, isCounted, nowMs);
    if (used === undefined) return { group, ...perSecond };
    const needs = report?.needs ?? nothing;
    const freeing = [...(this.groups.get(group)?.values() ?? [])].flatMap((told) => told.freeing);
    const granted: PartAmount[] = [];
    for (const part of report?.waiting ?? []) {
      const credit = freeing.filter(({ transaction }) => transaction === part.transaction).reduce(plus, nothing);
      const fits = (field: keyof Amount): boolean =>
        part[field] <= Math.max(0, this.freeFor(node, quota, field, used) + credit[field]);
      if (credit.rows + credit.bytes === 0 || !amountFields.every(fits)) continue;
      granted.push(part);
      own.granted = plus(own.granted, part);
    }
    const room = {
      rows: this.roomFor(node, quota, "rows", used, needs, nowMs),
      bytes: this.roomFor(node, quota, "bytes", used, needs, nowMs),
    };
    if (room.rows < needs.rows || room.bytes < needs.bytes) this.wanted.set(group, nowMs);
    // A node of version 0.2 does not report its writes, so assume that it uses its whole allowance.
    if (!isCounted && report !== undefined && report.grown === undefined)
      this.known.set(group, plus(used, added(room, own.room)));
    own.room = larger(room, own.room);
    own.offers = [...own.offers, { number: own.number, ceiling: plus(own.grown, room) }].slice(-maxOffers);
    return {
      group,
      ...perSecond,
      room,
      used,
      ...(isCounted ? {} : { isEstimate: true }),
      ...(freeing.length === 0 ? {} : { freeing: freeing.reduce(plus, nothing), granted }),
    };
  }

  /** The quota that is not used, granted to a transaction or allotted to another node. Negative if exceeded. */
  private freeFor(node: NodeId, quota: Quota, field: keyof Amount, used: Amount): number {
    let free = (quota[field] ?? Number.POSITIVE_INFINITY) - used[field];
    for (const [other, { room, granted }] of this.groups.get(quota.group) ?? [])
      free -= granted[field] + (other === node ? 0 : Math.max(0, finite(room[field])));
    return free;
  }

  private roomFor(node: NodeId, quota: Quota, field: keyof Amount, used: Amount, needs: Amount, nowMs: number): number {
    const { group, [field]: limit } = quota;
    if (limit === undefined) return Number.MAX_SAFE_INTEGER;
    const nodes = this.groups.get(group) ?? new Map<NodeId, Told>();
    const left = limit - used[field];
    // A group above its quota gets no allowance until it has deleted the excess.
    if (left <= 0) return left;
    const free = this.freeFor(node, quota, field, used);
    if (free <= 0) return 0;
    // Grant nothing rather than too little: two nodes that each kept less than they need would block each other.
    if (needs[field] > free && needs[field] <= left) return 0;
    if (needs[field] > 0) return Math.min(free, Math.max(needs[field], Math.ceil(free / 2)));
    return this.isWanted(group, nowMs) ? 0 : Math.floor(free / (2 * nodes.size));
  }

  /** Returns undefined if the usage is not known yet. */
  private usedBy(group: string, isCounted: boolean, nowMs: number): Amount | undefined {
    const sum = this.toldOf(group);
    const before = this.known.get(group);
    if (!isCounted && before === undefined && nowMs - this.sinceMs < maxCountingMs) return undefined;
    if (!isCounted && before !== undefined) return larger(sum, before);
    this.known.set(group, sum);
    return sum;
  }

  private rateFor(node: NodeId, limit: number, group: string, nowMs: number): number {
    const asked = [...(this.groups.get(group) ?? [])].map(([other, told]) => ({
      isOwn: other === node,
      perSecond: nowMs - told.atMs > quietMs ? 0 : told.perSecond,
    }));
    const others = asked.filter(({ isOwn }) => !isOwn).map(({ perSecond }) => perSecond);
    const total = asked.reduce((sum, { perSecond }) => sum + perSecond, 0);
    if (total <= limit) return limit - others.reduce((sum, one) => sum + one, 0);
    return fairLevel(
      asked.map(({ perSecond }) => perSecond),
      limit,
    );
  }

  /** A group's usage for display; undefined if no node has reported any. */
  useOf(group: string, nowMs: number): GroupUse | undefined {
    const nodes = this.groups.get(group);
    if (nodes === undefined) return undefined;
    let perSecond = 0;
    for (const told of nodes.values()) if (nowMs - told.atMs <= quietMs) perSecond += told.perSecond;
    // A new leader does not know the total usage until a node requests a storage allowance.
    return { ...larger(this.known.get(group) ?? nothing, this.toldOf(group)), perSecond };
  }

  /** The sum of the storage that the nodes report for the group. */
  private toldOf(group: string): Amount {
    let sum = nothing;
    for (const { stored } of this.groups.get(group)?.values() ?? []) sum = plus(sum, stored);
    return sum;
  }
}

/** The max-min fair cap at which the rates add up to `limit`. */
function fairLevel(asked: readonly number[], limit: number): number {
  const sorted = [...asked].sort((a, b) => a - b);
  let left = limit;
  for (const [at, one] of sorted.entries()) {
    const level = left / (sorted.length - at);
    if (one >= level) return level;
    left -= one;
  }
  return limit;
}

function hasRoom(told: Told | undefined): boolean {
  return told !== undefined && (finite(told.room.rows) > 0 || finite(told.room.bytes) > 0);
}

function added(room: Amount, before: Amount): Amount {
  return {
    rows: Math.max(0, finite(room.rows) - Math.max(0, finite(before.rows))),
    bytes: Math.max(0, finite(room.bytes) - Math.max(0, finite(before.bytes))),
  };
}

/** An unlimited allowance counts as zero. */
function finite(room: number): number {
  return room > Number.MAX_SAFE_INTEGER / 2 ? 0 : room;
}

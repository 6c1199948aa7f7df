// Enforces quotas on one node, using the rate share and storage allowance ("room") that the leader grants.
// - Writes that do not increase usage always pass, as do groups without a quota.
// - A write takes room when it is admitted. Without room, the node asks the leader and the write must be retried.
// - A final rejection requires usage requested shortly after the write first arrived, which reflects deletions on all
// nodes. Only a limited number of writes wait for this.
// - A transaction takes room when it prepares. Freed or unused room is returned through the leader.

import { type Fault, fault } from "../../base/kernel/fault.js";
import type { TableDef } from "../../data/table/table.js";
import { type Amount, amountFields, larger, minus, nothing, plus, positive } from "./amount.js";
import { type Ownership, ownershipOf } from "./ownership.js";
import type { Quota } from "./quota.js";
import { type GroupReport, type GroupShare, maxReportedParts, type PartAmount } from "./report.js";

/** The storage that a write adds to a group's usage. */
export interface Growth extends Amount {
  readonly group: string;
  /** The part of `bytes` that counts as used but needs no allowance. */
  readonly exemptBytes?: number;
}

interface Account {
  /** Operations requested since this process started, including rejected ones. */
  asked: number;
  /** Storage added by the writes admitted on this node since the process started. */
  grown: Amount;
  /** Like `grown`, for changes that do not affect `room`: see `settle`. */
  settled: Amount;
  room: Amount | undefined;
  /** The group's last known cluster-wide usage plus local growth since then; undefined if not known yet. */
  used: Amount | undefined;
  /** The sequence number of the last report for which the leader granted a share of the quota. */
  heard: number;
  isEstimate: boolean;
  /** How much of `used` prepared transactions are about to free. */
  freeing: Amount;
  readonly waiting: WaitingParts;
  /** Whether the last report listed transaction participants. The leader keeps that list until the next report. */
  hasReportedParts: boolean;
  /** When `used` was requested. */
  askedAtMs: number;
  perSecond: number | undefined;
  /** The largest growth rejected for lack of allowance. */
  needs: Amount | undefined;
  /** The first arrival time of each write that lacks allowance, by request id. */
  readonly tried: Map<string, number>;
  /** The usage last reported to the leader. */
  told: Amount;
  isChanged: boolean;
}

/** The counters at the time of a report. */
export interface Marks {
  readonly number: number;
  readonly grown: ReadonlyMap<string, Amount>;
}

/** How long a write must have been over the quota before it is rejected for good. */
const confirmMs = {
  write: 50,
  /** A prepare waits longer, because another participant of the transaction may still free storage. */
  prepare: 150,
  whileCounting: 1000,
};
/**
 * Maximum wait of a prepare for storage allowance. It is long enough to reclaim idle allowance (two heartbeats), but
 * shorter than the timeout for lock recovery.
 */
const maxPrepareWaitMs = 1500;
const maxTried = 32;
const forgetMs = 5_000;
const retryAfterMs = 20;
/** While more than this much of a quota remains, deletions need not be reported urgently. */
const muchLeft: Amount = { rows: 10_000, bytes: 16 * 1024 * 1024 };

export class QuotaMeter {
  private quotas: ReadonlyMap<string, Quota> = new Map();
  private readonly accounts = new Map<string, Account>();
  private readonly owners = new Map<string, Ownership | undefined>();
  private reports = 0;
  /** Replies to reports up to this number may be based on previous limits. */
  private declaredAt = 0;
  /** Leaders of release 0.1 grant no shares, in which case quotas are not enforced. */
  private hasLeader = true;
  /** Allowance was requested or returned, so the next report should be sent at once. */
  isUrgent = false;

  get isActive(): boolean {
    return this.quotas.size > 0;
  }

  declare(quotas: readonly Quota[]): void {
    for (const quota of quotas) {
      const account = this.accounts.get(quota.group);
      if (account === undefined || JSON.stringify(quota) === JSON.stringify(this.quotas.get(quota.group))) continue;
      // Allowances granted under the previous limits are no longer valid.
      account.room = undefined;
      account.used = undefined;
      account.perSecond = undefined;
    }
    this.declaredAt = this.reports;
    this.quotas = new Map(quotas.map((quota) => [quota.group, quota]));
    this.owners.clear();
    for (const group of this.accounts.keys()) if (!this.quotas.has(group)) this.accounts.delete(group);
    for (const group of this.quotas.keys()) this.account(group).isChanged = true;
    this.isUrgent = quotas.length > 0;
  }

  /** Returns the mapping from a table's rows to the groups charged for them. It is cached until the quotas change. */
  ownershipOf(table: TableDef): Ownership | undefined {
    if (!this.isActive) return undefined;
    const key = `${table.id} ${table.name}`;
    if (!this.owners.has(key)) this.owners.set(key, ownershipOf([...this.quotas.values()], table.name, table));
    return this.owners.get(key);
  }

  /** Counts requested operations, including those beyond the rate. The leader divides the rate by this demand. */
  noteDemand(group: string, count: number): void {
    const account = this.accounts.get(group);
    if (account === undefined) return;
    account.asked += count;
    account.isChanged = true;
  }

  /** The group's rate in the cluster and this node's share of it. Both are infinite without a rate quota. */
  rateOf(group: string): { readonly limit: number; readonly perSecond: number } {
    const limit = this.quotas.get(group)?.perSecond ?? Number.POSITIVE_INFINITY;
    return { limit, perSecond: this.accounts.get(group)?.perSecond ?? limit };
  }

  /** Reserves allowance for a write, or returns the reason for rejecting it. */
  admit(requestId: string, growth: readonly Growth[], nowMs: number): Fault | undefined {
    const sums = growth.length === 1 ? growth : sumsOf(growth);
    for (const one of sums) {
      const refused = this.refusal(one, (account) => isConfirmed(account, requestId, nowMs));
      if (refused !== undefined) return refused;
      this.accounts.get(one.group)?.tried.delete(requestId);
    }
    for (const one of sums) this.note(one);
    return undefined;
  }

  /**
   * Reserves storage allowance for one participant of a transaction. It waits for allowance instead of aborting,
   * because participants on different nodes could otherwise keep losing their allowance to each other.
   */
  reserve(transaction: string, fragment: number, growth: readonly Growth[], nowMs: number): Fault | "wait" | undefined {
    const sums = sumsOf(growth);
    let verdict: Fault | "wait" | undefined;
    for (const one of sums) {
      const { waiting } = this.account(one.group);
      const part = { transaction, fragment, ...roomNeeded(one) };
      if (waiting.isGranted(part)) continue;
      const sinceMs = waiting.sinceMs(part) ?? nowMs;
      const refused = this.refusal(one, (account) => isFresh(account, sinceMs, confirmMs.prepare));
      if (refused === undefined) continue;
      waiting.add(part, nowMs);
      verdict = refused.code === "UNAVAILABLE" && nowMs - sinceMs < maxPrepareWaitMs ? "wait" : refused;
      if (verdict !== "wait") break;
    }
    if (verdict === "wait") return verdict;
    for (const one of sums) {
      this.account(one.group).waiting.remove({ transaction, fragment });
      if (verdict !== undefined) continue;
      this.note({ group: one.group, ...positive(one) });
      if (one.rows < 0 || one.bytes < 0) this.reportSoon(one.group);
    }
    return verdict;
  }

  /** Counts the net effect of commits, aborts and expiry. */
  settle(growth: readonly Growth[]): void {
    for (const one of sumsOf(growth)) {
      const account = this.account(one.group);
      account.settled = plus(account.settled, one);
      account.isChanged = true;
      if (one.rows < 0 || one.bytes < 0) this.reportSoon(one.group);
    }
  }

  /** Expedites the report of freed storage if the quota is nearly used up, because writes elsewhere may need it. */
  private reportSoon(group: string): void {
    const quota = this.quotas.get(group);
    if (quota !== undefined) this.isUrgent ||= isTight(quota, this.account(group));
  }

  private note(growth: Growth): void {
    const quota = this.quotas.get(growth.group);
    if (quota === undefined) return;
    const account = this.account(growth.group);
    account.grown = plus(account.grown, growth);
    if (account.room !== undefined) account.room = minus(account.room, growth);
    if (account.used !== undefined) account.used = plus(account.used, growth);
    account.isChanged = true;
    if (growth.rows < 0 || growth.bytes < 0) this.isUrgent ||= isTight(quota, account);
  }

  private refusal(wanted: Growth, isFinal: (account: Account) => boolean): Fault | undefined {
    const quota = this.quotas.get(wanted.group);
    if (quota === undefined || !this.hasLeader) return undefined;
    const account = this.account(wanted.group);
    const growth = roomNeeded(wanted);
    const lacking = amountFields.filter(
      (one) => quota[one] !== undefined && growth[one] > 0 && growth[one] > (account.room?.[one] ?? 0),
    );
    const { used, freeing } = account;
    const full = used && lacking.find((one) => used[one] - freeing[one] + growth[one] > (quota[one] ?? 0));
    const field = full ?? lacking[0];
    if (field === undefined) return undefined;
    account.needs = larger(account.needs ?? nothing, growth);
    this.isUrgent = true;
    const limit = quota[field] ?? 0;
    const isFull = full !== undefined;
    if (isFull && isFinal(account)) return fullFault(quota, field, account.used?.[field] ?? 0);
    const note = isFull
      ? `group ${quota.group} is at its quota of ${limit} ${field}`
      : `the storage quota of group ${quota.group} is being redistributed among the nodes`;
    return fault("UNAVAILABLE", `${note}; try again`, { retryAfterMs });
  }

  /** Reports changed groups, or all groups, to the leader. `stored`: the usage of this node's primaries by group. */
  report(
    stored: ReadonlyMap<string, Amount>,
    all: boolean,
    freeing: ReadonlyMap<string, readonly PartAmount[]> = new Map(),
  ): { readonly groups: readonly GroupReport[]; readonly marks: Marks } {
    const groups: GroupReport[] = [];
    const grown = new Map<string, Amount>();
    const number = ++this.reports;
    for (const [group, account] of this.accounts) {
      const { rows, bytes } = stored.get(group) ?? nothing;
      const isSame = rows === account.told.rows && bytes === account.told.bytes;
      const parts = {
        freeing: freeing.get(group)?.slice(0, maxReportedParts) ?? [],
        waiting: account.waiting.report(),
      };
      const hasParts = parts.freeing.length + parts.waiting.length > 0;
      account.isChanged ||= hasParts || account.hasReportedParts;
      account.hasReportedParts = hasParts;
      if (!all && isSame && !account.isChanged && account.needs === undefined) continue;
      account.told = { rows, bytes };
      account.isChanged = false;
      grown.set(group, account.grown);
      const { asked, room, needs, heard } = account;
      groups.push({
        group,
        number,
        heard,
        grown: plus(account.grown, account.settled),
        rows,
        bytes,
        asked,
        ...(room && { room }),
        ...(needs && { needs }),
        ...(hasParts && parts),
      });
    }
    return { groups, marks: { number, grown } };
  }

  /** Schedules the groups of a lost report to be reported again. */
  repeat(groups: readonly GroupReport[]): void {
    for (const { group } of groups) {
      const account = this.accounts.get(group);
      if (account !== undefined) account.isChanged = true;
    }
  }

  /** Applies the leader's reply to the report with these counters. Leaders of release 0.1 send no shares. */
  hear(shares: readonly GroupShare[] | undefined, marks: Marks, askedAtMs: number): void {
    this.hasLeader = shares !== undefined;
    if (marks.number <= this.declaredAt) return;
    for (const { group, perSecond, room, used, isEstimate = false, freeing = nothing, granted = [] } of shares ?? []) {
      const account = this.accounts.get(group);
      if (account === undefined || marks.number < account.heard) continue;
      // An unrequested share means that other nodes need this allowance. The next report returns it.
      if (!marks.grown.has(group)) {
        if (account.room !== undefined) account.room = minus(account.room, positive(account.room));
        account.isChanged = true;
        this.isUrgent = true;
        continue;
      }
      account.heard = marks.number;
      const before = account.room ?? nothing;
      const since = minus(account.grown, marks.grown.get(group) ?? nothing);
      account.perSecond = perSecond;
      account.room = room === undefined ? undefined : minus(room, since);
      account.used = used === undefined ? undefined : plus(used, since);
      account.askedAtMs = askedAtMs;
      account.needs = undefined;
      account.isEstimate = isEstimate;
      account.freeing = freeing;
      account.waiting.hear(granted, askedAtMs);
      // The leader reassigns revoked allowance only after this node has confirmed that it is unused.
      const revoked = amountFields.filter((field) => before[field] > Math.max(0, account.room?.[field] ?? 0));
      account.isChanged ||= revoked.length > 0;
      this.isUrgent ||= revoked.some((field) => (room?.[field] ?? 0) <= 0);
    }
  }

  private account(group: string): Account {
    let account = this.accounts.get(group);
    if (account === undefined) {
      account = {
        ...{ asked: 0, grown: nothing, room: undefined, used: undefined, askedAtMs: Number.NEGATIVE_INFINITY },
        ...{ perSecond: undefined, needs: undefined, tried: new Map<string, number>(), told: nothing, isChanged: true },
        heard: 0,
        settled: nothing,
        isEstimate: false,
        freeing: nothing,
        waiting: new WaitingParts(),
        hasReportedParts: false,
      };
      this.accounts.set(group, account);
    }
    return account;
  }
}

/** Whether the known usage was requested at least `waitMs` after `sinceMs`. */
function isFresh({ askedAtMs, isEstimate }: Account, sinceMs: number, waitMs: number): boolean {
  return askedAtMs >= sinceMs + (isEstimate ? confirmMs.whileCounting : waitMs);
}

/** Whether a write over the quota has been retried for long enough to reject it for good. */
function isConfirmed(account: Account, requestId: string, nowMs: number): boolean {
  const { tried } = account;
  const sinceMs = tried.get(requestId);
  if (sinceMs !== undefined) return isFresh(account, sinceMs, confirmMs.write) && tried.delete(requestId);
  for (const [id, atMs] of tried) if (nowMs - atMs > forgetMs) tried.delete(id);
  if (tried.size >= maxTried) return !account.isEstimate;
  tried.set(requestId, nowMs);
  return false;
}

function isTight(quota: Quota, { used }: Account): boolean {
  return amountFields.some((field) => {
    const limit = quota[field];
    if (limit === undefined) return false;
    return used === undefined || limit - used[field] < Math.max(limit / 10, muchLeft[field]);
  });
}

function roomNeeded({ rows, bytes, exemptBytes = 0 }: Growth): Amount {
  return positive({ rows, bytes: bytes - exemptBytes });
}

/** One total for each group. */
export function sumsOf(growth: readonly Growth[]): readonly Growth[] {
  const sums = new Map<string, Growth>();
  for (const one of growth) {
    const sum = sums.get(one.group);
    const exemptBytes = (sum?.exemptBytes ?? 0) + (one.exemptBytes ?? 0);
    sums.set(one.group, { group: one.group, ...plus(sum ?? nothing, one), exemptBytes });
  }
  return [...sums.values()];
}

function fullFault({ group, keys, ...quota }: Quota, field: "rows" | "bytes", used: number): Fault {
  const limit = quota[field] ?? 0;
  const note = `group ${group} has ${used} ${field} in ${keys.join(", ")}, and its quota is ${limit}: delete rows, or raise it: foreshard quota set ${group} --${field} N`;
  return fault("NOT_POSSIBLE", note, { group, field, used, limit });
}

// Tracks the transaction participants on one node that wait for storage allowance in one group's quota, and the
// leader's grants for them.

type PartId = Pick<PartAmount, "transaction" | "fragment">;

/** A waiting participant is retried every few milliseconds. After this long without a retry, it has left its queue. */
const abandonedMs = 500;

class WaitingParts {
  private readonly parts = new Map<string, { part: PartAmount; sinceMs: number; lastMs: number }>();
  private granted: readonly PartAmount[] = [];

  sinceMs(part: PartId): number | undefined {
    return this.parts.get(nameOf(part))?.sinceMs;
  }

  add(part: PartAmount, nowMs: number): void {
    this.parts.set(nameOf(part), { part, sinceMs: this.sinceMs(part) ?? nowMs, lastMs: nowMs });
  }

  remove(part: PartId): void {
    this.parts.delete(nameOf(part));
  }

  isGranted(part: PartAmount): boolean {
    return this.granted.some((one) => nameOf(one) === nameOf(part) && part.rows <= one.rows && part.bytes <= one.bytes);
  }

  /** Lists the longest-waiting participants. Unused grants lapse, because the leader decides again on every report. */
  report(): readonly PartAmount[] {
    this.granted = [];
    return [...this.parts.values()].slice(0, maxReportedParts).map(({ part }) => part);
  }

  hear(granted: readonly PartAmount[], askedAtMs: number): void {
    this.granted = granted;
    for (const [name, { lastMs }] of this.parts) if (askedAtMs - lastMs > abandonedMs) this.parts.delete(name);
  }
}

function nameOf({ transaction, fragment }: PartId): string {
  return `${transaction}/${fragment}`;
}

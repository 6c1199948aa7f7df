// Admission control for a node with a capacity limit: a token bucket with one queue per client group, served by deficit
// round robin (Shreedhar, Varghese, "Efficient fair queuing using deficit round robin", SIGCOMM 1995).
// - Over any interval, admissions are limited to rate × duration, plus a burst of `burstMs`, plus one operation.
// - No operation waits longer than `waitMs` plus one poll, and the number of queued operations is bounded. If a group's
//   backlog exceeds what its share serves in `waitMs`, new operations are rejected with the time to drain it.
// - Groups that demand more than their share get equal shares; a group that demands less is admitted first.
// - A group's share is divided among its tenants in the same way.
// - Every operation is admitted or rejected exactly once.

import { noTenant, type TenantGroup } from "./tenant-group.js";
import { TenantQueue } from "./tenant-queue.js";

export interface AdmissionShape {
  /** Budget per second, in whatever unit the prices are. */
  readonly perSecond: number;
  readonly burstMs: number;
  readonly waitMs: number;
  /** Maximum queued operations across all groups. */
  readonly maxWaiting: number;
}

export type AdmissionDecision<T> =
  | { readonly kind: "admitted"; readonly item: T }
  | { readonly kind: "refused"; readonly item: T; readonly retryAfterMs: number };

export interface Admission<T> {
  /** Submits an operation. Returns the decisions made now, which need not include this operation. */
  offer(group: string, price: number, item: T, nowMs: number, tenant?: TenantGroup): readonly AdmissionDecision<T>[];
  /** Refills the budget, then admits or expires queued operations. */
  pump(nowMs: number): readonly AdmissionDecision<T>[];
  /** Milliseconds until `pump` can make progress; undefined if nothing is queued. */
  nextMs(nowMs: number): number | undefined;
  waiting(): number;
}

interface Waiting<T> {
  readonly item: T;
  readonly price: number;
  readonly sinceMs: number;
}

interface Queue<T> {
  readonly group: string;
  readonly line: TenantQueue<Waiting<T>>;
  deficit: number;
  /** The queue has received its quantum in the current round. */
  served: boolean;
}

export const defaultWaitMs = 40;
export const defaultBurstMs = 100;
const minRetryMs = 5;
const maxRetryMs = 1000;
const none: readonly never[] = [];

export function createAdmission<T>({ perSecond, burstMs, waitMs, maxWaiting }: AdmissionShape): Admission<T> {
  const perMs = perSecond / 1000;
  const burst = perMs * burstMs;
  /** Non-empty queues in round-robin order; the first is being served. */
  const turns: Queue<T>[] = [];
  const queues = new Map<string, Queue<T>>();
  let tokens = burst;
  let atMs = Number.NEGATIVE_INFINITY;
  let count = 0;
  let expiredAtMs = Number.NaN;

  function fill(nowMs: number): void {
    if (nowMs > atMs) {
      if (atMs > Number.NEGATIVE_INFINITY) tokens = Math.min(burst, tokens + (nowMs - atMs) * perMs);
      atMs = nowMs;
    }
  }

  /** Time to drain this backlog while all currently queued groups share the budget. */
  function drainMs(backlog: number): number {
    return (backlog * Math.max(1, turns.length)) / perMs;
  }

  function refusal(item: T, backlog: number): AdmissionDecision<T> {
    const retryAfterMs = Math.ceil(Math.min(maxRetryMs, Math.max(minRetryMs, drainMs(backlog))));
    return { kind: "refused", item, retryAfterMs };
  }

  function line(group: string): Queue<T> {
    let queue = queues.get(group);
    if (queue === undefined) {
      queue = { group, line: new TenantQueue<Waiting<T>>(({ price }) => price), deficit: 0, served: false };
      queues.set(group, queue);
      turns.push(queue);
    }
    return queue;
  }

  function removed(queue: Queue<T>, operations: number): void {
    count -= operations;
    if (queue.line.length > 0) return;
    queues.delete(queue.group);
    turns.splice(turns.indexOf(queue), 1);
  }

  function expire(nowMs: number, decisions: AdmissionDecision<T>[]): void {
    if (nowMs === expiredAtMs) return;
    expiredAtMs = nowMs;
    for (const queue of [...turns]) {
      const expired = queue.line.shiftWhile(({ sinceMs }) => nowMs - sinceMs > waitMs);
      removed(queue, expired.length);
      for (const { item } of expired) decisions.push(refusal(item, queue.line.work));
    }
  }

  /**
   * Admits in round-robin order while budget remains. The quantum is the highest price at the head of any queue, so
   * every group advances by at least one operation per round.
   */
  function serve(decisions: AdmissionDecision<T>[]): void {
    while (tokens > 0) {
      const [queue] = turns;
      if (queue === undefined) return;
      if (!queue.served) {
        queue.deficit += quantum();
        queue.served = true;
      }
      const { first } = queue.line;
      if (first !== undefined && first.price <= queue.deficit) {
        queue.deficit -= first.price;
        tokens -= first.price;
        queue.line.shift();
        removed(queue, 1);
        decisions.push({ kind: "admitted", item: first.item });
        continue;
      }
      queue.served = false;
      turns.push(...turns.splice(0, 1));
    }
  }

  function quantum(): number {
    let max = 0;
    for (const { line: waiting } of turns) max = Math.max(max, waiting.first?.price ?? 0);
    return max;
  }

  function pump(nowMs: number): AdmissionDecision<T>[] {
    fill(nowMs);
    const decisions: AdmissionDecision<T>[] = [];
    // Serve before expiring: if this call is late, the wait was not caused by a lack of budget.
    serve(decisions);
    expire(nowMs, decisions);
    return decisions;
  }

  /** Makes room by rejecting the newest operation of the longest queue. */
  function pushOut(): AdmissionDecision<T> | undefined {
    let longest: Queue<T> | undefined;
    for (const queue of turns) if (queue.line.work > (longest?.line.work ?? -1)) longest = queue;
    const last = longest?.line.popLargest();
    if (longest === undefined || last === undefined) return undefined;
    const decision = refusal(last.item, longest.line.work);
    removed(longest, 1);
    return decision;
  }

  return {
    offer(group, price, item, nowMs, tenant = noTenant) {
      fill(nowMs);
      if (count === 0 && tokens > 0) {
        tokens -= price;
        return [{ kind: "admitted", item }];
      }
      const decisions = pump(nowMs);
      const backlog = queues.get(group)?.line.aheadOf(tenant) ?? 0;
      const others = queues.has(group) ? 0 : 1;
      if ((backlog * (turns.length + others)) / perMs > waitMs) return [...decisions, refusal(item, backlog)];
      line(group).line.push(tenant, { item, price, sinceMs: nowMs });
      count++;
      if (count > maxWaiting) {
        const out = pushOut();
        if (out !== undefined) decisions.push(out);
      }
      serve(decisions);
      return decisions.length === 0 ? none : decisions;
    },
    pump,
    nextMs(nowMs) {
      if (count === 0) return undefined;
      const budgetMs = tokens > 0 ? 0 : -tokens / perMs;
      let oldestMs = Number.POSITIVE_INFINITY;
      for (const queue of turns)
        oldestMs = Math.min(
          oldestMs,
          queue.line.minOfOldest(({ sinceMs }) => sinceMs),
        );
      return Math.max(0, Math.min(budgetMs - (nowMs - atMs), oldestMs + waitMs - nowMs));
    },
    waiting: () => count,
  };
}

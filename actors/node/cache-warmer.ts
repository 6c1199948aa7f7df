// Loads the rows that a fragment's primary has recently accessed, before this node takes over that role.
// - No result depends on it, so any failure only ends the warming.
// - One background prefetch runs at a time, sized by the node's pace. Fragments take turns, newest keys first.
// - The reply says whether this node missed clearly more of those rows than the primary did. The leader then asks again.

import {
  decodeRecentKeys,
  decodeWarmingRequest,
  isAboutWarming,
  maxRecentKeys,
  type RecentKeysAnswer,
  type WarmedAnswer,
  type WarmingRequest,
} from "../../src/api/protocol/warming.js";
import type { Bytes } from "../../src/base/kernel/bytes.js";
import {
  type AskOutcome,
  type Effect,
  type Effects,
  none,
  type ReplyTo,
  type Request,
  type Ticket,
} from "../../src/base/kernel/effect.js";
import { rejected } from "../../src/base/kernel/rejected.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import { type FragmentId, type NodeId, subjects } from "../../src/base/names/subjects.js";
import { rowKey } from "../../src/data/fragment/layout.js";
import { isCached, type Store } from "../../src/data/fragment/store.js";
import type { FragmentOps } from "../../src/data/query/exec.js";
import type { MovePacer } from "../../src/prediction/load/move-pacer.js";
import { RecentKeys } from "../../src/prediction/load/recent-keys.js";

const readsAtOnce = 64;
const checksPerStep = 256;
const maxJobs = 1024;
const askTimeoutMs = 1000;
/** Misses beyond the primary's are tolerated up to this share of the rows, or this count. */
const tolerated = { share: 0.05, misses: 16 };

type Replicas = ReadonlyMap<FragmentId, { readonly prefix: number; readonly assignment: { readonly primary: NodeId } }>;

interface Job {
  readonly prefix: number;
  readonly from: ReplyTo;
  readonly untilMs: number;
  /** The positions that remain, newest last. */
  readonly positions: Bytes[];
  readonly cursor?: number | undefined;
  readonly primaryMissShare: number;
  checked: number;
  missed: number;
}

export class CacheWarmer {
  private readonly recent = new RecentKeys();
  private readonly asking = new Map<Ticket, Job>();
  private readonly queue: Job[] = [];
  private loading: { readonly ticket: Ticket; readonly job: Job } | undefined;

  constructor(
    private readonly store: Store,
    private readonly tickets: Tickets,
    private readonly pacer: Pick<MovePacer, "pace">,
  ) {}

  /** Records the keys of the operations at `places`. A get that is among `waiting`, in the same order, is a miss. */
  note({ fragment, ops }: FragmentOps, places: readonly number[], waiting: readonly number[]): void {
    let next = 0;
    for (const place of places) {
      const op = ops[place];
      const isWaiting = waiting[next] === place;
      if (isWaiting) next++;
      if (op?.op === "get") this.recent.add(fragment, op.position, isWaiting);
      else if (op?.op === "write") for (const { position } of op.steps) this.recent.add(fragment, position);
      else if (op?.op === "scan") this.recent.add(fragment, op.reverse ? (op.to ?? op.from) : op.from);
    }
  }

  /** This and the other handlers return undefined for messages that are not about warming. */
  onRequest({ body, from }: Request, replicas: Replicas, nowMs: number): Effects | undefined {
    if (!isAboutWarming(body)) return undefined;
    const request = decodeWarmingRequest(body);
    if (!request.ok) return [rejected("peer request", request.fault.message), reply(from, { fault: request.fault })];
    const { fragment, after } = request.value;
    if (request.value.kind === "recentKeys")
      return [reply(from, this.recent.of(fragment, maxRecentKeys, after) satisfies RecentKeysAnswer)];
    const replica = replicas.get(fragment);
    if (replica === undefined || this.asking.size + this.queue.length >= maxJobs) return [reply(from)];
    const ticket = this.tickets.next();
    const nothing = { positions: [], primaryMissShare: 1, checked: 0, missed: 0 };
    this.asking.set(ticket, { ...nothing, prefix: replica.prefix, from, untilMs: nowMs + request.value.withinMs });
    const question: WarmingRequest = { kind: "recentKeys", fragment, ...(after !== undefined && { after }) };
    const subject = subjects.peer(replica.assignment.primary);
    return [{ kind: "ask", subject, body: question, timeoutMs: askTimeoutMs, ticket }];
  }

  onAnswered(ticket: Ticket, outcome: AskOutcome, nowMs: number): Effects | undefined {
    const job = this.asking.get(ticket);
    if (job === undefined) return undefined;
    this.asking.delete(ticket);
    const answer = outcome.kind === "answer" ? decodeRecentKeys(outcome.body) : undefined;
    if (answer?.ok !== true) return [reply(job.from)];
    const { positions, cursor, misses = positions.length } = answer.value;
    const primaryMissShare = misses / Math.max(1, positions.length);
    this.queue.push({ ...job, positions: positions.toReversed(), cursor, primaryMissShare });
    return this.loading === undefined ? this.loadNext(nowMs) : none;
  }

  onPrefetched(ticket: Ticket, nowMs: number): Effects | undefined {
    if (this.loading?.ticket !== ticket) return undefined;
    this.queue.push(this.loading.job);
    this.loading = undefined;
    return this.loadNext(nowMs);
  }

  private loadNext(nowMs: number): Effects {
    const effects: Effect[] = [];
    for (let job = this.queue.shift(); job !== undefined; job = this.queue.shift()) {
      if (job.positions.length > 0 && nowMs < job.untilMs) {
        const ticket = this.tickets.next();
        this.loading = { ticket, job };
        // A prefetch without reads continues in a later step.
        return [...effects, { kind: "prefetch", reads: this.takeUncached(job), background: true, ticket }];
      }
      effects.push(reply(job.from, answerOf(job)));
    }
    return effects;
  }

  private takeUncached(job: Job): Bytes[] {
    const { prefix, positions } = job;
    const reads: Bytes[] = [];
    for (let checks = 0; checks < checksPerStep && reads.length < readsAtOnce * this.pacer.pace; checks++) {
      const position = positions.pop();
      if (position === undefined) break;
      const key = rowKey(prefix, position);
      if (!isCached(this.store, key)) reads.push(key);
      job.checked++;
    }
    job.missed += reads.length;
    return reads;
  }
}

function answerOf({ cursor, primaryMissShare, checked, missed }: Job): WarmedAnswer {
  const excess = missed - primaryMissShare * checked;
  const isCold = cursor !== undefined && excess > Math.max(tolerated.misses, tolerated.share * checked);
  return isCold ? { coldUntil: cursor } : {};
}

function reply(to: ReplyTo, body: object = {}): Effect {
  return { kind: "reply", to, body };
}

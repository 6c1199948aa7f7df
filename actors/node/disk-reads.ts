// Schedules the disk reads of a node's shards (`shard/core/loading.ts`). Work on cached data never passes through here.
// - Each lane has its own queue and limit of running reads, so none can starve another.
// - Within a lane, client groups and their tenants or tables take turns.
// - Every load is answered once. An operation's load is rejected if its flow has queued too many or for too long,
//   and at its deadline even if the disk never replies.

import { limits } from "../../src/base/config/limits.js";
import { FairQueue, type Flow } from "../../src/base/flow/fair-queue.js";
import {
  type ActorId,
  type Effect,
  type Effects,
  none,
  type StoreRead,
  type Ticket,
} from "../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../src/base/kernel/fault.js";
import type { LoadRequest } from "../shard/core/messages.js";
import { nodeTuning } from "./tuning.js";

export const diskReadsTimer = "diskReads";
const { readsAtOnce, entriesPerRead, queuedShare, maxQueuedMs, deadlineCheckMs, retryAfterMs } = nodeTuning.diskReads;

/** Who waits for a load, and until when. */
export interface Requester extends Flow {
  readonly shard: ActorId;
  readonly deadlineAtMs: number;
}

interface Waiter extends Requester {
  readonly load: LoadRequest;
  readonly cost: number;
  readonly queuedAtMs: number;
  isAnswered: boolean;
}

class Lane {
  readonly queue = new FairQueue<Waiter>(({ cost }) => cost);
  runningCost = 0;
}

export class DiskReads {
  private readonly lanes: Record<LoadRequest["lane"], Lane> = {
    request: new Lane(),
    replication: new Lane(),
    background: new Lane(),
  };
  /** By the load's ticket, which is unique in the node. */
  private readonly running = new Map<Ticket, Waiter>();
  private isArmed = false;

  add(load: LoadRequest, { group, member, shard, deadlineAtMs }: Requester, nowMs: number): Effects {
    const waiter = {
      group,
      member,
      shard,
      deadlineAtMs,
      load,
      cost: costOf(load.reads),
      queuedAtMs: nowMs,
      isAnswered: false,
    };
    const lane = this.lanes[load.lane];
    if (load.lane === "request" && !lane.queue.hasRoom(waiter, limits.nodeOps * queuedShare))
      return answer(waiter, overloaded);
    lane.queue.push(waiter);
    return [...this.start(lane, nowMs), ...this.arm()];
  }

  onPrefetched(ticket: Ticket, nowMs: number): Effects {
    const waiter = this.running.get(ticket);
    if (waiter === undefined) return none;
    this.running.delete(ticket);
    const lane = this.lanes[waiter.load.lane];
    lane.runningCost -= waiter.cost;
    return [...answer(waiter, undefined), ...this.start(lane, nowMs)];
  }

  /** `hasEnded` tells whether a job was answered without its load. */
  onTimer(nowMs: number, hasEnded: (job: number) => boolean = () => false): Effects {
    this.isArmed = false;
    const isLate = ({ deadlineAtMs, load: { slot } }: Waiter): boolean =>
      deadlineAtMs <= nowMs || (slot !== undefined && hasEnded(slot.job));
    const queued = Object.values(this.lanes).flatMap(({ queue }) => queue.extract(isLate));
    const late = [...queued, ...[...this.running.values()].filter(isLate)];
    const shed = this.lanes.request.queue.extract(({ queuedAtMs }) => nowMs - queuedAtMs >= maxQueuedMs);
    return [
      ...late.flatMap((waiter) => answer(waiter, tooLate)),
      ...shed.flatMap((waiter) => answer(waiter, overloaded)),
      ...this.arm(),
    ];
  }

  private start(lane: Lane, nowMs: number): Effects {
    const effects: Effect[] = [];
    while (lane.runningCost < readsAtOnce) {
      const waiter = lane.queue.shift();
      if (waiter === undefined) break;
      if (waiter.deadlineAtMs <= nowMs) {
        effects.push(...answer(waiter, tooLate));
        continue;
      }
      const { reads, ticket } = waiter.load;
      lane.runningCost += waiter.cost;
      this.running.set(ticket, waiter);
      effects.push({ kind: "prefetch", reads, background: lane === this.lanes.background, ticket });
    }
    return effects;
  }

  private arm(): Effects {
    if (this.isArmed || this.running.size === 0) return none;
    this.isArmed = true;
    return [{ kind: "wake", name: diskReadsTimer, afterMs: deadlineCheckMs }];
  }
}

const overloaded = fault("OVERLOADED", "too many requests are waiting for the node's disk; try again later", {
  retryAfterMs,
});
const tooLate = fault("DEADLINE_EXCEEDED", "the deadline passed while the request was waiting for the node's disk");

/** Estimates the device reads. A span counts as one slice at most, because many end long before their limit. */
export function costOf(reads: readonly StoreRead[]): number {
  let cost = 0;
  for (const read of reads)
    cost += read instanceof Uint8Array ? 1 : Math.ceil(Math.min(read.maxEntries, limits.sliceRows) / entriesPerRead);
  return cost;
}

function answer(waiter: Waiter, why: Fault | undefined): Effects {
  if (waiter.isAnswered) return none;
  waiter.isAnswered = true;
  return [{ kind: "tell", to: waiter.shard, message: { kind: "loaded", ticket: waiter.load.ticket, fault: why } }];
}

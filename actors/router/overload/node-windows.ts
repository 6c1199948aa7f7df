// The send windows of a router: one for each node and kind of operation, sized by the node's latency.
// - Reads, writes and scans have separate windows, so that stalled writes or long scans do not block reads.
// - Commits, aborts and watches have no window. Prepares are counted but never delayed, because their transaction may
//   already hold locks on other nodes.
// - Operations for primaries that have not opened yet have windows of their own, which cause no shedding.
// - A window is stalled while its operations are sent but none is served, as when its node or their log is lost.

import { limits } from "../../../src/base/config/limits.js";
import { ConcurrencyLimit, type LimitRange } from "../../../src/base/flow/concurrency-limit.js";
import type { Flow } from "../../../src/base/flow/fair-queue.js";
import { SendWindow } from "../../../src/base/flow/send-window.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import type { Call, Operation } from "../call.js";
import type { Target } from "./targets.js";
import { admissionTuning, windowKinds, windowTuning } from "./tuning.js";

type WindowKind = keyof typeof windowKinds;
type WindowsByNode = Map<NodeId, Map<WindowKind, NodeWindow>>;

/** It has twice as many slots as its limit: one flow gets the limit, and the rest is for others. */
export class NodeWindow extends SendWindow<Call> {
  readonly delaysCalls: boolean;
  private readonly limit: ConcurrencyLimit;
  /** When a reply last showed a backlog at the node. The limit's own latency lags by a round, which may be a second. */
  private slowReplyMs = Number.NEGATIVE_INFINITY;
  private sentMs = Number.NEGATIVE_INFINITY;
  /** When the first message was sent after the last one that was served. */
  private unservedSinceMs: number | undefined;

  constructor(kind: WindowKind) {
    const size = (bound: keyof LimitRange): number => Math.ceil(windowKinds[kind][bound] * limits.routerRequests);
    super(2 * size("initial"), 1);
    const range = { min: size("min"), initial: size("initial"), max: size("max") };
    this.limit = new ConcurrencyLimit(range, windowKinds[kind].targetDelayMs);
    this.delaysCalls = kind !== "prepare";
  }

  /** Takes a slot for the call, or queues the call and returns false. */
  offer(call: Call, nowMs: number): boolean {
    // A write with an unknown outcome has had its turn. Queuing it again could leave the outcome unknown for good.
    if (!this.delaysCalls || (call.maybeDone && call.overloads === 0 && this.inFlight < this.slots)) this.enter(call);
    else if (!this.tryEnter(call, nowMs)) {
      this.wait(call, call.reachedNode, nowMs);
      return false;
    }
    return true;
  }

  noteSent(nowMs: number): void {
    if (this.unservedSinceMs === undefined || nowMs - this.sentMs > windowTuning.maxRetryGapMs)
      this.unservedSinceMs = nowMs;
    this.sentMs = nowMs;
  }

  /** The node has executed an operation, or pushed it back. */
  noteServed(): void {
    this.unservedSinceMs = undefined;
  }

  isStalled(nowMs: number): boolean {
    const { stallMs, maxRetryGapMs } = windowTuning;
    return nowMs - (this.unservedSinceMs ?? nowMs) >= stallMs && nowMs - this.sentMs <= maxRetryGapMs;
  }

  /** Records the reply to a message of `count` operations, or its timeout. Call before releasing them. */
  measure(count: number, sentMs: number, nowMs: number): void {
    this.limit.record(count, this.inFlight, sentMs, nowMs);
    const wanted = 2 * this.limit.value;
    // A window that shrank below what heavy flows still hold would block the light ones too.
    const heavy = wanted < this.slots ? this.heldByFlowsOf(this.inFlight * windowTuning.heavyShare) : 0;
    this.slots = Math.max(wanted, Math.min(this.slots, Math.ceil(heavy * windowTuning.slotsPerHeavyCall)));
    if (nowMs - sentMs >= windowTuning.backlogLatencyMs) this.slowReplyMs = nowMs;
  }

  /** Whether the call has waited so long that its reply would probably miss the deadline. */
  isTooLate({ maybeDone, queuedMs, operation }: Call, nowMs: number): boolean {
    const neededMs = Math.max(admissionTuning.executionReserveMs, 1.5 * this.limit.latencyMs);
    return !maybeDone && queuedMs > 0 && operation.deadlineMs - nowMs < Math.min(queuedMs, neededMs);
  }

  /** Whether the flow is light while heavier ones have a backlog, here or at the node. */
  isOvertaking(flow: Flow, nowMs: number): boolean {
    const { waiting, inFlight } = this;
    if (waiting.length === 0 && nowMs - this.slowReplyMs >= windowTuning.backlogHoldMs) return false;
    return this.heldBy(flow) < (inFlight + waiting.length) * windowTuning.lightShare && waiting.lengthOf(flow) === 0;
  }

  /** Whether the flow has enough calls waiting to keep the node busy. */
  isFull(flow: Flow): boolean {
    if (!this.delaysCalls) return this.heldBy(flow) > 0 && !this.hasRoom(flow);
    const enough = Math.min(this.limit.value / 2, limits.routerRequests * windowTuning.maxWaitingShare);
    return this.waiting.aheadOf(flow) >= enough;
  }
}

export class NodeWindows {
  private readonly nodes: WindowsByNode = new Map();
  private readonly opening: WindowsByNode = new Map();

  of({ node, operation, isOpening }: Call): NodeWindow | undefined {
    const kind = windowKindOf(operation);
    if (kind === undefined) return undefined;
    const byNode = isOpening ? this.opening : this.nodes;
    const windows = byNode.get(node) ?? new Map<WindowKind, NodeWindow>();
    const window = windows.get(kind) ?? new NodeWindow(kind);
    byNode.set(node, windows.set(kind, window));
    return window;
  }

  /** Any full window counts, so that shedding preserves the flow's mix of operations instead of starving one kind. */
  fullWindow(node: NodeId, flow: Flow): NodeWindow | undefined {
    for (const window of this.nodes.get(node)?.values() ?? []) if (window.isFull(flow)) return window;
    return undefined;
  }

  isAnyFull(flow: Flow): boolean {
    for (const node of this.nodes.keys()) if (this.fullWindow(node, flow) !== undefined) return true;
    return false;
  }

  stalledWindow({ node, primary }: Target, nowMs: number): NodeWindow | undefined {
    const window = primary && (primary.isOpening ? this.opening : this.nodes).get(node)?.get(primary.access);
    return window?.isStalled(nowMs) ? window : undefined;
  }

  isAnyStalled(nowMs: number): boolean {
    for (const byNode of [this.nodes, this.opening])
      for (const byKind of byNode.values())
        if (byKind.get("read")?.isStalled(nowMs) || byKind.get("write")?.isStalled(nowMs)) return true;
    return false;
  }

  /** Removes all waiting calls, and forgets idle nodes that have left the cluster. */
  takeWaiting(isMember: (node: NodeId) => boolean): Call[] {
    return [this.nodes, this.opening].flatMap((byNode) =>
      [...byNode].flatMap(([node, byKind]) => {
        const windows = [...byKind.values()];
        if (!isMember(node) && windows.every(({ inFlight }) => inFlight === 0)) byNode.delete(node);
        return windows.flatMap(({ waiting }) => waiting.extract());
      }),
    );
  }
}

function windowKindOf({ lane, access }: Operation): WindowKind | undefined {
  if (lane === "quick") return access;
  if (lane === "slow" || lane === "probe") return "scan";
  return lane === "waiting" && access === "write" ? "prepare" : undefined;
}

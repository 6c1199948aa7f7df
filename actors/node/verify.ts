// Schedules background replica comparisons for this node's primaries, one at a time and within a byte rate.
// - A comparison is charged in advance for what all replicas read, so a large one does not meet the cold cache of a
//   node that has just started.
// - A comparison is abandoned if its primary stops serving.
// - A busy node waits for a quiet period, but at most one more interval. Its first comparison makes V8 recompile the
//   write path, which takes all of a small CPU quota for many seconds. A node with background reads waits too.

import type { Effects } from "../../src/base/kernel/effect.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import { isShortOfCpu, type Pressure } from "../../src/prediction/load/pressure.js";
import { digestTimeoutMs } from "../shard/checks/index.js";
import type { NodeState, VerifyRate, VerifyRound } from "./state.js";
import { nodeTuning } from "./tuning.js";

export const verifyTimer = "verify";
const { tickMs, firstMs, timeoutMs, minChargeBytes, busyShare, quietMs } = nodeTuning.comparisons;
const MiB = 1024 * 1024;
export const defaultVerifyRate: VerifyRate = { bytesPerSecond: MiB, everyMs: 3_600_000 };
const timeoutTicks = timeoutMs / tickMs;

const quietTicks = Math.ceil(quietMs / tickMs);

export function createVerifyRound(): VerifyRound {
  return { dueTicks: new Map(), ticks: 0, current: undefined, currentTicks: 0, budgetBytes: 0, quietFromTick: 0 };
}

export function verifyTick(state: NodeState): Effects {
  const { bytesPerSecond, everyMs } = state.config.verify ?? defaultVerifyRate;
  if (bytesPerSecond <= 0) return [];
  const round = state.verifying;
  round.ticks++;
  round.currentTicks++;
  const { pressure } = state.power.power;
  const readsInBackground = (pressure?.disk?.backgroundReadsPerSecond ?? 0) > 0;
  if (readsInBackground || (pressure !== undefined && isBusy(pressure))) round.quietFromTick = round.ticks + quietTicks;
  const perTick = ((bytesPerSecond * tickMs) / 1000) * shareOf(pressure);
  const digestTicks = digestTimeoutMs(state.services.reports.statuses.get(round.current ?? 0)?.bytes ?? 0) / tickMs;
  if (round.currentTicks >= timeoutTicks + digestTicks || !isLed(state, round.current)) round.current = undefined;
  return [{ kind: "wake", name: verifyTimer, afterMs: tickMs }, ...verifyNext(state, everyMs, perTick)];
}

/** If a router or client is the bottleneck, the node has CPU to spare, but may share the machine with it. */
function isBusy(pressure: Pressure): boolean {
  return isShortOfCpu(pressure) || pressure.shedQps > 0;
}

/** A busy node compares at a fraction of the configured rate. */
function shareOf(pressure: Pressure | undefined): number {
  if (pressure === undefined || !isBusy(pressure)) return 1;
  return pressure.saturatedMs > 0 ? 0 : busyShare * Math.min(1, pressure.cpuAvailable);
}

function isLed({ services }: NodeState, fragment: FragmentId | undefined): boolean {
  return fragment !== undefined && services.reports.statuses.get(fragment)?.state === "serving";
}

/** Adds `earnedBytes` to the budget of the comparison that is most overdue, and starts it once that suffices. */
function verifyNext({ verifying: round, services, shards }: NodeState, everyMs: number, earnedBytes: number): Effects {
  if (round.current !== undefined || earnedBytes === 0) return [];
  const everyTicks = Math.ceil(everyMs / tickMs);
  const latestDue = round.ticks < round.quietFromTick ? round.ticks - everyTicks : round.ticks;
  let next: { readonly fragment: FragmentId; readonly due: number; readonly bytes: number } | undefined;
  for (const { fragment, state: doing, bytes } of services.reports.statuses.values()) {
    if (doing !== "serving") {
      round.dueTicks.delete(fragment);
      continue;
    }
    const due = round.dueTicks.get(fragment) ?? round.ticks + Math.ceil(Math.min(firstMs, everyMs) / tickMs);
    round.dueTicks.set(fragment, due);
    if (due <= latestDue && due < (next?.due ?? Number.POSITIVE_INFINITY)) next = { fragment, due, bytes };
  }
  const slot = next === undefined ? undefined : shards.get(next.fragment);
  if (next === undefined || slot === undefined) return [];
  round.budgetBytes += earnedBytes;
  if (round.budgetBytes < Math.max(minChargeBytes, next.bytes * (1 + slot.assignment.peers.length))) return [];
  round.current = next.fragment;
  round.currentTicks = 0;
  round.budgetBytes = 0;
  round.dueTicks.set(next.fragment, round.ticks + everyTicks);
  return [{ kind: "tell", to: slot.actor, message: { kind: "verify" } }];
}

/** A stopped shard never replies, and its successor may be serving by the next tick. It is scheduled like a new one. */
export function abortVerify({ verifying: round }: NodeState, fragment: FragmentId): void {
  if (round.current === fragment) round.current = undefined;
  round.dueTicks.delete(fragment);
}

export function onVerifyDone({ verifying: round }: NodeState, fragment: FragmentId): Effects {
  if (round.current === fragment) round.current = undefined;
  return [];
}

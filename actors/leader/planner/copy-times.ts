// Prices moves by how long recent ones took from start to end, including verification and the handover.
// Large fragments give the copy rate, and small ones the minimum duration. With too few moves, the policy applies.

import type { Policy } from "../../../src/base/config/policy.js";
import type { FragmentId } from "../../../src/base/names/subjects.js";
import type { PastMove } from "../../../src/control/ledger/move.js";

const minSamples = 3;
const maxSamples = 15;

/** `bytesOf` returns a fragment's current size, or 0 if unknown. */
export function withMeasuredMoveTimes(
  policy: Policy,
  past: readonly PastMove[],
  bytesOf: (fragment: FragmentId) => number,
): Policy {
  const { prices } = policy;
  // Fixed costs dominate smaller moves. At their rate, a large fragment would never be worth moving.
  const minBytes = Math.max(1, (prices.copyBytesPerSecond * prices.copyAtLeastMs) / 1000);
  const [rates, smallMs, handOverMs]: [number[], number[], number[]] = [[], [], []];
  for (const { fragment, strategy, outcome, startedMs, endedMs } of past) {
    const [bytes, tookMs] = [bytesOf(fragment), endedMs - startedMs];
    if (outcome !== "done" || tookMs <= 0) continue;
    if (strategy === "leader-only") handOverMs.push(tookMs);
    else if (bytes >= minBytes) rates.push((bytes * 1000) / tookMs);
    else if (bytes > 0) smallMs.push(tookMs);
  }
  const measured = {
    copyBytesPerSecond: recentMedian(rates) ?? prices.copyBytesPerSecond,
    copyAtLeastMs: Math.max(prices.copyAtLeastMs, recentMedian(smallMs) ?? 0),
    handOverMs: Math.max(prices.handOverMs, recentMedian(handOverMs) ?? 0),
  };
  return { ...policy, prices: { ...prices, ...measured } };
}

function recentMedian(values: readonly number[]): number | undefined {
  const recent = values.slice(-maxSamples).sort((a, b) => a - b);
  return recent.length < minSamples ? undefined : recent[recent.length >> 1];
}

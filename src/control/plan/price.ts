// Estimates how long a move takes, and chooses its strategy.

import type { Policy } from "../../base/config/policy.js";
import type { Strategy } from "../ledger/move.js";
import type { Grid } from "./loads.js";

export interface Price {
  readonly bytes: number;
  readonly lastsMs: number;
}

export function priceOf(strategy: Strategy, bytes: number, { prices }: Policy): Price {
  if (strategy === "leader-only") return { bytes: 0, lastsMs: prices.handOverMs };
  return { bytes, lastsMs: Math.max(prices.copyAtLeastMs, (bytes / prices.copyBytesPerSecond) * 1000) };
}

/** Whether a move to `next` uses copy-on-write: the primary's own replica moves, and a copy would end too late. */
export function isRoleFirst(
  { home, bytes }: { readonly home: readonly number[]; readonly bytes: number },
  next: readonly number[],
  deadlineMs: number,
  policy: Policy,
): boolean {
  const { lastsMs } = priceOf("log-shipping", bytes, policy);
  const replacesPrimary = !next.includes(home[0] ?? -1) && !home.includes(next[0] ?? -1);
  return replacesPrimary && policy.mode !== "reactive" && lastsMs > Math.max(deadlineMs, policy.prices.copyAtLeastMs);
}

/** Time until a step begins. */
export function beginOf({ endsMs }: Grid, step: number): number {
  return step === 0 ? 0 : (endsMs[step - 1] ?? 0);
}

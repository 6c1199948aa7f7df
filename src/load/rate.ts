// Per-caller token-bucket rate limiter with a burst of one second.
// - A request larger than the burst passes when the bucket is full, and later requests pay off the debt.
// - Memory is proportional to the callers of the last second.

export interface Rate {
  /** Returns 0 if `count` operations are admitted, otherwise the milliseconds to wait before retrying. */
  take(caller: string, nowMs: number, count?: number): number;
  /** Returns the tokens of operations that were admitted but not carried out. */
  refund(caller: string, count: number): void;
}

interface Account {
  tokens: number;
  atMs: number;
}

const maxCallers = 1024;

/** `pace` is in operations per second: a constant, or a per-caller function whose result may change. */
export function createRate(pace: number | ((caller: string) => number)): Rate {
  const accounts = new Map<string, Account>();
  let sweepAtSize = maxCallers;

  function accountOf(caller: string, perSecond: number, nowMs: number): Account {
    const held = accounts.get(caller);
    if (held !== undefined) {
      held.tokens = Math.min(perSecond, held.tokens + ((nowMs - held.atMs) * perSecond) / 1000);
      held.atMs = nowMs;
      return held;
    }
    // A bucket that was idle for a second has refilled, so it is equivalent to a new one.
    if (accounts.size >= sweepAtSize) {
      for (const [name, { atMs }] of accounts) if (nowMs - atMs >= 1000) accounts.delete(name);
      sweepAtSize = Math.max(maxCallers, 2 * accounts.size);
    }
    const created = { tokens: perSecond, atMs: nowMs };
    accounts.set(caller, created);
    return created;
  }

  return {
    take(caller, nowMs, count = 1) {
      const perSecond = typeof pace === "number" ? pace : pace(caller);
      const account = accountOf(caller, perSecond, nowMs);
      const needed = Math.min(count, perSecond);
      if (account.tokens < needed) return Math.ceil((needed - account.tokens) * (1000 / perSecond));
      account.tokens -= count;
      return 0;
    },
    refund(caller, count) {
      const account = accounts.get(caller);
      if (account !== undefined) account.tokens += count;
    },
  };
}

// Chooses the end point (cut) of a backup at a moment with no open transactions, so that none is included partially.
// New transactions are paused meanwhile. Open ones normally finish within milliseconds; if one is stalled by a crash,
// the pause is lifted and the cut is retried later.

import { randomUUID } from "node:crypto";
import { setTimeout as wait } from "node:timers/promises";
import { type Admin, FaultError } from "../../cluster/client/index.js";
import { refusal } from "./faults.js";

const pauseMs = 2000;
const pollIntervalMs = 10;
const renewEveryMs = 500;
/** Maximum renewals of one transaction pause. If catching up takes longer, a new backup point is chosen. */
const maxRenewals = 16;
const retryDelayMs = 1000;
const maxAttempts = 20;

export interface Cut<T> {
  readonly tables: readonly string[];
  /** Resolves once all changes committed before the call have been received. */
  reach(): Promise<void>;
  /** Takes a synchronous snapshot of the changes received. */
  take(): T;
  /** Reports a warning to the user. */
  onWarning(text: string): void;
}

export async function cutBetween<T>(
  admin: Pick<Admin, "pauseTransactions">,
  { tables, reach, take, onWarning }: Cut<T>,
): Promise<T> {
  // Catch up first to keep the pause short.
  await reach();
  for (let tries = 0; tries < maxAttempts; tries++) {
    const token = randomUUID();
    const pause = (forMs: number) => admin.pauseTransactions(token, forMs, tables);
    try {
      if (await isQuiet(pause)) {
        await renewing(pause, reach);
        const taken = take();
        if ((await pause(pauseMs)).kept) return taken;
      }
    } catch (error) {
      const code = error instanceof FaultError ? error.code : "";
      // A cluster with hosts of an earlier version runs no transactions.
      if (!["UNKNOWN_OPERATION", "NOT_POSSIBLE", "FORBIDDEN"].includes(code)) throw error;
      if (code === "FORBIDDEN") onWarning(notAllowed);
      await reach();
      return take();
    } finally {
      await pause(0).catch(() => undefined);
    }
    await wait(retryDelayMs);
  }
  throw refusal(
    "open transactions did not finish in time for a consistent snapshot; run foreshard transactions to see their locks, and foreshard doctor to find unavailable fragments",
  );
}

const notAllowed =
  "only an operator may pause transactions, so the backup may contain parts of concurrent transactions";

type Pause = (forMs: number) => Promise<{ readonly quiet: boolean; readonly kept: boolean }>;

async function isQuiet(pause: Pause): Promise<boolean> {
  const endMs = performance.now() + pauseMs;
  for (;;) {
    const { quiet } = await pause(pauseMs);
    if (quiet || performance.now() > endMs) return quiet;
    await wait(pollIntervalMs);
  }
}

async function renewing(pause: Pause, work: () => Promise<void>): Promise<void> {
  let left = maxRenewals;
  const timer = setInterval(() => {
    if (left-- > 0) void pause(pauseMs).catch(() => undefined);
  }, renewEveryMs);
  try {
    await work();
  } finally {
    clearInterval(timer);
  }
}

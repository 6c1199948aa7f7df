// Runs one client operation against a real cluster, with retries, and returns its history entry.

import { setTimeout as sleep } from "node:timers/promises";
import type { Attempt } from "../consistency/attempt.js";
import type { Entry } from "../consistency/history.js";
import type { QueryClient } from "./query-client.js";

/** Server-side deadline and client-side timeout of one attempt. */
const requestDeadlineMs = 2_500;
const tryTimeoutMs = 3_000;

export async function executeAttempt(queryClient: Pick<QueryClient, "query">, attempt: Attempt): Promise<Entry> {
  for (;;) {
    attempt.begin(nowNs());
    const body = { ...attempt.body(), deadlineMs: requestDeadlineMs };
    const outcome = await queryClient.query(attempt.table, attempt.op, body, tryTimeoutMs);
    const progress = attempt.end(outcome, nowNs());
    if (progress.kind === "done") return progress.entry;
    await sleep(progress.afterMs);
  }
}

/** Monotonic time in nanoseconds. */
function nowNs(): number {
  return Math.round(performance.now() * 1e6);
}

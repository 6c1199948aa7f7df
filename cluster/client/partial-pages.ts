// Reads with `partial`, which lets a scan or aggregate of any size make progress within each request's deadline.

import { limits } from "../../src/base/config/limits.js";
import { fault } from "../../src/base/kernel/fault.js";
import { FaultError } from "../platform/fault-error.js";
import type { Fields } from "./call.js";
import type { Steps } from "./steps.js";
import { stepTuning } from "./tuning.js";

type Read = (body: Fields) => Promise<Fields>;

/** The options of a scan whose reader follows every cursor, and therefore accepts short and empty pages. */
export function forIteration<Options extends object>(options: Options): Options {
  return { partial: true, ...options };
}

/** Falls back to a full result for a router of release 0.3, which rejects `partial`. */
export async function requestPage(read: Read, body: Fields): Promise<Fields> {
  try {
    return await read(body);
  } catch (error) {
    const { partial, ...full } = body;
    if (partial !== true || !(error instanceof FaultError) || error.code !== "BAD_REQUEST") throw error;
    return read(full);
  }
}

/** Follows the cursors of an aggregate to its result. `deadlineMs` limits all steps together. */
export async function completeAggregate(read: Read, query: Fields, steps: Steps): Promise<Fields> {
  const { deadlineMs } = query;
  const hasDeadline = Number.isSafeInteger(deadlineMs) && Number(deadlineMs) > 0;
  const endMs = hasDeadline ? performance.now() + Number(deadlineMs) : Number.POSITIVE_INFINITY;
  const leftMs = (): number => Math.ceil(endMs - performance.now());
  // An invalid deadline is left for the router to reject.
  const timeout = () => hasDeadline && { deadlineMs: Math.max(1, Math.min(limits.deadlineMs, leftMs())) };
  for (let cursor: unknown; ;) {
    const step = () => requestPage(read, { ...query, ...timeout(), partial: true, cursor });
    const reply = await steps.read(step, () => leftMs() > stepTuning.retryMs);
    if (reply.groups !== undefined || typeof reply.cursor !== "string") return reply;
    cursor = reply.cursor;
    steps.report({ rows: Number(reply.rowsSeen) });
    if (leftMs() > 0) continue;
    const note = `the aggregate read ${reply.rowsSeen} rows, but did not finish within ${deadlineMs} ms`;
    throw new FaultError(fault("DEADLINE_EXCEEDED", `${note}; increase deadlineMs, or omit it to allow any time`));
  }
}

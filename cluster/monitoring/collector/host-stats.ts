// Collects host statistics (queue lengths, stores, memory) and the request counters of routers.
// - A host that times out is reported as unresponsive, never with zero values.

import * as z from "zod";
import type { Result } from "../../../src/base/kernel/fault.js";
import { valueOfJson } from "../../../src/base/kernel/json-text.js";
import type { Connection } from "../../runtime/connection.js";

const count = z.number();
const compaction = z.object({
  isRunning: z.boolean(),
  completed: count,
  failed: count,
  reclaimedBytes: count,
  pendingBytes: count.default(0),
  writeStallMs: count.default(0),
});
const store = z.object({
  usedBytes: count,
  fileBytes: count,
  entries: count,
  instances: count.default(0),
  readers: count,
  compaction: compaction.optional(),
});
const stats = z.object({
  id: z.string(),
  role: z.string(),
  actors: count,
  messagesWaiting: count,
  requestsUnderWay: count,
  storeWaitingBytes: count,
  follows: count,
  consumersMade: count,
  connected: z.boolean(),
  rssBytes: count,
  heapBytes: count,
  loopDelayMs: count,
  loopDelayMaxMs: count,
  errorsCaught: count,
  requests: z.object({
    taken: count,
    refused: count,
    noReply: count,
    innerReply: count,
    tooLargeReplies: count,
    undelivered: count,
  }),
  store: store.optional(),
});
export type HostStatistics = z.output<typeof stats>;

export function hostStatistics(answers: ReadonlyMap<string, Result<unknown>>): Map<string, HostStatistics | undefined> {
  return new Map(
    [...answers].map(([id, answer]) => {
      const checked = answer.ok ? stats.safeParse(answer.value) : undefined;
      return [id, checked?.success === true ? checked.data : undefined] as const;
    }),
  );
}

export interface RouterCount {
  readonly router: string;
  readonly operation: string;
  readonly requests: number;
  readonly errors: number;
  readonly busySeconds: number;
}

const endpoint = z.object({ name: z.string(), num_requests: count, num_errors: count, processing_time: count });
const serviceStats = z.object({ id: z.string(), endpoints: z.array(endpoint) });
const discoveryMs = 60;
const maxRouters = 256;

/** Cumulative counters of the given routers. Routers on other machines also reply, but are reported there. */
export async function routerCounts({ nats }: Connection, routers: readonly string[]): Promise<RouterCount[]> {
  if (nats.isClosed() || routers.length === 0) return [];
  const found: RouterCount[] = [];
  const missing = new Set(routers);
  const answers = await nats.requestMany("$SRV.STATS.foreshard", "", {
    maxMessages: maxRouters,
    maxWait: discoveryMs,
  });
  for await (const msg of answers) {
    const checked = serviceStats.safeParse(valueOfJson(msg.string()));
    if (!checked.success) continue;
    const { id, endpoints } = checked.data;
    if (!missing.delete(id)) continue;
    for (const { name, num_requests: requests, num_errors: errors, processing_time } of endpoints)
      if (requests > 0)
        found.push({ router: id, operation: name, requests, errors, busySeconds: processing_time / 1e9 });
    if (missing.size === 0) break;
  }
  return found;
}

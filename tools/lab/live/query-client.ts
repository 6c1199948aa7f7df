// Test client that sends raw msgpack requests over NATS, as a client in any language would. Query failures are returned
// as values.

import { type ConnectionOptions, connect, ErrorCode, type NatsConnection, NatsError } from "nats";
import * as z from "zod";
import { fault } from "../../../src/base/kernel/fault.js";
import { pack, unpack } from "../../../src/base/kernel/msgpack.js";
import { subjects } from "../../../src/base/names/subjects.js";

/** The outcome of one request. `nobody`: no responders. `silence`: timeout. */
export type AttemptOutcome =
  { readonly kind: "answer"; readonly body: unknown } | { readonly kind: "nobody" } | { readonly kind: "silence" };

/** Cluster address and credentials. */
export interface Login {
  /** `host:port` of each nats-server. */
  readonly servers: readonly string[];
  readonly user: string;
  readonly pass: string;
  readonly inboxPrefix?: string;
  /** Replaces `foreshard.query` for a tenant credential. */
  readonly subjectPrefix?: string;
}

export interface QueryClient {
  query(table: string, op: string, body: object, timeoutMs: number): Promise<AttemptOutcome>;
  ask(subject: string, body: object, timeoutMs: number): Promise<AttemptOutcome>;
  /** Retries an administrative request, each time with its `deadlineMs`. Throws the last fault after `limitMs`. */
  cluster<T>(op: string, body: object, shape: z.ZodType<T>, limitMs?: number): Promise<T>;
  close(): Promise<void>;
}

const faultAnswer = z.object({ fault: z.object({ code: z.string(), message: z.string() }) });
const clusterLimitMs = 20_000;
const clusterTryMs = 3_000;

export async function openQueryClient(
  { servers, user, pass }: Login,
  more: ConnectionOptions = {},
): Promise<QueryClient> {
  const nats = await connect({
    servers: [...servers],
    ...{ user, pass },
    name: "foreshard-trial",
    maxReconnectAttempts: -1,
    reconnectTimeWait: 100,
    reconnectJitter: 50,
    pingInterval: 2_000,
    maxPingOut: 2,
    noAsyncTraces: true,
    ...more,
  });
  return {
    query: (table, op, body, timeoutMs) => ask(nats, subjects.query(table, op), body, timeoutMs),
    ask: (subject, body, timeoutMs) => ask(nats, subject, body, timeoutMs),
    async cluster(op, body, shape, limitMs = clusterLimitMs) {
      const endMs = performance.now() + limitMs;
      const tryMs = "deadlineMs" in body && typeof body.deadlineMs === "number" ? body.deadlineMs + 500 : clusterTryMs;
      for (let why = "no answer"; ;) {
        const outcome = await ask(nats, subjects.cluster(op), body, tryMs);
        if (outcome.kind === "answer") {
          const refused = faultAnswer.safeParse(outcome.body);
          if (!refused.success) return shape.parse(outcome.body);
          why = `${refused.data.fault.code}: ${refused.data.fault.message}`;
        } else why = outcome.kind;
        if (performance.now() > endMs) throw new Error(`_cluster.${op} failed: ${why}`);
        await new Promise((resolve) => setTimeout(resolve, 100));
      }
    },
    close: () => nats.close(),
  };
}

async function ask(nats: NatsConnection, subject: string, body: object, timeoutMs: number): Promise<AttemptOutcome> {
  try {
    const answer = await nats.request(subject, pack(body), { timeout: timeoutMs });
    const decoded = unpack(answer.data);
    return decoded.ok ? { kind: "answer", body: decoded.value } : { kind: "silence" };
  } catch (error) {
    if (error instanceof NatsError && error.code === ErrorCode.PermissionsViolation)
      return { kind: "answer", body: { fault: fault("FORBIDDEN", error.message) } };
    // 503 means no responders. After any other error (timeout, disconnect) the outcome is unknown.
    return error instanceof NatsError && error.code === "503" ? { kind: "nobody" } : { kind: "silence" };
  }
}

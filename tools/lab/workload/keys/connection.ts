// How the key clients reach a cluster, simulated or real. It uses callbacks instead of promises, so that the simulator
// alone decides the order of events.

import type { Random } from "../../../../src/base/kernel/random.js";
import { subjects } from "../../../../src/base/names/subjects.js";
import type { QueryClient } from "../../live/query-client.js";

export type Body = Readonly<Record<string, unknown>>;

/** Any kind but `answer` means that no reply arrived. With `nobody`, the request was not delivered. */
export interface Outcome {
  readonly kind: string;
  readonly body?: unknown;
}

export interface Connection {
  /** Monotonic time, which all connections of a run share. */
  nowMs(): number;
  after(ms: number, work: () => void): void;
  /** Sends a request once. The table `_cluster` takes transactions and administrative requests. */
  query(table: string, op: string, body: Body, timeoutMs: number, done: (outcome: Outcome) => void): void;
}

export function subjectOf(table: string, op: string): string {
  return table === "_cluster" ? subjects.cluster(op) : subjects.query(table, op);
}

export function liveConnection(client: Pick<QueryClient, "query">): Connection {
  return {
    nowMs: () => performance.now(),
    after: (ms, work) => void setTimeout(work, ms),
    query: (table, op, body, timeoutMs, done) => void client.query(table, op, body, timeoutMs).then(done),
  };
}

/** The server's deadline and the client's timeout for one attempt. */
const deadlineMs = 2500;
const attemptTimeoutMs = 3000;

export function sendOnce(
  via: Connection,
  table: string,
  op: string,
  body: Body,
  done: (outcome: Outcome) => void,
): void {
  via.query(table, op, { ...body, deadlineMs }, attemptTimeoutMs, done);
}

/** `fail`: every attempt was rejected because of the data. `unknown`: an attempt may have taken effect. */
export type Answer =
  | { readonly kind: "ok"; readonly body: Body }
  | { readonly kind: "fail" | "unknown"; readonly code: string; readonly message: string };

const finalCodes: readonly string[] = ["EXISTS", "CONFLICT", "NOT_FOUND", "NOT_POSSIBLE"];
const retryForMs = 12_000;
const retryPauseMs = 100;

/** Clients that each repeat a short script of requests, with pauses of `thinkMs` on average. */
export abstract class ScriptedClients {
  /** The number of scripts that are still running. */
  busy = 0;
  protected stopped = false;

  constructor(
    protected readonly connection: Connection,
    protected readonly random: Random,
    private readonly thinkMs: number,
  ) {}

  /** Ends each client after its current script. */
  stop(): void {
    this.stopped = true;
  }

  protected start(script: () => void): void {
    this.busy++;
    this.connection.after(this.random.next() * this.thinkMs, script);
  }

  protected again(script: () => void): void {
    if (this.stopped) this.busy--;
    else this.connection.after(this.random.next() * 2 * this.thinkMs, script);
  }

  /** Retries until a final reply or the timeout. */
  protected ask(table: string, op: string, body: Body, done: (answer: Answer) => void): void {
    const { connection } = this;
    const untilMs = connection.nowMs() + retryForMs;
    const attempt = (isRetry: boolean): void =>
      sendOnce(connection, table, op, body, (outcome) => {
        const reply = outcome.kind === "answer" ? (outcome.body as Body) : { fault: { code: "UNKNOWN_OUTCOME" } };
        const fault = reply.fault as Body | undefined;
        if (fault === undefined) return done({ kind: "ok", body: reply });
        const why = { code: String(fault.code), message: String(fault.message) };
        if (finalCodes.includes(why.code)) return done({ kind: isRetry ? "unknown" : "fail", ...why });
        if (connection.nowMs() > untilMs) return done({ kind: "unknown", ...why });
        connection.after(retryPauseMs, () => attempt(true));
      });
    attempt(false);
  }
}

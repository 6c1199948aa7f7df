// The load generator of all benchmarks and checks: closed or open loops of a workload against any system.
// - In an open loop, latency counts from the intended send time.
// - It shares the machine with the system, so it does little per request.

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { type Random, seededRandom } from "../../../src/base/kernel/random.js";
import { closedLoop, evenlySpaced, forEachOf, openLoop } from "../live/loops.js";
import { type Dataset, type DatasetOptions, type Doc, datasetOf } from "./dataset.js";
import { type Caller, RequestFailure } from "./peers/peer.js";
import { type Answer, isTransient, notSent, Recorder, type SecondStats } from "./statistics.js";
import {
  type KeyDraw,
  keyDraw,
  type Operation,
  operationDraw,
  probedKeys,
  rangeRows,
  type Workload,
} from "./workloads.js";

export interface GeneratorOptions extends DatasetOptions {
  /** Slower replies count as failed. */
  readonly deadlineMs?: number;
  /** Numbers each row's puts for `readBack`. A put becomes a get while another put of its row is in flight. */
  readonly isVerified?: boolean;
  readonly seed?: number;
  /** This generator's index, and the number that share the table. They load different rows. */
  readonly share?: readonly [index: number, count: number];
}

export type Pace =
  | { readonly callers: number; readonly thinkMs?: number }
  /** Requests per second. `isPaced` sends them on time instead of on a 1 ms timer, for up to a few thousand. */
  | { readonly rate: number; readonly isPaced?: boolean }
  /** Ascending send times, in milliseconds from the start of the step. */
  | { readonly arrivals: Iterable<number> };

/** `seconds` is an integer, or infinite to run until `stop`. */
export type Step = Pace & { readonly seconds: number };

export interface ReadBack {
  readonly rows: number;
  /** Rows whose value is older than the last acknowledged write, or was never written. */
  readonly lost: number;
  readonly unread: number;
  /** Number of acknowledged writes. */
  readonly acknowledged: number;
}

interface Revisions {
  sent: number;
  acknowledged: number;
  isBusy: boolean;
}

/** Requests that are further overdue are not sent, which bounds the generator's own backlog. */
const maxLagMs = 1000;
const readers = 8;
const maxTries = 100;
const aggregates = [{ fn: "sum", field: "revision" }] as const;

export class Generator {
  private readonly dataset: Dataset;
  private readonly random: Random;
  private readonly revisions: readonly Revisions[];
  private recorder = new Recorder(0);
  private isStopped = false;
  private inFlight = 0;
  private acknowledged = 0;

  constructor(
    private readonly connections: readonly Caller[],
    private readonly options: GeneratorOptions,
    private readonly onAnswer?: (answer: Answer) => void,
  ) {
    const { rows, isVerified, seed = 1, share } = options;
    this.dataset = datasetOf(options);
    this.random = seededRandom(seed).fork(String(share));
    this.revisions = Array.from({ length: isVerified ? rows : 0 }, () => ({ sent: 0, acknowledged: 0, isBusy: false }));
  }

  /** Inserts the rows from `firstRow` on. Every failed attempt is recorded, and then repeated. */
  async load(callers: number, firstRow = 0): Promise<readonly SecondStats[]> {
    const { rows, deadlineMs, share: [index, count] = [0, 1] } = this.options;
    this.recorder = new Recorder(performance.now(), deadlineMs);
    await forEachOf(Math.ceil((rows - firstRow - index) / count), callers, (at) =>
      withRetries(() => {
        const nowMs = performance.now();
        return this.track(this.insert(this.connection(at), firstRow + at * count + index), 0, true, nowMs, nowMs);
      }),
    );
    return this.recorder.until(performance.now());
  }

  /** Runs the steps without pausing between them, then waits for the remaining replies. Runs must not overlap. */
  async run(workload: Workload, ...steps: readonly Step[]): Promise<readonly SecondStats[]> {
    const keys = keyDraw(workload.distribution, this.random, this.options.rows);
    const nextOperation = operationDraw(workload, this.random);
    const request = (client: number, dueMs: number, nowMs: number): Promise<Error | undefined> => {
      const row = keys.next(this.options.rows);
      const operation = this.revisions[row]?.isBusy ? "get" : nextOperation();
      const reply = this.send(this.connection(client), operation, row, keys);
      return this.track(reply, client, operation === "put", dueMs, nowMs);
    };
    let startMs = performance.now();
    this.recorder = new Recorder(startMs, this.options.deadlineMs);
    this.isStopped = false;
    for (const step of steps) {
      await this.runStep(step, startMs, request);
      startMs += step.seconds * 1000;
    }
    while (!this.isStopped && performance.now() < startMs) await sleep(5);
    const endMs = Math.min(startMs, performance.now());
    while (this.inFlight > 0) await sleep(5);
    return this.recorder.until(endMs);
  }

  stop(): void {
    this.isStopped = true;
  }

  /** The requests that have succeeded in the current or last run. */
  succeeded(): number {
    return this.recorder.succeeded;
  }

  /** Compares the rows with the acknowledged writes. Requires `isVerified`. */
  async readBack(): Promise<ReadBack> {
    const result = { rows: this.revisions.length, lost: 0, unread: 0, acknowledged: this.acknowledged };
    await forEachOf(result.rows, readers, async (row) => {
      const { sent = 0, acknowledged = 0 } = this.revisions[row] ?? {};
      const compare = (doc: Doc | undefined): undefined => {
        if (!(Number(doc?.revision) >= acknowledged && Number(doc?.revision) <= sent)) result.lost++;
      };
      const read = () => this.connection(row).get(this.dataset.keyOf(row));
      await withRetries(() => read().then(compare, (error: Error) => error)).catch(() => result.unread++);
    });
    return result;
  }

  private runStep(
    step: Step,
    startMs: number,
    request: (client: number, dueMs: number, nowMs: number) => Promise<Error | undefined>,
  ): Promise<void> {
    const endMs = startMs + step.seconds * 1000;
    const isRunning = (atMs = performance.now()): boolean => !this.isStopped && atMs < endMs;
    if ("callers" in step)
      return closedLoop(step.callers, isRunning, async (client) => {
        const nowMs = performance.now();
        // A request can fail without I/O, and a loop of those would starve the timers.
        if ((await request(client, nowMs, nowMs)) || step.thinkMs) await sleep(step.thinkMs);
      });
    let client = 0;
    const send = (dueMs: number, nowMs: number): void => {
      if (nowMs - dueMs <= maxLagMs) void request(client++, dueMs, nowMs);
      else this.record({ client, isWrite: false, dueMs, sentMs: nowMs, endedMs: nowMs, code: notSent });
    };
    if ("rate" in step && step.isPaced) return pacedLoop(step.rate, isRunning, send);
    return openLoop(startMs, "rate" in step ? evenlySpaced(step.rate) : step.arrivals, isRunning, send);
  }

  /** Records the outcome of a request, and resolves with its error, if any. */
  private track(reply: Promise<unknown>, client: number, isWrite: boolean, dueMs: number, sentMs: number) {
    this.inFlight++;
    const finish = (error?: Error): Error | undefined => {
      this.inFlight--;
      const code = error && codeOf(error);
      this.record({ client, isWrite, dueMs, sentMs, endedMs: performance.now(), code, why: error?.message });
      return error;
    };
    return reply.then(() => finish(), finish);
  }

  private record(answer: Answer): void {
    this.recorder.record(answer);
    this.onAnswer?.(answer);
  }

  private send(caller: Caller, operation: Operation, row: number, keys: KeyDraw): Promise<unknown> {
    const { keyOf } = this.dataset;
    const { rows } = this.options;
    switch (operation) {
      case "get":
        return this.get(caller, row);
      case "probe": {
        const probed = Array.from({ length: probedKeys }, () => keyOf(keys.next(rows)));
        return supported(caller.probe?.(probed)).then((found) => expectRows(found === probedKeys));
      }
      case "put":
        return this.put(caller, row);
      case "range":
        return supported(caller.range?.({ from: keyOf(row), to: keyOf(row + rangeRows), limit: rangeRows }));
      case "aggregate":
        return supported(caller.aggregate?.({ from: keyOf(row), to: keyOf(row + rangeRows), aggregates }));
    }
  }

  private get(caller: Caller, row: number): Promise<void> {
    const { keyOf, matches } = this.dataset;
    return caller.get(keyOf(row)).then((doc) => expectRows(doc !== undefined && matches(row, doc)));
  }

  private insert(caller: Caller, row: number): Promise<unknown> {
    return (caller.insert ?? caller.put)(this.dataset.keyOf(row), this.dataset.docOf(row));
  }

  private put(caller: Caller, row: number): Promise<unknown> {
    const { keyOf, docOf } = this.dataset;
    const revisions = this.revisions[row];
    if (revisions === undefined) return caller.put(keyOf(row), docOf(row));
    revisions.isBusy = true;
    return caller
      .put(keyOf(row), docOf(row, ++revisions.sent))
      .then(() => {
        revisions.acknowledged = revisions.sent;
        this.acknowledged++;
      })
      .finally(() => {
        revisions.isBusy = false;
      });
  }

  private connection(client: number): Caller {
    const caller = this.connections[client % this.connections.length];
    if (caller === undefined) throw new Error("a generator needs at least one connection");
    return caller;
  }
}

export function readBackText({ rows, acknowledged, lost, unread }: ReadBack): string {
  return `${rows} rows, ${acknowledged} acknowledged writes; ${lost} wrong, ${unread} not read`;
}

function codeOf(error: Error): string {
  return "code" in error ? String(error.code) : "ERROR";
}

/** `attempt` resolves with its error. Retries with backoff, because a busy cluster may reject requests. */
async function withRetries(attempt: () => Promise<Error | undefined>): Promise<void> {
  for (let tries = 1, error = await attempt(); error !== undefined; error = await attempt()) {
    if (tries === maxTries || !isTransient(codeOf(error))) throw error;
    await sleep(Math.min(20 * tries++, 500));
  }
}

function supported<T>(reply: Promise<T> | undefined): Promise<T> {
  return reply ?? Promise.reject(new RequestFailure("UNSUPPORTED", "this system does not have the operation"));
}

function expectRows(areFound: boolean): void {
  if (!areFound) throw new RequestFailure("MISSING_ROW", "a row is missing or has the wrong contents");
}

/**
 * An open loop with evenly spaced requests. Node's timers would add up to 1 ms to every latency, which is more than a
 * fast store takes to reply, so a thread provides the ticks.
 */
async function pacedLoop(
  perSecond: number,
  shouldContinue: () => boolean,
  send: (dueMs: number, nowMs: number) => void,
): Promise<void> {
  const ticker = new Worker(new URL("./ticker.js", import.meta.url), { workerData: 1000 / perSecond });
  ticker.on("message", (tickMs: number) => {
    if (!shouldContinue()) return void ticker.removeAllListeners("message").terminate();
    const lateMs = Number(process.hrtime.bigint()) / 1e6 - tickMs;
    const nowMs = performance.now();
    send(nowMs - lateMs, nowMs);
  });
  await once(ticker, "exit");
}

// Per-second results of a run: outcome counts, and latency histograms with buckets that are 1 % wide.

/** The outcome of a request. Times are those of `performance.now()`. */
export interface Answer {
  readonly client: number;
  readonly isWrite: boolean;
  /** The intended send time. */
  readonly dueMs: number;
  readonly sentMs: number;
  readonly endedMs: number;
  /** The error's code and message, if the request failed. */
  readonly code?: string | undefined;
  readonly why?: string | undefined;
}

type Counts = Record<string, number>;

/** Describes the requests that were due in one second, except for `sent` and `completed`. */
export interface SecondStats {
  offered: number;
  /** Requests that left the generator in this second. */
  sent: number;
  /** Successful replies that arrived in this second, so that draining a queue later does not count as goodput. */
  completed: number;
  /** The slowest reply, including errors, from the time that its request was sent. */
  maxMs: number;
  /** How far the generator was behind its schedule. */
  lagMs: number;
  firstError: string | undefined;
  readonly errors: Counts;
  /** Histograms of successful requests, and of the writes among them. */
  readonly latencies: Counts;
  readonly writeLatencies: Counts;
}

export interface Summary extends Readonly<Pick<SecondStats, "maxMs" | "lagMs" | "errors" | "firstError">> {
  /** Requests per second that were due, were sent, and succeeded within their deadline. */
  readonly offered: number;
  readonly sent: number;
  readonly goodput: number;
  readonly succeeded: number;
  readonly failed: number;
  readonly errorShare: number;
  /** Of successful requests; infinite if there were none. */
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  readonly writeP99Ms: number;
  /** The p99 when failed requests count as infinitely slow. */
  readonly overallP99Ms: number;
}

/** Error code for requests that the generator skipped because it had fallen behind. */
export const notSent = "NOT_SENT";
const transientCodes = new Set(["OVERLOADED", "UNAVAILABLE", "DEADLINE_EXCEEDED", "UNKNOWN_OUTCOME", "LATE", notSent]);
const bucketWidth = Math.log(1.01);
const minMs = 0.001;

/** Whether overload or a failover explains the error. */
export function isTransient(code: string): boolean {
  return transientCodes.has(code);
}

export function unexpectedErrors({ errors }: Summary): number {
  return sum(Object.entries(errors).map(([code, count]) => (isTransient(code) ? 0 : count)));
}

export class Recorder {
  succeeded = 0;
  private readonly seconds: SecondStats[] = [];

  constructor(
    readonly startMs: number,
    private readonly deadlineMs = Number.POSITIVE_INFINITY,
  ) {}

  record({ isWrite, dueMs, sentMs, endedMs, code, why }: Answer): void {
    const second = this.at(dueMs);
    second.offered++;
    second.maxMs = Math.max(second.maxMs, endedMs - sentMs);
    second.lagMs = Math.max(second.lagMs, sentMs - dueMs);
    second.firstError ??= why;
    if (code !== notSent) this.at(sentMs).sent++;
    if (code !== undefined || endedMs - dueMs > this.deadlineMs) return add(second.errors, code ?? "LATE", 1);
    const bucket = Math.round(Math.log(Math.max(minMs, endedMs - dueMs) / minMs) / bucketWidth);
    add(second.latencies, bucket, 1);
    if (isWrite) add(second.writeLatencies, bucket, 1);
    this.at(endedMs).completed++;
    this.succeeded++;
  }

  /** The seconds that begin before `endMs`. */
  until(endMs: number): readonly SecondStats[] {
    const length = Math.ceil((endMs - this.startMs - minMs) / 1000);
    return Array.from({ length }, (_, index) => this.seconds[index] ?? merge([]));
  }

  private at(ms: number): SecondStats {
    const index = Math.max(0, Math.floor((ms - this.startMs) / 1000));
    this.seconds[index] ??= merge([]);
    return this.seconds[index];
  }
}

/** Combines runs that started together. */
export function mergeRuns(runs: readonly (readonly SecondStats[])[]): readonly SecondStats[] {
  const length = Math.max(...runs.map((run) => run.length));
  return Array.from({ length }, (_, index) => merge(runs.flatMap((run) => run[index] ?? [])));
}

function merge(seconds: readonly SecondStats[]): SecondStats {
  const firstError = seconds.find((second) => second.firstError !== undefined)?.firstError;
  const total = { offered: 0, sent: 0, completed: 0, maxMs: 0, lagMs: 0 };
  const counts = { errors: {}, latencies: {}, writeLatencies: {} };
  for (const second of seconds) {
    for (const field of ["offered", "sent", "completed"] as const) total[field] += second[field];
    for (const field of ["maxMs", "lagMs"] as const) total[field] = Math.max(total[field], second[field]);
    for (const field of ["errors", "latencies", "writeLatencies"] as const)
      for (const [key, count] of Object.entries(second[field])) add(counts[field], key, count);
  }
  return { ...total, ...counts, firstError };
}

export function summarize(seconds: readonly SecondStats[]): Summary {
  const { offered, sent, completed, latencies, writeLatencies, ...rest } = merge(seconds);
  const failed = sum(Object.values(rest.errors));
  const errorShare = failed / Math.max(1, offered);
  return {
    ...rest,
    offered: offered / seconds.length,
    sent: sent / seconds.length,
    goodput: completed / seconds.length,
    succeeded: offered - failed,
    failed,
    errorShare,
    p50Ms: quantileMs(latencies, 0.5),
    p99Ms: quantileMs(latencies, 0.99),
    p999Ms: quantileMs(latencies, 0.999),
    writeP99Ms: quantileMs(writeLatencies, 0.99),
    overallP99Ms: quantileMs(latencies, 0.99 / (1 - errorShare)),
  };
}

/** The successful requests that took longer than `ms`. */
export function countSlowerThan(seconds: readonly SecondStats[], ms: number): number {
  return sum(Object.entries(merge(seconds).latencies).map(([bucket, count]) => (latencyOf(bucket) > ms ? count : 0)));
}

export function errorsText({ errors }: Pick<Summary, "errors">): string {
  const counts = Object.entries(errors).map(([code, count]) => `${count} ${code}`);
  return counts.join(", ") || "no errors";
}

export function summaryText(summary: Summary): string {
  const { sent, goodput, p50Ms, p99Ms, maxMs, firstError } = summary;
  return (
    `sent ${sent.toFixed(0)}/s, goodput ${goodput.toFixed(0)}/s, p50 ${p50Ms.toFixed(1)} ms, p99 ${p99Ms.toFixed(0)} ms, ` +
    `slowest reply ${maxMs.toFixed(0)} ms, ${errorsText(summary)}${firstError ? ` (first: ${firstError})` : ""}`
  );
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

function quantileMs(histogram: Counts, level: number): number {
  let left = sum(Object.values(histogram)) * level;
  // Integer keys are enumerated in ascending order.
  for (const [bucket, count] of Object.entries(histogram)) {
    left -= count;
    if (left <= 0) return latencyOf(bucket);
  }
  return Number.POSITIVE_INFINITY;
}

function latencyOf(bucket: string): number {
  return minMs * Math.exp(Number(bucket) * bucketWidth);
}

function add(counts: Counts, key: string | number, count: number): void {
  counts[key] = (counts[key] ?? 0) + count;
}

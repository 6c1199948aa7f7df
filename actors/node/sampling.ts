// Publishes a node's load samples: counts by fragment, group and kind, and its resource use.
// - Intervals are numbered by the wall clock, and their duration is measured on the monotonic clock.
// - Unstored samples are resent, with back-off. Beyond a bound, the oldest are dropped and counted.

import { limits } from "../../src/base/config/limits.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { AskOutcome, Effect, Effects, Ticket } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import { type NodeId, subjects } from "../../src/base/names/subjects.js";
import type { CapacityMeter } from "../../src/prediction/load/capacity.js";
import { type CountedCell, createCounter, type LoadCounter } from "../../src/prediction/load/counter.js";
import { type GaugeReading, type Gauges, silentGauges } from "../../src/prediction/load/gauges.js";
import { isWrite, loadKinds, unservedKind } from "../../src/prediction/load/kinds.js";
import { LargestTenants } from "../../src/prediction/load/largest-tenants.js";
import { encodeSample, type LoadCell, type NodeLoad, type Sample } from "../../src/prediction/load/sample.js";
import { createTallies, type Tallies } from "../../src/prediction/load/tally.js";
import { createUnservedLoad, type UnservedLoad } from "../../src/prediction/load/unserved.js";
import { applyWork } from "../../src/prediction/load/work.js";

export const sampleTimer = "sample";
const askTimeoutMs = 2000;
/** A sample that timed out may be stored all the same, so resending must not multiply the load of a slow stream. */
const resentPerInterval = 2;
const maxBackoffIntervals = 32;

export interface Sampling {
  readonly counter: LoadCounter;
  /** Counts the reads of backups, which appear in no sample. */
  readonly backups: LoadCounter;
  readonly tenants: LargestTenants;
  readonly tallies: Tallies;
  readonly unserved: UnservedLoad;
  /** Counts operations rejected at admission. */
  refused(count: number): void;
  /** Counts the work of applying a record as a follower. */
  followed(work: number): void;
  start(context: Context): Effects;
  /** The thread's CPU use in the last completed interval, as a fraction of a core. */
  cpuUse(): number;
  /** Closes the interval if it has ended. `hasCopiedSince` takes a wall-clock time. */
  tick(context: Context, hasCopiedSince?: (sinceMs: number) => boolean): Effects;
  /** Returns undefined if the reply does not belong to a load sample. */
  answered(ticket: Ticket, outcome: AskOutcome): Effects | undefined;
}

export interface SamplingConfig {
  readonly id: NodeId;
  readonly incarnation: string;
  readonly intervalMs: number;
}

/** `onInterval` receives the counts of each completed interval. */
export function createSampling(
  config: SamplingConfig,
  tickets: Tickets,
  gauges: Gauges = silentGauges,
  power?: CapacityMeter,
  onInterval: (cells: readonly CountedCell[], spanMs: number, interval: number) => void = () => undefined,
): Sampling {
  const counter = createCounter();
  const backups = createCounter();
  const tenants = new LargestTenants();
  const tallies = createTallies();
  const unserved = createUnservedLoad();
  const inFlight = new Map<Ticket, unknown>();
  const waiting: unknown[] = [];
  let interval = 0;
  let sinceMs = 0;
  let before: GaugeReading | undefined;
  let refusedOps = 0;
  let followerWork = 0;
  let lost = 0;
  let cpuUse = 0;
  let isStoring = true;
  const backoff = { intervals: 1, left: 1 };

  function send(body: unknown): Effect {
    const ticket = tickets.next();
    inFlight.set(ticket, body);
    return { kind: "ask", subject: subjects.load(config.id), body, timeoutMs: askTimeoutMs, ticket };
  }
  function keep(body: unknown): void {
    waiting.push(body);
    if (waiting.length <= limits.samplesWaiting) return;
    waiting.shift();
    lost++;
  }
  function resend(): Effects {
    if (waiting.length === 0 || --backoff.left > 0) return none;
    backoff.intervals = Math.min(maxBackoffIntervals, 2 * backoff.intervals);
    backoff.left = backoff.intervals;
    return waiting.splice(0, isStoring ? resentPerInterval : 1).map(send);
  }
  function begin({ nowMs, wallMs }: Context): void {
    interval = Math.floor(wallMs / config.intervalMs);
    sinceMs = nowMs;
  }
  function arm({ wallMs }: Context): Effect {
    const leftMs = config.intervalMs - (wallMs % config.intervalMs);
    return { kind: "wake", name: sampleTimer, afterMs: Math.max(1, Math.ceil(leftMs)) };
  }
  function close(context: Context, isCopying: boolean): Effects {
    const reading = gauges.read();
    const load = between(before ?? reading, reading, refusedOps, lost);
    before = reading;
    refusedOps = 0;
    lost = 0;
    const spanMs = context.nowMs - sinceMs;
    cpuUse = spanMs > 0 ? load.threadCpuMs / spanMs : 0;
    unserved.settle(context.nowMs);
    const cells = counter.take();
    tenants.age();
    const sumOf = (amount: (cell: CountedCell) => number): number => cells.reduce((sum, cell) => sum + amount(cell), 0);
    power?.note({
      spanMs,
      cpuMs: load.threadCpuMs,
      counts: countsOf(cells),
      unserved: sumOf(({ ops }) => ops.find(({ kind }) => kind === unservedKind)?.count ?? 0),
      servedWork: sumOf(({ work, unservedWork }) => work - unservedWork),
      followerWork,
      backupWork: backups.take().reduce((sum, { work, unservedWork }) => sum + work - unservedWork, 0),
      writeWork: followerWork + sumOf(writeWorkOf),
      unservedWork: sumOf(({ unservedWork }) => unservedWork),
      readMs: readMsOf(cells),
      isCopying,
    });
    followerWork = 0;
    onInterval(cells, spanMs, interval);
    const pages = pagesOf(cells);
    const tallied = tallies.take();
    const { id, incarnation, intervalMs } = config;
    return pages.map((cells, part) => {
      const sample: Sample = {
        node: id,
        incarnation,
        interval,
        intervalMs,
        spanMs,
        part,
        parts: pages.length,
        load,
        cells,
        tallies: part === 0 ? tallied : [],
      };
      return send(encodeSample(sample));
    });
  }

  return {
    counter,
    backups,
    tenants,
    tallies,
    unserved,
    refused(count) {
      refusedOps += count;
    },
    followed(work) {
      followerWork += work;
    },
    start(context) {
      before = gauges.read();
      begin(context);
      return [arm(context)];
    },
    cpuUse: () => cpuUse,
    tick(context, hasCopiedSince) {
      const now = Math.floor(context.wallMs / config.intervalMs);
      if (now === interval) return [arm(context)];
      const again = resend();
      const closed = close(context, hasCopiedSince?.(interval * config.intervalMs) === true);
      begin(context);
      return [...again, ...closed, arm(context)];
    },
    answered(ticket, outcome) {
      const body = inFlight.get(ticket);
      if (body === undefined) return undefined;
      inFlight.delete(ticket);
      isStoring = isStored(outcome);
      if (isStoring) Object.assign(backoff, { intervals: 1, left: 1 });
      else keep(body);
      return none;
    },
  };
}

/** A stream that rejects a message replies with an `error` instead of a sequence number. */
function isStored(outcome: AskOutcome): boolean {
  if (outcome.kind !== "answer" || typeof outcome.body !== "object" || outcome.body === null) return false;
  return !("error" in outcome.body) && "seq" in outcome.body && Number(outcome.body.seq) > 0;
}

/** Operations by kind. */
function countsOf(cells: readonly LoadCell[]): Float64Array {
  const counts = new Float64Array(loadKinds.length);
  for (const { ops } of cells)
    for (const { kind, count } of ops) if (kind < counts.length) counts[kind] = (counts[kind] ?? 0) + count;
  return counts;
}

function writeWorkOf({ ops }: LoadCell): number {
  return ops.reduce((sum, { kind, count, bytes }) => sum + (isWrite(kind) ? applyWork(count, bytes, 0) : 0), 0);
}

const minReads = 20;

/** Mean latency of a get, or undefined if there were too few. */
function readMsOf(cells: readonly LoadCell[]): number | undefined {
  let [count, serviceMs] = [0, 0];
  for (const { ops } of cells)
    for (const op of ops)
      if (loadKinds[op.kind] === "get") {
        count += op.count;
        serviceMs += op.serviceMs;
      }
  return count < minReads ? undefined : serviceMs / count;
}

/** Returns at least one page, because an empty sample reports zero load. */
function pagesOf(cells: readonly LoadCell[]): (readonly LoadCell[])[] {
  const pages: (readonly LoadCell[])[] = [];
  for (let at = 0; at === 0 || at < cells.length; at += limits.sampleCells)
    pages.push(cells.slice(at, at + limits.sampleCells));
  return pages.slice(0, limits.sampleParts);
}

function between(before: GaugeReading, now: GaugeReading, refused: number, lostSamples: number): NodeLoad {
  const grown = (name: "threadCpuMs" | "processCpuMs" | "readBytes" | "writtenBytes"): number =>
    Math.max(0, now[name] - before[name]);
  return {
    threadCpuMs: grown("threadCpuMs"),
    processCpuMs: grown("processCpuMs"),
    residentBytes: now.residentBytes,
    heapBytes: now.heapBytes,
    readBytes: grown("readBytes"),
    writtenBytes: grown("writtenBytes"),
    loopDelayMs: now.loopDelayMs,
    loopDelayMaxMs: now.loopDelayMaxMs,
    refused,
    lostSamples,
  };
}

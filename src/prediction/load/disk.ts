// Measures a node's use of its disk, and infers the disk's limits.
// - The limit of a control group or cloud volume cannot be looked up, and does not show in latency until it is reached.
//   It is the rate that the disk sustains while operations queue.
// - Utilization counts only what requests cause, so background work never calls for more nodes.

import * as z from "zod";
import type { StoreIo } from "../../data/fragment/store.js";

const amount = z.number().min(0).max(Number.MAX_SAFE_INTEGER);

/** A node's use of its disk in the last sample interval, as sent in heartbeats. */
export const diskLoadSchema = z.object({
  readsPerSecond: amount,
  backgroundReadsPerSecond: amount,
  readBytesPerSecond: amount,
  writtenBytesPerSecond: amount,
  cacheHitRate: amount,
  readMs: amount,
  ioWait: amount,
  writeStall: amount.optional(),
  readLimit: amount.optional(),
  utilization: amount,
  /** Set while the disk is at its limit: what keeps it there. */
  exhaustedBy: z.enum(["reads", "writes", "background"]).optional().catch(undefined),
});
/** For the meaning of the figures, see `DiskHealth`. */
export type DiskLoad = Readonly<z.output<typeof diskLoadSchema>>;

/** Counters since the start of the process. The bytes are those of the whole process. */
export interface DiskCounters extends StoreIo {
  readonly readBytes: number;
  readonly writtenBytes: number;
}

export interface DiskWindow {
  readonly spanMs: number;
  readonly counters: DiskCounters;
  /** The work of applying writes, as a primary or follower. */
  readonly writeWork: number;
  /** Offered queries divided by served ones. */
  readonly demandRatio: number;
  /** Commits have fallen behind. */
  readonly isBehind: boolean;
  /** The mean length of a turn of the event loop, for which a completed read may go unnoticed. */
  readonly turnMs: number;
  readonly isCpuExhausted: boolean;
}

export const diskTuning = {
  /** Reads are queueing if some are outstanding this much of the time, this many on average, and each waits this long. */
  minIoWait: 0.8,
  minOutstanding: 4,
  minReadMs: 5,
  /** Replaces `minReadMs` while the reading thread may be waiting for a core. */
  minContendedReadMs: 10,
  /** Turns of the event loop between the submission of a read and its result. */
  turnsPerRead: 3,
  /** Writes are at their limit if they wait for compactions this much of the time, even before a backlog forms. */
  minWriteStall: 0.5,
  /** Device traffic beyond this much for each read of a request, or unit of write work, is due to background work. */
  maxBytesPerRead: 32 * 1024,
  maxBytesPerWriteWork: 64 * 1024,
  /** Requests exhaust the disk only if they cause at least this share of its traffic. */
  minRequestShare: 0.5,
  /** A shorter exhaustion says nothing about the limit. */
  minExhaustedMs: 3000,
  /** A limit that is exceeded by this factor without queueing no longer holds. */
  outdatedFactor: 1.25,
  /** Until it is measured, the read limit is that of a basic cloud volume, or a multiple of the highest rate so far. */
  assumedReadsPerSecond: 3000,
  assumedHeadroom: 2,
  /** Background reads fill the disk up to this share of its limit, but always get the smaller share. */
  maxFilledShare: 0.85,
  minBackgroundShare: 1 / 8,
  /** A disk that completes nothing for this long is reported as stalled. */
  stalledMs: 5000,
} as const;

/** Undefined unless the disk is stalled. */
export function stallOf(io: StoreIo | undefined): number | undefined {
  return io !== undefined && io.stalledMs >= diskTuning.stalledMs ? io.stalledMs : undefined;
}

/** The reads per second that requests leave to background work. Infinite while the disk's limit is unknown. */
export function spareReadsOf(load: Pick<DiskLoad, "readLimit" | "readsPerSecond"> | undefined): number {
  if (load?.readLimit === undefined) return Number.POSITIVE_INFINITY;
  const { maxFilledShare, minBackgroundShare } = diskTuning;
  return Math.max(minBackgroundShare * load.readLimit, maxFilledShare * load.readLimit - load.readsPerSecond);
}

/** The rate that the disk has sustained while it was exhausted. */
class Limit {
  rate: number | undefined;
  private exhaustedMs = 0;

  observe(rate: number, isExhausted: boolean, spanMs: number): void {
    this.exhaustedMs = isExhausted && rate > 0 ? this.exhaustedMs + spanMs : 0;
    if (this.exhaustedMs >= diskTuning.minExhaustedMs) this.rate = Math.max(rate, (rate + (this.rate ?? 0)) / 2);
    else if (this.rate !== undefined && rate > this.rate * diskTuning.outdatedFactor) this.rate = undefined;
  }
}

export class DiskMeter {
  private readonly reads = new Limit();
  /** In work, because the bytes that a write costs fall as commits grow. */
  private readonly writes = new Limit();
  private assumedReadLimit: number = diskTuning.assumedReadsPerSecond;

  constructor(
    private before: DiskCounters,
    private readonly statedReadLimit?: number,
  ) {}

  /** Whether a limit has been measured. */
  get isMeasured(): boolean {
    return (this.reads.rate ?? this.writes.rate) !== undefined;
  }

  /** Measured, stated or assumed. */
  get readLimit(): number {
    return this.reads.rate ?? this.statedReadLimit ?? this.assumedReadLimit;
  }

  observe(window: DiskWindow): DiskLoad {
    const { spanMs, counters } = window;
    const { before } = this;
    this.before = counters;
    const rateOf = (name: keyof DiskCounters): number =>
      (Math.max(0, (counters[name] ?? 0) - (before[name] ?? 0)) * 1000) / spanMs;
    const [reads, writeWork] = [rateOf("diskReads"), (window.writeWork * 1000) / spanMs];
    const writeStall = Math.min(1, rateOf("writeStallMs") / 1000);
    const isBehind = window.isBehind || writeStall >= diskTuning.minWriteStall;
    const traffic: Traffic = {
      ...(writeStall > 0 && { writeStall }),
      readsPerSecond: reads,
      backgroundReadsPerSecond: rateOf("backgroundReads"),
      readBytesPerSecond: rateOf("readBytes"),
      writtenBytesPerSecond: rateOf("writtenBytes"),
      cacheHitRate: reads === 0 ? 1 : 1 - reads / (reads + rateOf("cachedReads")),
      readMs: reads === 0 ? 0 : rateOf("readWaitMs") / reads,
      ioWait: Math.min(1, rateOf("readBusyMs") / 1000),
    };
    const queue = areReadsQueueing(traffic, window) ? "reads" : isBehind ? "writes" : undefined;
    // Either the number of operations or their bytes may be what is limited.
    const shareOfReads = queue === "reads" ? reads / (reads + traffic.backgroundReadsPerSecond) : 1;
    const share = Math.min(shareOfReads, shareOfBytes(traffic, writeWork));
    const mainUse = queue !== undefined && share < diskTuning.minRequestShare ? "background" : queue;
    if (stallOf(counters) === undefined && stallOf(before) === undefined) {
      this.reads.observe(mainUse === "reads" ? reads / share : reads, mainUse === "reads", spanMs);
      this.writes.observe(writeWork, mainUse === "writes", spanMs);
    }
    this.assumedReadLimit = Math.max(this.assumedReadLimit, diskTuning.assumedHeadroom * reads);
    const readLimit = this.reads.rate ?? this.statedReadLimit;
    const utilization = Math.max(reads / this.readLimit, writeWork / (this.writes.rate ?? Number.POSITIVE_INFINITY));
    // Background work is not to blame if the requests that it displaces would exceed the limit on their own.
    const isOverloaded = queue === "reads" && reads * window.demandRatio > (readLimit ?? Number.POSITIVE_INFINITY);
    const exhaustedBy = isOverloaded ? "reads" : mainUse;
    return { ...traffic, readLimit, utilization: Math.min(1, utilization), exhaustedBy };
  }
}

type Traffic = Omit<DiskLoad, "utilization">;

function areReadsQueueing({ ioWait, readMs, readsPerSecond }: Traffic, window: DiskWindow): boolean {
  const deviceMs = readMs - diskTuning.turnsPerRead * window.turnMs;
  const outstanding = (readsPerSecond * deviceMs) / 1000;
  const minMs = window.isCpuExhausted ? diskTuning.minContendedReadMs : diskTuning.minReadMs;
  return ioWait >= diskTuning.minIoWait && outstanding >= diskTuning.minOutstanding && deviceMs >= minMs;
}

/** The requests' share of the bytes that the disk transfers. */
function shareOfBytes(traffic: Traffic, writeWork: number): number {
  const { readsPerSecond, readBytesPerSecond: read, writtenBytesPerSecond: written } = traffic;
  const maxRead = traffic.backgroundReadsPerSecond === 0 ? read : readsPerSecond * diskTuning.maxBytesPerRead;
  const ofRequests = Math.min(read, maxRead) + Math.min(written, writeWork * diskTuning.maxBytesPerWriteWork);
  return read + written === 0 ? 1 : ofRequests / (read + written);
}

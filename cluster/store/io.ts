// Accounts for a store's disk I/O: the budget that all background work shares, and the counters for capacity and health.

import { setTimeout as sleep } from "node:timers/promises";
import type { BackgroundBudget, StoreIo } from "../../src/data/fragment/store.js";
import { tuning } from "./tuning.js";

const [rateAt, freeFromAt, contendedUntilAt, waitAt, readsAt, spacingAt, shareAt] = [0, 1, 2, 3, 4, 5, 6] as const;
const cellCount = 7;

/** Unlike `performance.now`, it has the same origin in all threads. */
const sharedNowMs = (): number => Number(process.hrtime.bigint()) / 1e6;

/** Paces the background work of a node and its worker threads. A race between two threads leaves one read uncharged. */
export class IoBudget implements BackgroundBudget {
  /** `cells` are those of another thread's budget. */
  constructor(readonly cells: Float64Array) {}

  static of(bytesPerSecond: number = tuning.background.bytesPerSecond): IoBudget {
    const cells = new Float64Array(new SharedArrayBuffer(cellCount * Float64Array.BYTES_PER_ELEMENT));
    cells[rateAt] = bytesPerSecond;
    cells[shareAt] = 1;
    return new IoBudget(cells);
  }

  get reads(): number {
    return this.cell(readsAt);
  }

  get bytesPerSecond(): number {
    return this.cell(rateAt) * this.cell(shareAt);
  }

  setShare(share: number): void {
    this.cells[shareAt] = share;
  }

  /** Lowers the rate for a while, because a request has waited for the disk, or compactions have fallen behind. */
  contend(nowMs = sharedNowMs()): void {
    this.cells[contendedUntilAt] = nowMs + tuning.background.contendedMs;
  }

  /** Limits that lower rate further, so that no queue forms at a disk whose limit is known. */
  setSpareReads(perSecond: number): void {
    this.cells[spacingAt] = 1000 / perSecond;
  }

  /** Call for reads of any kind. Fast ones count more: a queue at the disk delays all reads, a busy CPU only some. */
  observe(waitedMs: number): void {
    const { contendedMs, waitSmoothing } = tuning.background;
    const change = Math.min(waitedMs, contendedMs) - this.cell(waitAt);
    this.cells[waitAt] = this.cell(waitAt) + change * (change > 0 ? waitSmoothing.up : waitSmoothing.down);
  }

  /** Charges one read or write, and returns how many milliseconds it must wait. */
  reserve(bytes: number, nowMs = sharedNowMs()): number {
    const { minReadBytes, readsPerWait } = tuning.background;
    this.cells[readsAt] = this.reads + 1;
    const minContendedMs = Math.max(this.cell(waitAt) / readsPerWait, this.cell(spacingAt));
    return this.charge(Math.max(bytes, minReadBytes), minContendedMs, nowMs);
  }

  /** A copy that its floor keeps from waiting leaves no growing debt to the other work. */
  reserveForCopy(bytes: number, nowMs = sharedNowMs()): number {
    const { maxCopyWaitMs } = tuning.background;
    return this.cell(freeFromAt) > nowMs + maxCopyWaitMs ? maxCopyWaitMs : this.charge(bytes, 0, nowMs);
  }

  private charge(bytes: number, minContendedMs: number, nowMs: number): number {
    const alone = this.cell(rateAt);
    const isContended = nowMs < this.cell(contendedUntilAt);
    const share = Math.min(this.cell(shareAt), isContended ? tuning.background.contendedShare : 1);
    const startMs = Math.max(nowMs, this.cell(freeFromAt));
    this.cells[freeFromAt] = startMs + Math.max((1000 * bytes) / (alone * share), isContended ? minContendedMs : 0);
    return startMs - nowMs;
  }

  private cell(at: number): number {
    return this.cells[at] as number;
  }
}

/** Times operations of one kind, which may overlap. */
class Operations {
  completed = 0;
  waitMs = 0;
  private outstanding = 0;
  private earlierBusyMs = 0;
  private progressAtMs = 0;

  async time<T>(operation: Promise<T>): Promise<T> {
    const startMs = performance.now();
    if (this.outstanding++ === 0) this.progressAtMs = startMs;
    try {
      return await operation;
    } finally {
      const nowMs = performance.now();
      this.earlierBusyMs += nowMs - this.progressAtMs;
      this.progressAtMs = nowMs;
      this.waitMs += nowMs - startMs;
      this.outstanding--;
      this.completed++;
    }
  }

  get stalledMs(): number {
    return this.outstanding === 0 ? 0 : performance.now() - this.progressAtMs;
  }

  get busyMs(): number {
    return this.earlierBusyMs + this.stalledMs;
  }
}

export interface LoadOptions {
  /** The reads are paced by the I/O budget. */
  readonly background?: boolean;
  /** Background reads yield to these. They do not yield to a flush, whose writes may be their own. */
  readonly isRequested?: boolean;
}

export class IoAccount {
  cachedReads = 0;
  writeStallMs = 0;
  private readonly foregroundReads = new Operations();
  private readonly backgroundReads = new Operations();
  private readonly transactions = new Operations();
  private allowedMs = 0;

  constructor(readonly budget: IoBudget) {}

  /** Runs a read that returns its size, which is known only afterwards and so delays the next one. Never rejects. */
  async load({ background, isRequested }: LoadOptions, read: () => Promise<number>): Promise<void> {
    const { budget } = this;
    const delayMs = background ? budget.reserve(0) : 0;
    if (delayMs >= 1) await sleep(delayMs);
    const startMs = performance.now();
    const bytes = await (background ? this.backgroundReads : this.foregroundReads).time(read()).catch(() => 0);
    const waitedMs = performance.now() - startMs;
    budget.observe(waitedMs);
    if (background && bytes > tuning.background.minReadBytes) budget.reserve(bytes);
    if (isRequested && waitedMs >= tuning.load.minDiskWaitMs) budget.contend();
  }

  transaction<T>(changes: number, writing: Promise<T>): Promise<T> {
    this.allowedMs = changes * tuning.msPerChange;
    return this.transactions.time(writing);
  }

  counters(): StoreIo {
    const { cachedReads, foregroundReads, backgroundReads, transactions } = this;
    return {
      cachedReads,
      diskReads: foregroundReads.completed,
      readWaitMs: foregroundReads.waitMs,
      readBusyMs: foregroundReads.busyMs,
      backgroundReads: this.budget.reads,
      writeStallMs: this.writeStallMs,
      stalledMs: Math.max(
        foregroundReads.stalledMs,
        backgroundReads.stalledMs,
        transactions.stalledMs - this.allowedMs,
      ),
    };
  }
}

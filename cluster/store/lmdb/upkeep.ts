// Runs the background work between a store's flushes: removing the keys of deleted ranges, and computing range digests.

import { setTimeout as sleep } from "node:timers/promises";
import { isOutOfSpace } from "../free-space.js";
import { tuning } from "./tuning.js";
import type { Writer } from "./writer.js";

/** A scan pauses in proportion to its work, because the I/O budget does not limit reads of cached rows. */
const scanPause = { factor: 3, maxMs: 1000 };

export interface UpkeepHost {
  readonly writer: Writer;
  exclusively<T>(task: () => Promise<T>): Promise<T>;
  isStopped(): boolean;
  breakDown(error: unknown): void;
}

export class Upkeep {
  private readonly running = new Map<"sweep" | "scan", Promise<unknown>>();

  constructor(private readonly host: UpkeepHost) {}

  /** Starts the work that is due, unless it is running. */
  start(): void {
    const { writer } = this.host;
    this.run("sweep", () => writer.needsSweep);
    this.run("scan", () => writer.needsScan);
  }

  async ended(): Promise<void> {
    await Promise.all(this.running.values());
  }

  private run(task: "sweep" | "scan", isDue: () => boolean): void {
    if (this.running.has(task) || !isDue()) return;
    const ended = this.repeat(() => this[task](), isDue).finally(() => this.running.delete(task));
    this.running.set(task, ended);
  }

  private async repeat(step: () => Promise<void>, isDue: () => boolean): Promise<void> {
    const { writer, isStopped, breakDown } = this.host;
    while (isDue() && !isStopped()) {
      try {
        await step();
      } catch (error) {
        if (isOutOfSpace(error, writer.disk.context.dir)) await sleep(tuning.sweepRetryMs);
        else breakDown(error);
      }
    }
  }

  private async sweep(): Promise<void> {
    const { writer, exclusively, isStopped } = this.host;
    await writer.prepareSweep();
    await exclusively(async () => isStopped() || (await writer.sweep()));
    await sleep(tuning.sweepPauseMs);
  }

  private async scan(): Promise<void> {
    const { writer, exclusively, isStopped } = this.host;
    await writer.digests.prepareScan(writer);
    const busyMs = await exclusively(async () => {
      const startMs = performance.now();
      if (!isStopped()) await writer.scan();
      while (writer.digests.buckets.isBehind && writer.needsScan && !isStopped()) await writer.scan();
      return performance.now() - startMs;
    });
    await sleep(Math.min(scanPause.maxMs, busyMs * scanPause.factor));
  }
}

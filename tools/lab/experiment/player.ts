// Sends the requests of the scaling experiment on schedule, whatever the latency, and checks afterwards that no write was lost.
// Requests are evenly spaced and visit the fragments in turn, because a second stands for a hundred, whose noise would
// average out.

import { FaultError, type Table } from "../../../cluster/client/index.js";
import { limits } from "../../../src/base/config/limits.js";
import { openLoop } from "../live/loops.js";
import { newDocument, prefixOf } from "./cluster.js";
import { fragments } from "./day.js";
import type { Second } from "./score.js";

/** These have no factor in common with the number of fragments. */
const [fragmentStride, requestsPerWrite] = [17, 51];

export class Player {
  /** Of the run so far. The last ones may still have pending requests. */
  seconds: readonly Second[] = [];
  private readonly acknowledged = new Set<string>();
  private readonly writePrefix = `w${crypto.randomUUID().slice(0, 8)}`;

  constructor(
    private readonly table: Table,
    private readonly rows: number,
  ) {}

  /** `rateAt` takes the milliseconds since the start. A latency counts from the time at which its request was due. */
  async play(rateAt: (ms: number) => number, seconds: number): Promise<Second[]> {
    const counts = Array.from({ length: seconds }, () => ({ offered: 0, slow: 0, failed: 0 }));
    this.seconds = counts;
    const pending = new Set<Promise<void>>();
    const startMs = performance.now();
    let sent = 0;
    const send = (dueMs: number): void => {
      const second = counts[Math.floor((dueMs - startMs) / 1000)] ?? { offered: 0, slow: 0, failed: 0 };
      second.offered++;
      const done = this.request(sent++).then((isServed) => {
        if (!isServed) second.failed++;
        else if (performance.now() - dueMs > limits.defaultLatencyObjectiveMs) second.slow++;
        pending.delete(done);
      });
      pending.add(done);
    };
    await openLoop(startMs, timesOf(rateAt, 1000 * seconds), () => true, send);
    await Promise.all(pending);
    return counts;
  }

  async countLost(): Promise<number> {
    if (this.acknowledged.size === 0) throw new Error("no write was acknowledged during the run");
    const missing = new Set(this.acknowledged);
    for (let fragment = 0; fragment < fragments; fragment++) {
      const prefix = prefixOf(fragment) + this.writePrefix;
      for await (const { key } of this.table.scan({ prefix, deadlineMs: 60_000 })) missing.delete(String(key));
    }
    return missing.size;
  }

  private async request(at: number): Promise<boolean> {
    const prefix = prefixOf((at * fragmentStride) % fragments);
    try {
      if (at % requestsPerWrite !== 0)
        return (await this.table.get(prefix + Math.floor(Math.random() * this.rows))) !== undefined;
      const key = `${prefix}${this.writePrefix}-${at}`;
      await this.table.put(key, newDocument());
      this.acknowledged.add(key);
      return true;
    } catch (error) {
      if (error instanceof FaultError) return false;
      throw error;
    }
  }
}

function* timesOf(rateAt: (ms: number) => number, untilMs: number): Iterable<number> {
  for (let ms = 0; ms < untilMs; ms += 1000 / Math.max(1, rateAt(ms))) yield ms;
}

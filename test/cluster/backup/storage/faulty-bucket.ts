// Delays, repeats, reorders and fails the requests to a `MemoryBucket`, and freezes the processes that send them.
// A process is known by the bucket name that it uses. The one named `reader` is never disturbed.

import { setTimeout as sleep } from "node:timers/promises";
import type { Random } from "../../../../src/base/kernel/random.js";
import { type Call, type MemoryBucket, s3Error } from "./memory-bucket.js";

/** The chance of each kind of fault. Rare requests get more of them. */
const chances = { GET: 0.004, HEAD: 0.03, PUT: 0.008, DELETE: 0.04, LIST: 0.08 } as const;
const kinds = ["frozen", "late", "repeated", "lostReply", "slowReply", "throttled"] as const;
const maxLateMs = 60_000;

export class FaultyBucket {
  isCalm = false;
  readonly counts = new Map<string, number>();
  private readonly thawMs = new Map<string, number>();
  private readonly killed = new Set<string>();
  private readonly late: Promise<unknown>[] = [];

  constructor(
    bucket: MemoryBucket,
    private readonly random: Random,
  ) {
    bucket.deliver = (call, execute) => this.deliver(call, execute);
  }

  /** The process sends no further request, and receives no further reply. */
  kill(name: string): void {
    this.killed.add(name);
  }

  /** Resolves once every request that was sent has arrived. */
  async settle(): Promise<void> {
    await Promise.all(this.late);
  }

  private async deliver<T>({ bucket: name, method }: Call, execute: () => T): Promise<T> {
    if (name === "reader") return execute();
    const { random } = this;
    const kind = this.isCalm ? undefined : kinds[Math.floor(random.next() / chances[method])];
    if (kind !== undefined) this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
    if (kind === "frozen") this.thawMs.set(name, performance.now() + 15_000 + 30_000 * random.next());
    await this.whenRunning(name);
    await sleep(40 * random.next());
    if (kind === "throttled") throw s3Error(503, "SlowDown");
    if (kind === "late" || kind === "repeated")
      this.late.push(
        sleep(maxLateMs * random.next() ** 2)
          .then(execute)
          .catch(() => undefined),
      );
    try {
      if (kind !== "late") {
        const reply = execute();
        if (kind !== "lostReply") return reply;
      }
      await sleep(kind === "late" && random.next() < 0.3 ? 30_000 : 100);
      throw new Error("socket hang up");
    } finally {
      await sleep((kind === "slowReply" ? 25_000 : 40) * random.next());
      await this.whenRunning(name);
    }
  }

  private async whenRunning(name: string): Promise<void> {
    const frozenMs = (this.thawMs.get(name) ?? 0) - performance.now();
    if (frozenMs > 0) await sleep(frozenMs);
    if (this.killed.has(name)) await new Promise(() => undefined);
  }
}

// Reads parts of a file on a thread of its own (`page-reader-thread.ts`), which starts with the first read.
// Reads are handed over in batches: waking a thread of libuv's pool for each page costs more CPU than reading it.
// - Reads complete in order, so their buffers form a ring.
// - After an error, every read fails.

import { Worker } from "node:worker_threads";
import { Fifo } from "../../src/base/flow/fifo.js";
import { closeAddonGate, createAddonGate } from "../platform/addon-gate.js";
import type { ReaderSetup, ReadOrder } from "./page-reader-thread.js";
import { tuning } from "./tuning.js";

export class ReadError extends Error {}

interface Read {
  readonly position: number;
  readonly length: number;
  readonly ringOffset: number;
  done(bytes: Buffer): void;
  failed(error: ReadError): void;
}

const { maxInFlight, maxBytesInFlight, maxRunBytes } = tuning.load;
/** The last read may exceed the limit, and one that does not fit at the end of the ring leaves a gap. */
const ringBytes = maxBytesInFlight + 2 * maxRunBytes;

export class PageReader {
  /** Each caller has a bounded number of reads. */
  private readonly waiting = new Fifo<Read>();
  private readonly inFlight = new Fifo<Read>();
  private readonly addonGate = createAddonGate();
  private thread: Worker | undefined;
  private failure: ReadError | undefined;
  private bytesInFlight = 0;
  private ringEnd = 0;

  constructor(private readonly fd: number) {}

  /** Reads up to `maxRunBytes`. The bytes are valid only during `use`. */
  read(position: number, length: number, use: (bytes: Buffer) => void): Promise<void> {
    if (this.failure !== undefined) return Promise.reject(this.failure);
    if (this.waiting.length === 0) process.nextTick(() => this.send());
    const ringOffset = this.ringEnd + length > ringBytes ? 0 : this.ringEnd;
    this.ringEnd = ringOffset + length;
    return new Promise((resolve, failed) => {
      this.waiting.push({ position, length, ringOffset, failed, done: (bytes) => resolve(use(bytes)) });
    });
  }

  /** The descriptor may be closed afterwards. */
  async close(): Promise<void> {
    await closeAddonGate(this.addonGate);
    await this.thread?.terminate();
  }

  private send(): void {
    const orders: ReadOrder[] = [];
    while (this.waiting.length > 0 && this.inFlight.length < maxInFlight && this.bytesInFlight < maxBytesInFlight) {
      const read = this.waiting.shift() as Read;
      this.inFlight.push(read);
      this.bytesInFlight += read.length;
      orders.push([read.position, read.length, read.ringOffset]);
    }
    if (this.inFlight.length === 0) this.thread?.unref();
    if (orders.length === 0) return;
    this.thread ??= this.start();
    this.thread.ref();
    this.thread.postMessage(orders);
  }

  private start(): Worker {
    const ring = new SharedArrayBuffer(ringBytes);
    return new Worker(new URL("./page-reader-thread.js", import.meta.url), {
      name: "page-reader",
      workerData: { fd: this.fd, ring, addonGate: this.addonGate } satisfies ReaderSetup,
      execArgv: [],
    })
      .on("message", (completed: number) => {
        for (let at = 0; at < completed && this.failure === undefined; at++) {
          const { done, ringOffset, length } = this.inFlight.shift() as Read;
          this.bytesInFlight -= length;
          done(Buffer.from(ring, ringOffset, length));
        }
        this.send();
      })
      .on("error", ({ message }: Error) => this.fail(message))
      .on("exit", () => this.fail("the reading thread has ended"));
  }

  private fail(why: string): void {
    this.failure ??= new ReadError(why);
    for (const reads of [this.inFlight, this.waiting]) while (reads.length > 0) reads.shift()?.failed(this.failure);
  }
}

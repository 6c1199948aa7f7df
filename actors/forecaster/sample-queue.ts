// Queues unprocessed load stream messages. Each step reads a bounded number of cells (the counters of one fragment and
// client group), so that a flood of large samples cannot block the event loop.
// - Order is preserved.
// - When the queue is full, each arrival forces the oldest message to be processed, which applies backpressure.

import { limits } from "../../src/base/config/limits.js";
import { Fifo } from "../../src/base/flow/fifo.js";
import type { LogRecord } from "../../src/base/kernel/effect.js";

/** Estimates the number of entries in a load sample, at about 20 bytes each. */
function cellsIn({ bytes }: LogRecord): number {
  return 1 + bytes.length / 20;
}

const cellsPerTurn = 600;

export interface SampleQueue {
  /** Returns the record to process now: this one, none if it was queued, or the oldest if the queue is full. */
  offer(record: LogRecord, wallMs: number): LogRecord | undefined;
  /** Resets the work budget and yields the queued records that fit within it. */
  due(): Iterable<LogRecord>;
  isEmpty(): boolean;
  /** When the oldest queued record arrived. */
  oldestMs(): number | undefined;
}

export function createSampleQueue(): SampleQueue {
  const waiting = new Fifo<{ readonly record: LogRecord; readonly wallMs: number }>();
  let left = cellsPerTurn;

  return {
    offer(record, wallMs) {
      if (waiting.length === 0 && left > 0) {
        left -= cellsIn(record);
        return record;
      }
      waiting.push({ record, wallMs });
      return waiting.length > limits.samplesQueued ? waiting.shift()?.record : undefined;
    },
    *due() {
      left = cellsPerTurn;
      while (left > 0) {
        const record = waiting.shift()?.record;
        if (record === undefined) return;
        left -= cellsIn(record);
        yield record;
      }
    },
    isEmpty: () => waiting.length === 0,
    oldestMs: () => waiting.first?.wallMs,
  };
}

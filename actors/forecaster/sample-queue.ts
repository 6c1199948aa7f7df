// Queues unprocessed load stream messages. Each step reads a bounded number of cells (the counters of one fragment and
// client group), so that a flood of large samples cannot block the event loop.
// - Order is preserved.
// - When the queue is full, each arrival forces the oldest message to be processed, which applies backpressure.

import { limits } from "../../src/config/limits.js";
import type { LogRecord } from "../../src/kernel/effect.js";

/** Estimates the number of entries in a load sample, at about 20 bytes each. */
function cellsIn({ bytes }: LogRecord): number {
  return 1 + bytes.length / 20;
}

const cellsPerTurn = 600;

export interface SampleQueue {
  /** Returns the record to process now: this one, none if it was queued, or the oldest if the queue is full. */
  offer(record: LogRecord): LogRecord | undefined;
  /** Resets the work budget and yields the queued records that fit within it. */
  due(): Iterable<LogRecord>;
  isEmpty(): boolean;
}

export function createSampleQueue(): SampleQueue {
  let waiting: LogRecord[] = [];
  let head = 0;
  let left = cellsPerTurn;

  function take(): LogRecord | undefined {
    const record = waiting[head++];
    if (head > 1024) {
      waiting = waiting.slice(head);
      head = 0;
    }
    return record;
  }

  return {
    offer(record) {
      if (head >= waiting.length && left > 0) {
        left -= cellsIn(record);
        return record;
      }
      waiting.push(record);
      return waiting.length - head > limits.samplesQueued ? take() : undefined;
    },
    *due() {
      left = cellsPerTurn;
      while (left > 0 && head < waiting.length) {
        const record = take();
        if (record === undefined) continue;
        left -= cellsIn(record);
        yield record;
      }
      if (head >= waiting.length) {
        waiting = [];
        head = 0;
      }
    },
    isEmpty: () => head >= waiting.length,
  };
}

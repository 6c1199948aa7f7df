// Process and thread measurements that a node includes in its samples.

export interface GaugeReading {
  /** CPU time of the node's own thread since it began. */
  readonly threadCpuMs: number;
  /** CPU time of the whole process since it began; with threads, all hosts of the process together. */
  readonly processCpuMs: number;
  readonly residentBytes: number;
  readonly heapBytes: number;
  /** Read from and written to disk by the process since it began. */
  readonly readBytes: number;
  readonly writtenBytes: number;
  /** Event loop delay since the last reading: p99 here, max in `loopDelayMaxMs`. */
  readonly loopDelayMs: number;
  readonly loopDelayMaxMs: number;
}

/** Reads the current values from the operating system, synchronously. */
export interface Gauges {
  read(): GaugeReading;
}

export const silentGauges: Gauges = {
  read: () => ({
    threadCpuMs: 0,
    processCpuMs: 0,
    residentBytes: 0,
    heapBytes: 0,
    readBytes: 0,
    writtenBytes: 0,
    loopDelayMs: 0,
    loopDelayMaxMs: 0,
  }),
};

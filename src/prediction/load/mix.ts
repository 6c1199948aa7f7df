// Measures the parts of a fragment's load that involve all replicas: reads that any replica may serve, and writes.
// - The primary can do this alone: it sees an equal share of such reads, and all other operations.
// - Shares refer to the fragment's total load on all replicas. Old data decays within a few intervals.

/** Operations of one interval, at the primary. */
export interface Served {
  readonly ops: number;
  /** Reads among `ops` that another replica could have served. */
  readonly anyCopy: number;
  readonly writes: number;
}

/** Shares of a fragment's load, from 0 to 1. */
export interface Mix {
  readonly spread: number;
  readonly writes: number;
}

export interface MixMeter {
  /** Records a completed interval. `copies` is the number of replicas serving reads, including the primary. */
  note(served: Served, copies: number): void;
  /** Undefined if there were too few operations. */
  mix(): Mix | undefined;
}

const decay = 0.8;
/** Minimum operations for a meaningful estimate. */
const minOps = 50;

export function createMixMeter(): MixMeter {
  let [ops, spread, writes] = [0, 0, 0];
  return {
    note(served, copies) {
      const elsewhere = served.anyCopy * (copies - 1);
      ops = ops * decay + served.ops + elsewhere;
      spread = spread * decay + served.anyCopy + elsewhere;
      writes = writes * decay + served.writes;
    },
    mix: () => (ops < minOps ? undefined : { spread: spread / ops, writes: writes / ops }),
  };
}

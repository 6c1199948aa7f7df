// The inputs of an actor's step.

import type { Random } from "./random.js";

/** Clocks and randomness, which actors must not obtain elsewhere. */
export interface Context {
  /** Monotonic clock of this host, milliseconds. Leases and time-outs use only this. */
  readonly nowMs: number;
  /** Wall clock, milliseconds since 1970. Used for timestamps, never for safety. */
  readonly wallMs: number;
  /** This actor's own seeded random generator. */
  readonly random: Random;
}

/** The base type of messages. Each actor narrows it to its own validated union. */
export interface Message {
  readonly kind: string;
}

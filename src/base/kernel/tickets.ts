// Generates the ids that correlate results with effects. An actor shares one counter with its components.

import type { Ticket } from "./effect.js";

export interface Tickets {
  next(): Ticket;
}

export function countingTickets(): Tickets {
  let last = 0;
  return { next: () => ++last };
}

// Records the purpose of each outstanding request, by which `replies.ts` selects the handler of its reply.
// The runtime answers every request, if only with a timeout, so entries do not accumulate.

import type { Ticket } from "../../src/base/kernel/effect.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";

export type ReadPurpose = "confirmAppend" | "watch" | "scrub" | "logEnd" | "logStart" | "copyResume" | "catchUp";
export type AskPurpose =
  | "freshness"
  | "digest"
  | "position"
  | "source"
  | "chunk"
  | "attach"
  | "claims"
  | "pull"
  | "lag";
export type CommitPurpose = "indexing" | "copy";

class Outstanding<Purpose> {
  private readonly purposes = new Map<Ticket, Purpose>();

  constructor(private readonly tickets: Tickets) {}

  issue(purpose: Purpose): Ticket {
    const ticket = this.tickets.next();
    this.purposes.set(ticket, purpose);
    return ticket;
  }

  /** Ends the request. Returns undefined if the ticket was not issued here. */
  redeem(ticket: Ticket): Purpose | undefined {
    const purpose = this.purposes.get(ticket);
    this.purposes.delete(ticket);
    return purpose;
  }
}

/** `next` returns a plain unique number, for ids and for requests whose reply is ignored. */
export interface ShardTickets extends Tickets {
  readonly reads: Outstanding<ReadPurpose>;
  readonly asks: Outstanding<AskPurpose>;
  readonly commits: Outstanding<CommitPurpose>;
}

export function createShardTickets(tickets: Tickets): ShardTickets {
  return {
    next: () => tickets.next(),
    reads: new Outstanding(tickets),
    asks: new Outstanding(tickets),
    commits: new Outstanding(tickets),
  };
}

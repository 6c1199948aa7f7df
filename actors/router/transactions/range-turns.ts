// Lets a router's transactions on the same range verify it one at a time. Of those that write into a range that they
// have all read, only one can commit, and running hundreds of them at once would delay that one beyond its reservation.

import { contains } from "../../../src/fragment/range.js";
import { byteText } from "../../../src/kernel/bytes.js";
import type { Context } from "../../../src/kernel/context.js";
import { type Effect, type Effects, none } from "../../../src/kernel/effect.js";
import { pack } from "../../../src/kernel/msgpack.js";
import { encodeRange } from "../../../src/query/reservation-phase.js";
import type { Resume } from "./pauses.js";
import type { Request } from "./request.js";
import { createRowQueues, type LockModes } from "./row-queues.js";

export class RangeTurns {
  private readonly queues = createRowQueues<Resume>();
  private readonly due: Resume[] = [];

  /** A request with priority does not queue, because those ahead of it may be waiting for its reservations. */
  enter(request: Request, start: Resume, context: Context): Effects {
    return request.age !== undefined || this.queues.enter(start, modesOf(request)) ? start(context) : none;
  }

  leave(start: Resume, context: Context): Effects {
    // A turn may end at once; recursing for each would overflow the stack.
    const isNested = this.due.length > 0;
    this.due.push(...this.queues.leave(start));
    if (isNested) return none;
    const effects: Effect[] = [];
    for (const next of this.due) effects.push(...next(context));
    this.due.length = 0;
    return effects;
  }
}

function modesOf({ ranges = [], steps }: Request): LockModes {
  return new Map(
    ranges.map(({ table: { def }, check: { range } }) => [
      `${def.name} ${byteText(pack(encodeRange(range)))}`,
      steps.some(
        ({ table, step }) => table.def.id === def.id && step.act !== "check" && contains(range, step.position),
      ),
    ]),
  );
}

// Maintains the views of a router inside the cluster by following all ledgers. A view is used only once it has caught
// up, so that a router that has just started does not report existing tables as unknown.

import type { Effect } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import { createTail, type Tail } from "../../src/control/ledger/tail.js";
import type { ViewSource } from "./locations.js";

interface Followed {
  readonly tail: Tail;
  caughtUp: boolean;
}

export function createCoreViews(partitions: number, tickets: Tickets): ViewSource {
  const followed: readonly Followed[] = Array.from({ length: partitions }, (_, partition) => ({
    tail: createTail({ partition, tickets }),
    caughtUp: false,
  }));
  return {
    start: () => followed.flatMap(({ tail }) => tail.start()),
    on(message) {
      const effects: Effect[] = [];
      let mine = false;
      let changed = false;
      for (const one of followed) {
        const step = one.tail.on(message);
        if (step === undefined) continue;
        mine = true;
        effects.push(...step.effects);
        changed ||= step.advanced;
        if (one.caughtUp || !one.tail.loaded) continue;
        const atTail =
          (message.kind === "followed" && message.pending === 0) ||
          (message.kind === "followNews" && message.news === "idle");
        if (!atTail || one.tail.view.partitions === 0) continue;
        one.caughtUp = true;
        changed = true;
      }
      return mine ? { effects, changed } : undefined;
    },
    // Ledger records are pushed, so there is nothing to fetch.
    hint: () => none,
    view(partition) {
      const one = followed[partition];
      return one?.caughtUp === true ? one.tail.view : undefined;
    },
    refreshes: () => ({ begun: 0, ended: Number.POSITIVE_INFINITY }),
    partitions: () => partitions,
  };
}

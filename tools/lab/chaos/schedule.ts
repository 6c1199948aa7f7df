// Draws the order and timing of faults from the seed. Targets are drawn as numbers, because the set of running
// processes is not known in advance.
// - Every kind occurs once before any is repeated.
// - About one injection in four overlaps two different faults, if both allow it.

import type { Random } from "../../../src/base/kernel/random.js";
import type { Draw, FaultKind } from "./fault.js";

export interface PlannedFault {
  readonly kind: FaultKind;
  readonly draw: Draw;
}

/** Overlapping faults, and the delay between the previous recovery and their injection. */
export interface ScheduledFault {
  readonly afterMs: number;
  readonly faults: readonly PlannedFault[];
}

export interface FaultPlan {
  next(): ScheduledFault;
  /** Requeues a fault that found no target. */
  putBack(kind: FaultKind): void;
}

const joinedShare = 0.25;

export function createFaultPlan(random: Random, kinds: readonly FaultKind[]): FaultPlan {
  let bag: FaultKind[] = [];

  function take(fits: (kind: FaultKind) => boolean): PlannedFault | undefined {
    const fitting = bag.filter(fits);
    const kind = fitting[random.below(Math.max(1, fitting.length))];
    if (kind === undefined) return undefined;
    bag = bag.filter((other) => other !== kind);
    const [min, max] = kind.lastsMs;
    const lastsMs = Math.round(min + random.next() * (max - min));
    return { kind, draw: { which: random.below(1_000_000), lastsMs, chance: random.next() } };
  }
  return {
    next() {
      const afterMs = 500 + random.below(2_000);
      if (bag.length === 0) bag = [...kinds];
      const first = take(() => true);
      if (first === undefined) throw new Error("a fault schedule needs at least one kind of fault");
      const isJoined = random.next() < joinedShare && first.kind.joins;
      if (isJoined && bag.length === 0) bag = kinds.filter((kind) => kind !== first.kind);
      const second = isJoined ? take(({ joins }) => joins) : undefined;
      return { afterMs, faults: second === undefined ? [first] : [first, second] };
    },
    putBack(kind) {
      if (!bag.includes(kind)) bag.push(kind);
    },
  };
}

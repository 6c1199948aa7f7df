// Lowers the scheduling priority of the calling thread. Only Linux has priorities per thread.

import { constants, getPriority, setPriority } from "node:os";

/** Leaves a thread about a quarter of a core that requests keep busy. */
export const behindRequests = 5;

/** Adds to the nice value, which needs no privilege, whereas an absolute value might be a decrease. */
export function lowerThreadPriority(steps: number): void {
  if (process.platform !== "linux") return;
  try {
    setPriority(Math.min(constants.priority.PRIORITY_LOW, getPriority() + steps));
  } catch {
    // A sandbox may forbid the call, and the work is correct at any priority.
  }
}

// Counts the work of filters, changes, aggregates, indexes and schemas, each of which can multiply two limits.
// Work is counted in steps of about 0.1 µs rather than in time, so it is the same on every machine.
// - The work on one row never yields. The algorithms keep it small.
// - A loop over rows or requests ends its turn of the event loop when `shouldYield`.
// - An atomic request cannot yield, so it fails when it `isExhausted` with rows or conditions left.

import { type Fault, fault } from "../../base/kernel/fault.js";
import type { Value } from "./query.js";

/** `chunk` limits the indexing of the rows in one message of a copy or move. */
export const maxSteps = { turn: 200_000, chunk: 400_000, request: 4_500_000 } as const;

export const costlyRequest: Fault = fault(
  "TOO_LARGE",
  "the rows, conditions, changes and index entries of this request take too much work together; write fewer rows in one request",
);

export class Budget {
  steps = 0;
  private stepsBeforeRequest = 0;

  charge(steps: number): void {
    this.steps += steps;
  }

  get shouldYield(): boolean {
    return this.steps >= maxSteps.turn;
  }

  beginRequest(): void {
    this.stepsBeforeRequest = this.steps;
  }

  get isExhausted(): boolean {
    return this.steps - this.stepsBeforeRequest > maxSteps.request;
  }
}

const knownSteps = new WeakMap<object, number>();

/** The steps of one pass over a value, as in a comparison. */
export function stepsOver(value: Value | undefined): number {
  if (typeof value === "string" || value instanceof Uint8Array) return 1 + (value.length >> 5);
  if (typeof value !== "object" || value === null || value instanceof Date) return 1;
  let steps = knownSteps.get(value);
  if (steps !== undefined) return steps;
  steps = 2;
  if (Array.isArray(value)) for (const element of value) steps += stepsOver(element);
  else for (const [name, field] of Object.entries(value)) steps += stepsOver(name) + stepsOver(field);
  knownSteps.set(value, steps);
  return steps;
}

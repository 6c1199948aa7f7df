// The operation mixes of the load generator.

import type { Random } from "../../../src/base/kernel/random.js";
import type { Distribution } from "./keys.js";

export type Operation = "get" | "probe" | "put" | "range" | "aggregate";

export interface Workload {
  readonly name: string;
  /** Shares of the operations; they sum to 1. */
  readonly mix: Readonly<Partial<Record<Operation, number>>>;
  readonly distribution: Distribution;
}

/** Number of rows between the bounds of a `range` or an `aggregate`. */
export const rangeRows = 50;
/** Number of unused keys that one `probe` looks up. */
export const probedKeys = 100;

export const probes: Workload = { name: "probe", mix: { probe: 1 }, distribution: "uniform" };
export const gets: Workload = { name: "get", mix: { get: 1 }, distribution: "uniform" };
export const puts: Workload = { name: "put", mix: { put: 1 }, distribution: "uniform" };
export const mixed: Workload = { name: "mixed", mix: { get: 0.8, put: 0.2 }, distribution: "uniform" };

/** The choices of `--mix`. */
export const mixes = {
  read: gets,
  write: puts,
  mixed,
  scan: { name: "scan", mix: { range: 0.2, aggregate: 0.4, get: 0.4 }, distribution: "uniform" },
} as const satisfies Record<string, Workload>;
export type Mix = keyof typeof mixes;

export function operationDraw({ mix }: Workload, random: Random): () => Operation {
  const choices = Object.entries(mix).flatMap(([name, share]) => new Array(Math.round(10_000 * share)).fill(name));
  return () => choices[random.below(choices.length)];
}

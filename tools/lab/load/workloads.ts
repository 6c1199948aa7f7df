// The operation mixes and key distributions of the load generator.

import type { Random } from "../../../src/base/kernel/random.js";

export type Operation = "get" | "probe" | "put" | "range" | "aggregate";

export interface Workload {
  readonly name: string;
  /** Shares of the operations; they sum to 1. */
  readonly mix: Readonly<Partial<Record<Operation, number>>>;
  readonly distribution: Distribution;
}

/** Number of rows between the bounds of a `range` or an `aggregate`. */
export const rangeRows = 50;
/** Number of rows that one `probe` looks up. */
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

export type Distribution = "uniform" | "zipfian";

export interface KeyDraw {
  /** Index of a row that exists, from 0. `rows` may grow from call to call. */
  next(rows: number): number;
}

const theta = 0.99;
/** A prime that shares no factor with any table size used here: spreads the popular ranks over the key space. */
const stride = 1_000_003;

/**
 * YCSB key distributions: uniform and scrambled zipfian.
 * Source: Cooper et al., "Benchmarking Cloud Serving Systems with YCSB" (SoCC 2010), §4; the zipfian draw is from Gray
 * et al., "Quickly Generating Billion-Record Synthetic Databases" (SIGMOD 1994), §3.2.
 */
export function keyDraw(distribution: Distribution, random: Random, rows: number): KeyDraw {
  if (distribution === "uniform") return { next: (now) => Math.floor(random.next() * now) };
  const rank = zipfianRank(random, rows);
  return { next: (now) => (rank() * stride) % now };
}

/** Ranks from 0, the most popular first. */
function zipfianRank(random: Random, rows: number): () => number {
  const zeta = zetaOf(rows);
  const alpha = 1 / (1 - theta);
  const eta = (1 - (2 / rows) ** (1 - theta)) / (1 - zetaOf(2) / zeta);
  return () => {
    const share = random.next();
    const scaled = share * zeta;
    if (scaled < 1) return 0;
    if (scaled < 1 + 0.5 ** theta) return 1;
    return Math.min(rows - 1, Math.floor(rows * (eta * share - eta + 1) ** alpha));
  };
}

function zetaOf(rows: number): number {
  let sum = 0;
  for (let rank = 1; rank <= rows; rank++) sum += 1 / rank ** theta;
  return sum;
}

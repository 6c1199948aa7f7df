// Counts operation outcomes and latencies for monitoring, by table and kind of operation.
// - Counting does not allocate: a tally is looked up once per part of a batch, and an operation updates three numbers.
// - Size depends on the number of tables, not of fragments or client groups. Idle tables are evicted above the limit.

import { limits } from "../../base/config/limits.js";
import type { Retry } from "../../base/kernel/fault.js";
import { loadKinds } from "./kinds.js";

/** Outcomes. `refused`: permanent client error. `again`: retry elsewhere or later. `unknown`: may have been applied. */
export const endings = ["done", "refused", "again", "unknown"] as const;
export type Ending = (typeof endings)[number];

/** Upper bounds of the service time histogram in milliseconds. An overflow bucket follows. */
export const serviceBoundsMs = [0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500] as const;
const classes = serviceBoundsMs.length + 1;

/** Per kind: counts by outcome, total service milliseconds, and the histogram. The last two exclude `again`. */
export type Tally = Float64Array;
const perKind = endings.length + 1 + classes;

export interface TableTally {
  /** The table's control partition, and its number there. */
  readonly partition: number;
  readonly table: number;
  /** Index into `loadKinds`. */
  readonly kind: number;
  /** Operation counts by outcome, in the order of `endings`. */
  readonly ended: readonly number[];
  readonly serviceMs: number;
  /** Histogram in the order of `serviceBoundsMs`, plus the overflow bucket. */
  readonly byTime: readonly number[];
}

export interface Tallies {
  /** Returns a table's counters, which stay valid for as long as an operation may last. */
  of(partition: number, table: number): Tally;
  /** Returns and resets the counts. */
  take(): TableTally[];
}

const endingOfRetry = { no: "refused", yes: "again", ask: "unknown" } as const satisfies Record<Retry, Ending>;

export function endingOf(retry: Retry | undefined): Ending {
  return retry === undefined ? "done" : endingOfRetry[retry];
}

export function noteIn(tally: Tally, kind: number, ending: Ending, serviceMs: number): void {
  const at = kind * perKind;
  add(tally, at + endings.indexOf(ending), 1);
  if (ending === "again") return;
  add(tally, at + endings.length, serviceMs);
  add(tally, at + endings.length + 1 + classOf(serviceMs), 1);
}

function classOf(serviceMs: number): number {
  let at = 0;
  while (at < serviceBoundsMs.length && serviceMs > (serviceBoundsMs[at] ?? 0)) at++;
  return at;
}

function add(tally: Tally, at: number, amount: number): void {
  tally[at] = (tally[at] ?? 0) + amount;
}

export function createTallies(): Tallies {
  const rows = new Map<number, Map<number, Tally>>();
  return {
    of(partition, table) {
      let tables = rows.get(partition);
      if (tables === undefined) {
        tables = new Map();
        rows.set(partition, tables);
      }
      let tally = tables.get(table);
      if (tally === undefined) {
        tally = new Float64Array(loadKinds.length * perKind);
        tables.set(table, tally);
      }
      return tally;
    },
    take() {
      const taken: TableTally[] = [];
      for (const [partition, tables] of rows) {
        for (const [table, tally] of tables) {
          const lines = linesOf(partition, table, tally);
          if (lines.length === 0 && tables.size > limits.tables) tables.delete(table);
          taken.push(...lines);
          tally.fill(0);
        }
      }
      return taken.slice(0, limits.sampleTallies);
    },
  };
}

function linesOf(partition: number, table: number, tally: Tally): TableTally[] {
  return loadKinds.flatMap((_, kind) => {
    const own = tally.subarray(kind * perKind, (kind + 1) * perKind);
    const ended = [...own.subarray(0, endings.length)];
    if (ended.every((count) => count === 0)) return [];
    const byTime = [...own.subarray(endings.length + 1)];
    return [{ partition, table, kind, ended, serviceMs: own[endings.length] ?? 0, byTime }];
  });
}

/** Wire format: plain numbers, with service time in microseconds. */
export function tallyWire({ partition, table, kind, ended, serviceMs, byTime }: TableTally): readonly number[] {
  return [partition, table, kind, ...ended, Math.round(serviceMs * 1000), ...byTime];
}

/** Returns undefined if the input is malformed. */
export function readTally(wire: unknown): TableTally | undefined {
  if (!Array.isArray(wire) || wire.length !== 3 + perKind) return undefined;
  const numbers: number[] = [];
  for (const one of wire) {
    if (!Number.isSafeInteger(one) || one < 0) return undefined;
    numbers.push(one);
  }
  const [partition = 0, table = 0, kind = 0] = numbers;
  if (kind >= loadKinds.length) return undefined;
  const rest = numbers.slice(3);
  return {
    partition,
    table,
    kind,
    ended: rest.slice(0, endings.length),
    serviceMs: (rest[endings.length] ?? 0) / 1000,
    byTime: rest.slice(endings.length + 1),
  };
}

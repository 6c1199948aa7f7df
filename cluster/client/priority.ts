// Gives priority to one run of a transaction function that has lost before: rows and ranges are reserved before they
// are read, so that other writers wait. The reads are checked as always, so a failed reservation is not an error.

import { inspect } from "node:util";
import { subjects } from "../../src/base/names/subjects.js";
import type { TransactionId } from "../../src/data/query/phase.js";
import { maxReservedRanges } from "../../src/data/query/reservation-phase.js";
import { FaultError } from "../platform/fault-error.js";
import type { Call, Fields } from "./call.js";
import { keyText } from "./key-text.js";
import type { Key } from "./table-types.js";
import { conflictTuning } from "./tuning.js";

export type Wanted = {
  readonly table: string;
  /** The function is expected to write there. */
  readonly exclusive: boolean;
} & ({ readonly key: Key } | { readonly range: object });

export class Priority {
  /** Some reservation was granted, so the commit must name it. */
  isGranted = false;
  private readonly requested = new Map<string, Promise<void>>();
  private readonly sent: { readonly table: string; readonly body: Fields }[] = [];
  private isReleased = false;

  constructor(
    private readonly call: Call,
    private readonly leftMs: () => number,
    /** The same for all runs of the function, so that the oldest function goes first. */
    readonly reservation: TransactionId,
    private readonly holdMs: number,
  ) {}

  /** Never rejects. */
  async reserve(wanted: readonly Wanted[]): Promise<void> {
    if (this.isReleased) return;
    for (const group of groupsOf(wanted.filter((one) => !this.requested.has(nameOf(one)))))
      for (let first = 0; first < group.length; first += maxReservedRanges) {
        const part = group.slice(first, first + maxReservedRanges);
        const reply = this.send(part);
        for (const one of part) this.requested.set(nameOf(one), reply);
      }
    await Promise.all(wanted.map((one) => this.requested.get(nameOf(one))));
  }

  async release(): Promise<void> {
    this.isReleased = true;
    const release = { holdMs: 0, deadlineMs: conflictTuning.releaseDeadlineMs };
    await Promise.allSettled(this.sent.map(({ table, body }) => this.ask(table, { ...body, ...release })));
  }

  private async send(part: readonly Wanted[]): Promise<void> {
    const [{ table, exclusive }] = part as [Wanted];
    const keys = part.flatMap((one) => ("key" in one ? [one.key] : []));
    const ranges = part.flatMap((one) => ("range" in one ? [one.range] : []));
    const body = { keys, ranges, exclusive, reservation: this.reservation };
    this.sent.push({ table, body });
    try {
      await this.ask(table, { ...body, holdMs: this.holdMs, deadlineMs: Math.ceil(this.leftMs() / 2) });
      this.isGranted = true;
    } catch (error) {
      // Some of the fragments may have granted it. A reader may not reserve rows, and an older cluster cannot.
      this.isGranted ||= error instanceof FaultError && error.retry !== "no";
    }
  }

  private ask(table: string, body: Fields): Promise<Fields> {
    return this.call(subjects.query(table, "reserve"), body);
  }
}

/** The rows and ranges that can share a request. */
function groupsOf(wanted: readonly Wanted[]): Iterable<readonly Wanted[]> {
  const groups = new Map<string, Wanted[]>();
  for (const one of wanted) {
    const name = `${one.table} ${one.exclusive}`;
    const group = groups.get(name) ?? [];
    group.push(one);
    groups.set(name, group);
  }
  return groups.values();
}

export function nameOf(wanted: Wanted): string {
  return `${wanted.table} ${"key" in wanted ? keyText(wanted.key) : inspect(wanted.range, { depth: null })}`;
}

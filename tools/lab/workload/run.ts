// State that the callers, operators and checkers of one run share.

import { setTimeout as sleep } from "node:timers/promises";
import { type Client, FaultError, type Row } from "../../../cluster/client/index.js";
import type { Random } from "../../../src/base/kernel/random.js";
import type { Environment } from "./environment.js";
import { type Feature, Overlaps } from "./features.js";
import {
  type Doc,
  type Filter,
  type Interval,
  type Operation,
  overlaps,
  type Read,
  type SchemaRule,
  type UniqueRule,
} from "./model.js";
import { drawTables, drawTenants, keyText, type Tenant, type TestTable, tableNames } from "./scenario.js";
import type { CheckResult } from "./verdict.js";

export type Check =
  | "model"
  | "errors"
  | "feeds"
  | "backups"
  | "quotas"
  | "indexes"
  | "calendar"
  | "alterations"
  | "ordered"
  | "statistics"
  | "credentials";

export const never = Number.POSITIVE_INFINITY;
const retryTimeoutMs = 90_000;

export class Run {
  readonly tenants: readonly Tenant[];
  readonly tables: readonly TestTable[];
  readonly unique: UniqueRule[] = [];
  readonly schemas: SchemaRule[] = [];
  readonly defaultTtlMs = new Map<string, number>();
  readonly overlaps = new Overlaps();
  readonly outages = new Outages();
  /** Requests by outcome. */
  readonly outcomes = new Map<string, number>();
  /** Maps the `stamp` (unique id) of each write that was reported as not applied to its error. */
  readonly rejected = new Map<unknown, string>();
  /** Valid requests that start at or after this time must succeed. */
  healthySinceMs = never;
  isStopping = false;
  private readonly originMs = Date.now() - performance.now();
  private readonly checks = new Map<Check, { judged: number; readonly violations: string[] }>();

  constructor(
    readonly env: Environment,
    readonly features: readonly Feature[],
    readonly random: Random,
    /** An operator's client. */
    readonly db: Client,
  ) {
    this.tenants = drawTenants(random.fork("tenants"), features, env.batchBytes);
    const initial = features.map((feature) => (feature === "credentials" ? "tenants" : feature));
    this.tables = drawTables(random.fork("tables"), initial, this.tenants);
  }

  has(feature: Feature): boolean {
    return this.features.includes(feature);
  }

  /** Returns monotonic time, in milliseconds since 1970. */
  now(): number {
    return this.originMs + performance.now();
  }

  since(startMs: number): Interval {
    return { startMs, endMs: this.now() };
  }

  expect(check: Check, holds: boolean, violation: () => string, judged = 1): void {
    const result = this.checks.get(check) ?? { judged: 0, violations: [] };
    this.checks.set(check, result);
    result.judged += judged;
    if (holds) return;
    result.violations.push(shorten(violation()));
    this.env.log(() => `VIOLATION ${result.violations.at(-1)}`);
  }

  result(check: Check, needed: number): CheckResult {
    return {
      checker: `combined ${check}`,
      unit: "checks",
      needed,
      judged: 0,
      violations: [],
      ...this.checks.get(check),
    };
  }

  count(outcome: string): void {
    this.outcomes.set(outcome, (this.outcomes.get(outcome) ?? 0) + 1);
  }

  record(tenant: Tenant, operation: Operation): void {
    tenant.history.push(operation);
    this.env.log(() => shorten(describeOperation(operation)));
  }

  /** Records a read that is not a snapshot: each row was current at its own instant. */
  recordEach(tenant: Tenant, reads: readonly Read[], common: Omit<Operation, "reads" | "steps" | "outcome">): void {
    for (const read of reads) this.record(tenant, { ...common, reads: [read], steps: [], outcome: "ok" });
  }

  /** Keeps `tables` from being recreated while `work` runs. They can still be dropped. */
  async using<T>(tables: readonly TestTable[], work: () => Promise<T>): Promise<T> {
    for (const table of tables) table.users++;
    try {
      return await work();
    } finally {
      for (const table of tables) table.users--;
    }
  }

  /** Waits for a random time with the given mean. Returns false, early, once the run is stopping. */
  async pause(random: Random, meanMs: number): Promise<boolean> {
    for (let leftMs = random.next() * 2 * meanMs; leftMs > 0 && !this.isStopping; leftMs -= 500)
      await sleep(Math.min(leftMs, 500));
    return !this.isStopping;
  }

  /** Repeats `work` while it fails with a temporary error. */
  async retry<T>(work: () => Promise<T>): Promise<T> {
    for (const startMs = this.now(); ; await sleep(300)) {
      try {
        return await work();
      } catch (error) {
        if (asFault(error).retry === "no" || this.now() > startMs + retryTimeoutMs) throw error;
      }
    }
  }

  /**
   * Repeats an administrative request until it succeeds or fails with `doneCode`. After a retry it waits until no
   * earlier try can arrive any more, because that could undo the next request.
   */
  async administer(work: () => Promise<unknown>, doneCode = ""): Promise<void> {
    let tries = 0;
    await this.retry(() => {
      tries++;
      return work();
    }).catch((error: unknown) => {
      if (asFault(error).code !== doneCode) throw error;
    });
    if (tries > 1) await sleep(this.env.maxDelayMs);
  }

  scan(table: string, filter: Filter = {}): Promise<Row<Doc>[]> {
    return this.retry(() => collect(this.db.table(table).scan({ filter })));
  }
}

/** Rethrows anything that is not an error of the store. */
export function asFault(error: unknown): FaultError {
  if (error instanceof FaultError) return error;
  throw error;
}

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

export function readOf(table: string, key: string, row: Row<Doc> | null | undefined): Read {
  return { table, key, row: row ? { doc: row.doc, expiresAtMs: row.expiresAt?.getTime() } : null };
}

/** What a scan says about each key of a tenant, including the keys that it did not return. */
export function readsOfScan(tenant: Tenant, table: string, rows: readonly Row<Doc>[], filter: Filter = {}): Read[] {
  const found = new Map(rows.map((row) => [keyText(row.key), row]));
  return tenant.keys.map((key) => ({ ...readOf(table, key, found.get(key)), filter }));
}

export function describeOperation({ label, startMs, endMs, reads, steps, outcome }: Operation): string {
  const seconds = (ms: number): string => ((ms % 1e6) / 1000).toFixed(3);
  const parts = [...reads, ...steps].map(({ table, key, ...rest }) => `${table} ${key} ${JSON.stringify(rest)}`);
  const more = parts.length > 10 ? ` and ${parts.length - 10} more` : "";
  return `${seconds(startMs)}..${seconds(endMs)} ${label} → ${outcome}: ${parts.slice(0, 10).join("; ")}${more}`;
}

/** Removes padding and quotes. */
function shorten(text: string): string {
  return text.replace(/_{4,}/g, "_").replaceAll('"', "");
}

const outageCodes: readonly string[] = ["UNAVAILABLE", "DEADLINE_EXCEEDED", "UNKNOWN_OUTCOME"];

/** When the workload's own clients found each table unavailable. Only such an outage explains a gap in a backup. */
export class Outages {
  private readonly byTable = new Map<string, Interval[]>(tableNames.map((name) => [name, []]));

  /** Records a failed request, unless the table itself produced the error. */
  record(tables: readonly { readonly name: string }[], code: string, request: Interval): void {
    if (outageCodes.includes(code)) for (const { name } of tables) this.byTable.get(name)?.push(request);
  }

  /** For a table that the callers do not use, an outage of any of theirs counts. */
  explains(table: string, gap: Interval): boolean {
    return (this.byTable.get(table) ?? [...this.byTable.values()].flat()).some((outage) => overlaps(outage, gap));
  }
}

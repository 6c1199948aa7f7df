// Reference model of the semantics in docs/develop, as operations on one in-memory map.
// It imports nothing, so that a bug in the engine cannot also be a bug in the model.

export type Doc = Readonly<Record<string, unknown>>;
/** Fields that must equal the given values. */
export type Filter = Readonly<Record<string, string | number | boolean>>;
export type FieldChange = { readonly add: number; readonly min?: number } | { readonly set: unknown };

export interface Interval {
  readonly startMs: number;
  readonly endMs: number;
}

export interface Expiry extends Interval {
  /** The row was written while the table's default TTL was being set or removed, so it may never expire. */
  readonly isOptional?: boolean;
}

export interface Row {
  readonly doc: Doc;
  /** The expiry time. It is an interval because a TTL counts from an unknown instant during the write. */
  readonly expiry: Expiry | undefined;
}

/** Rows by `rowId`. Expired rows stay in the map. */
export type State = ReadonlyMap<string, Row>;

export interface Address {
  /** The table, as `name#generation`. */
  readonly table: string;
  /** The key, as `tenant/partition/name`. */
  readonly key: string;
}

export interface Step extends Address {
  readonly op: "put" | "insert" | "update" | "change" | "delete" | "check";
  /** The document, or the patch of an update. */
  readonly doc?: Doc;
  readonly change?: Readonly<Record<string, FieldChange>>;
  readonly upsert?: boolean;
  /** Every write sets a new `stamp` field, so the model compares stamps where the engine compares versions. */
  readonly ifVersion?: { readonly version: number; readonly stamp: unknown };
  readonly if?: Filter;
  /** A missing row, or one that does not match `if`, is left as it is instead of failing the step. */
  readonly skipsMismatch?: true;
  readonly ttlMs?: number;
  readonly expiresAtMs?: number | null;
}

export interface Read extends Address {
  /** Null if there was no row, or none that matches `filter`. */
  readonly row: { readonly doc: Doc; readonly expiresAtMs: number | undefined } | null;
  readonly filter?: Filter;
  /** The read shows this many of its operation's own steps. */
  readonly afterSteps?: number;
}

/** Reads and writes that took effect together at one instant of the interval. */
export interface Operation extends Interval {
  readonly label: string;
  readonly reads: readonly Read[];
  readonly steps: readonly Step[];
  /** `ok`, `unknown`, or the error code with which the steps were rejected. */
  readonly outcome: string;
  /** For reads of a restored backup: rows that expired by this time may be missing. */
  readonly restoredMs?: number;
}

/** The lifetime of a constraint: it is certainly enforced during `sure`, and may be enforced during `possible`. */
export interface Period {
  readonly sure: Interval;
  readonly possible: Interval;
}

export interface UniqueRule extends Period {
  readonly table: string;
  readonly field: string;
  readonly perPartition: boolean;
}

export interface SchemaRule extends Period {
  readonly table: string;
  readonly field: string;
  readonly maximum: number;
}

export interface QuotaRule extends Period {
  /** Table names, without the `#generation` suffix. */
  readonly tables: readonly string[];
  readonly maxRows: number;
}

/** A new default TTL, which takes effect during `call`; on different fragments at different instants. */
export interface TtlChange {
  readonly table: string;
  readonly ttlMs: number | undefined;
  readonly call: Interval;
}

export interface Rules {
  /** Max difference between the callers' clock and the cluster's. */
  readonly skewMs: number;
  readonly defaultTtlMs: ReadonlyMap<string, number>;
  /** Later changes to `defaultTtlMs`, in order. */
  readonly ttlChanges?: readonly TtlChange[];
  readonly unique: readonly UniqueRule[];
  readonly quotas: readonly QuotaRule[];
  readonly schemas?: readonly SchemaRule[];
}

export function rowId({ table, key }: Address): string {
  return `${table} ${key}`;
}

export function stampOf({ doc, change }: Step): unknown {
  return change?.stamp !== undefined && "set" in change.stamp ? change.stamp.set : doc?.stamp;
}

/** The states that can follow `operation`; none if its result is impossible in `state`. `unknown` counts as applied. */
export function successors(state: State, operation: Operation, rules: Rules): State[] {
  const found: State[] = [];
  // A row that expires around the time of the operation may be visible or not. Try both, the likelier case first.
  for (const open: boolean[][] = [[]]; open.length > 0;) {
    const answers = open.pop() ?? [];
    let asked = 0;
    const next = new Evaluation(state, operation, rules, () => {
      if (asked === answers.length) {
        open.push([...answers, true]);
        answers.push(false);
      }
      return answers[asked++] === true;
    }).run();
    if (next === state) return [state];
    if (next !== undefined) found.push(next);
  }
  return found;
}

class Evaluation {
  private readonly visible = new Map<string, Row | undefined>();
  private readonly written = new Map<string, Row | undefined>();
  /** Errors that the engine may report. */
  private readonly errors = new Set<string>();
  private mustFail = false;

  constructor(
    private readonly state: State,
    private readonly operation: Operation,
    private readonly rules: Rules,
    private readonly chooseUnlikely: () => boolean,
  ) {}

  run(): State | undefined {
    const { reads, steps, outcome } = this.operation;
    const explainsAfter = (count: number): boolean =>
      reads.every((read) => (read.afterSteps ?? 0) !== count || this.explains(read));
    if (!explainsAfter(0)) return undefined;
    if (steps.length === 0) return this.state;
    for (const [at, step] of steps.entries()) {
      this.apply(step);
      if (!explainsAfter(at + 1)) return undefined;
    }
    for (const rule of this.rules.unique) this.checkUnique(rule);
    for (const rule of this.rules.quotas) this.checkQuota(rule);
    if (outcome !== "ok" && outcome !== "unknown") return this.errors.has(outcome) ? this.state : undefined;
    if (this.mustFail) return undefined;
    const next = new Map(this.state);
    for (const [id, row] of this.written)
      if (row === undefined) next.delete(id);
      else next.set(id, row);
    return next;
  }

  private mayBeExpired({ expiry }: Row): boolean {
    const { endMs, restoredMs = endMs } = this.operation;
    return expiry !== undefined && expiry.startMs <= restoredMs + this.rules.skewMs;
  }

  private isLikelyExpired({ expiry }: Row): boolean {
    return expiry !== undefined && expiry.endMs <= this.operation.endMs;
  }

  private isSurelyExpired({ expiry }: Row): boolean {
    return expiry !== undefined && !expiry.isOptional && expiry.endMs < this.operation.startMs - this.rules.skewMs;
  }

  private current(id: string): Row | undefined {
    if (this.written.has(id)) return this.written.get(id);
    if (!this.visible.has(id)) {
      const row = this.state.get(id);
      const isGone =
        row === undefined ||
        this.isSurelyExpired(row) ||
        (this.mayBeExpired(row) && this.isLikelyExpired(row) !== this.chooseUnlikely());
      this.visible.set(id, isGone ? undefined : row);
    }
    return this.visible.get(id);
  }

  private explains(read: Read): boolean {
    const id = rowId(read);
    const latest = this.written.has(id) ? this.written.get(id) : this.state.get(id);
    if (!matches(latest?.doc ?? {}, read.filter)) return read.row === null;
    const row = this.current(id);
    if (row === undefined || read.row === null) return row === undefined && read.row === null;
    const { doc, expiresAtMs } = read.row;
    if (!sameDoc(row.doc, doc)) return false;
    if (expiresAtMs === undefined) return row.expiry === undefined || row.expiry.isOptional === true;
    if (row.expiry === undefined) return false;
    const toleranceMs = row.expiry.startMs === row.expiry.endMs ? 0 : this.rules.skewMs;
    return expiresAtMs >= row.expiry.startMs - toleranceMs && expiresAtMs <= row.expiry.endMs + toleranceMs;
  }

  private reject(code: string, isCertain = true): void {
    this.errors.add(code);
    this.mustFail ||= isCertain;
  }

  private apply(step: Step): void {
    const id = rowId(step);
    const hasCondition = step.ifVersion !== undefined || step.if !== undefined;
    const replaces = step.op === "put" || step.op === "delete";
    const row = replaces && !hasCondition ? undefined : this.current(id);
    if (step.skipsMismatch && (row === undefined || !matches(row.doc, step.if))) return;
    if (step.ifVersion !== undefined && step.ifVersion.stamp !== row?.doc.stamp) this.reject("CONFLICT");
    if (!matches(row?.doc ?? {}, step.if)) this.reject("CONFLICT");
    if (typeof step.expiresAtMs === "number" && step.expiresAtMs <= this.operation.endMs + this.rules.skewMs)
      this.reject("BAD_REQUEST", false);
    switch (step.op) {
      case "check":
        if (row === undefined && !hasCondition) this.reject("NOT_FOUND");
        break;
      case "delete":
        this.written.set(id, undefined);
        break;
      case "put":
      case "insert":
        if (step.op === "insert" && row !== undefined) this.reject("EXISTS");
        this.written.set(id, { doc: step.doc ?? {}, expiry: this.expiryAfter(step, undefined) });
        break;
      case "update":
      case "change":
        if (row === undefined && step.upsert !== true) this.reject("NOT_FOUND");
        this.written.set(id, { doc: this.modified(row?.doc ?? {}, step), expiry: this.expiryAfter(step, row) });
    }
    if (step.op !== "check") this.checkSchemas(step.table, this.written.get(id)?.doc);
  }

  private checkSchemas(written: string, doc: Doc | undefined): void {
    for (const { table, field, maximum, sure, possible } of this.rules.schemas ?? [])
      if (table === written && Number(doc?.[field]) > maximum && overlaps(possible, this.operation))
        this.reject("BAD_DOCUMENT", contains(sure, this.operation));
  }

  private modified(before: Doc, step: Step): Doc {
    const doc = { ...before };
    for (const [field, value] of Object.entries(step.doc ?? {}))
      if (value === null) delete doc[field];
      else doc[field] = value;
    for (const [field, change] of Object.entries(step.change ?? {})) {
      doc[field] = "set" in change ? change.set : Number(doc[field] ?? 0) + change.add;
      if ("min" in change && Number(doc[field]) < Number(change.min)) this.reject("CONFLICT");
    }
    return doc;
  }

  private expiryAfter({ table, ttlMs, expiresAtMs }: Step, modified: Row | undefined): Expiry | undefined {
    if (expiresAtMs === null) return undefined;
    if (expiresAtMs !== undefined) return { startMs: expiresAtMs, endMs: expiresAtMs };
    if (ttlMs === undefined && modified !== undefined) return modified.expiry;
    const possible = ttlMs === undefined ? this.defaultTtls(table) : [ttlMs];
    const ttls = possible.filter((one) => one !== undefined);
    if (ttls.length === 0) return undefined;
    const { startMs, endMs } = this.operation;
    const expiry = { startMs: startMs + Math.min(...ttls), endMs: endMs + Math.max(...ttls) };
    return ttls.length < possible.length ? { ...expiry, isOptional: true } : expiry;
  }

  /** The default TTLs that the table may have had during the operation. */
  private defaultTtls(table: string): readonly (number | undefined)[] {
    let ttls = [this.rules.defaultTtlMs.get(table)];
    for (const change of this.rules.ttlChanges ?? []) {
      if (change.table !== table || change.call.startMs > this.operation.endMs) continue;
      ttls = change.call.endMs < this.operation.startMs ? [change.ttlMs] : [...ttls, change.ttlMs];
    }
    return ttls;
  }

  private checkUnique({ table, field, perPartition, sure, possible }: UniqueRule): void {
    if (!overlaps(possible, this.operation)) return;
    for (const [id, row] of this.written) {
      const values = valuesOf(row?.doc, field);
      if (values.length === 0 || !id.startsWith(`${table} `)) continue;
      const scope = perPartition ? id.slice(0, id.lastIndexOf("/") + 1) : `${table} `;
      for (const [otherId, other] of new Map([...this.state, ...this.written])) {
        if (otherId === id || !otherId.startsWith(scope)) continue;
        const clashes = valuesOf(other?.doc, field).some((value) => values.includes(value));
        if (clashes && this.current(otherId) !== undefined) this.reject("EXISTS", contains(sure, this.operation));
      }
    }
  }

  /** Freed space becomes available with a delay, so any write that adds a row may be rejected; no other write may. */
  private checkQuota({ tables, maxRows, sure, possible }: QuotaRule): void {
    if (!overlaps(possible, this.operation)) return;
    const isCharged = (id: string): boolean => tables.some((table) => id.startsWith(`${table}#`));
    const isLive = (row: Row | undefined): boolean => row !== undefined && !this.mayBeExpired(row);
    const charged = [...this.written].filter(([id]) => isCharged(id));
    if (!charged.some(([id, row]) => row !== undefined && !isLive(this.state.get(id)))) return;
    const growth = charged.reduce((sum, [id, row]) => sum + Number(row !== undefined) - Number(this.state.has(id)), 0);
    const rows = [...new Map([...this.state, ...charged])].filter(([id, row]) => isCharged(id) && isLive(row)).length;
    this.reject("NOT_POSSIBLE", growth > 0 && rows > maxRows && contains(sure, this.operation));
  }
}

/** The values that a unique index on `field` reserves: each member of a list, and never null. */
export function valuesOf(doc: Doc | undefined, field: string): readonly unknown[] {
  return [doc?.[field]].flat().filter((value) => value !== undefined && value !== null);
}

export function matches(doc: Doc, filter: Filter = {}): boolean {
  return Object.entries(filter).every(([field, value]) => doc[field] === value);
}

export function sameDoc(a: Doc, b: Doc): boolean {
  const fields = Object.keys(a);
  const isSame = (field: string): boolean =>
    a[field] === b[field] || JSON.stringify(a[field]) === JSON.stringify(b[field]);
  return fields.length === Object.keys(b).length && fields.every(isSame);
}

export function overlaps(a: Interval, b: Interval): boolean {
  return a.startMs <= b.endMs && b.startMs <= a.endMs;
}

function contains(outer: Interval, inner: Interval): boolean {
  return outer.startMs <= inner.startMs && inner.endMs <= outer.endMs;
}

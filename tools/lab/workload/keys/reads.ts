// Checks what per-key linearizability does not cover: stale reads, scans, counts, batches and retries.
// - A bounded read reflects a state within its staleness bound; an `any` read, some state that was written.
// - A scan returns keys in order and at most once, each row as of some moment during the scan, and omits no unchanged
//   row.

import { limits } from "../../../../src/base/config/limits.js";
import type { CheckResult } from "../verdict.js";
import type { Entry, Fields, Input, Key, Row } from "./history.js";
import { observationsOf } from "./register.js";

export interface ReadOptions {
  readonly needed: number;
  /** Clock skew allowance added to each staleness bound. */
  readonly toleranceMs: number;
  /** Allows for delayed duplicate requests, so a rejected write may still take effect later. */
  readonly lateTries: boolean;
}

const defaults: ReadOptions = { needed: 0, toleranceMs: 0, lateTries: false };

type Reading = Extract<Input, { readonly level: string }>;

/** Bounded and `any` reads of single rows. */
export function checkStaleReads(history: readonly Entry[], options: Partial<ReadOptions> = {}): CheckResult {
  const { needed, toleranceMs, lateTries } = { ...defaults, ...options };
  const timeline = timelineOf(history, lateTries);
  const violations: string[] = [];
  let judged = 0;
  for (const entry of history) {
    const { input, output } = entry;
    if ((input.op !== "get" && input.op !== "getMany") || output.op !== "rows" || input.level === "strong") continue;
    const span = spanOf(entry, input, toleranceMs);
    const keys = input.op === "get" ? [input.key] : input.keys;
    keys.forEach((key, at) => {
      judged++;
      const why = contradiction(timeline.get(key) ?? [], output.rows[at], span);
      if (why !== undefined) violations.push(`op ${entry.id}, a ${levelText(input)} read of ${key}: ${why}`);
    });
  }
  return { checker: "stale reads", unit: "reads", judged, needed, violations };
}

export function checkScans(history: readonly Entry[], options: Partial<ReadOptions> = {}): CheckResult {
  const { needed, toleranceMs, lateTries } = { ...defaults, ...options };
  const timeline = timelineOf(history, lateTries);
  const violations: string[] = [];
  let judged = 0;
  for (const entry of history) {
    const { input, output } = entry;
    if (input.op === "scan" && output.op === "scan") {
      judged += input.keys.length;
      const span = spanOf(entry, input, toleranceMs);
      for (const why of scanFaults(input.keys, output.rows, timeline, span))
        violations.push(`op ${entry.id}, a ${levelText(input)} scan: ${why}`);
    } else if (input.op === "count" && output.op === "count") {
      judged += input.keys.length;
      const why = countFault(input.keys, output.count, timeline, spanOf(entry, input, toleranceMs));
      if (why !== undefined) violations.push(`op ${entry.id}, a ${levelText(input)} count: ${why}`);
    }
  }
  return { checker: "scans and counts", unit: "keys covered", judged, needed, violations };
}

type Scanned = Extract<Entry["output"], { readonly op: "scan" }>["rows"];

function scanFaults(keys: readonly Key[], rows: Scanned, timeline: Timeline, span: Span): string[] {
  const faults: string[] = [];
  const placeOf = new Map(keys.map((key, place) => [key, place]));
  const found = new Set<Key>();
  let lastPlace = -1;
  for (const row of rows) {
    const place = placeOf.get(row.key);
    if (place === undefined) faults.push(`${row.key} is outside of the range`);
    else if (found.has(row.key)) faults.push(`${row.key} twice`);
    else if (place < lastPlace) faults.push(`${row.key} out of order`);
    lastPlace = place ?? lastPlace;
    found.add(row.key);
    const why = contradiction(timeline.get(row.key) ?? [], row, span);
    if (why !== undefined) faults.push(`${row.key}: ${why}`);
  }
  for (const key of keys) {
    if (found.has(key)) continue;
    const why = mustExist(timeline.get(key) ?? [], span);
    if (why !== undefined) faults.push(`${key} is missing: ${why}`);
  }
  return faults;
}

function countFault(keys: readonly Key[], count: number, timeline: Timeline, span: Span): string | undefined {
  const min = keys.filter((key) => mustExist(timeline.get(key) ?? [], span) !== undefined).length;
  const max = keys.filter((key) => !mustBeAbsent(timeline.get(key) ?? [], span)).length;
  return count >= min && count <= max ? undefined : `counted ${count}, only ${min} to ${max} are possible`;
}

/** A batch has one version per step, all in one record unless it spans fragments. See also `checkLinearizable`. */
export function checkBatches(history: readonly Entry[], needed = 0): CheckResult {
  const violations: string[] = [];
  let judged = 0;
  for (const { id, input, output } of history) {
    if (input.op !== "write" || input.steps.length < 2 || output.op !== "versions") continue;
    judged++;
    const { versions } = output;
    const records = new Set(versions.map((version) => Math.floor(version / limits.recordWrites)));
    if (versions.length !== input.steps.length || (records.size !== 1 && input.maySpan !== true))
      violations.push(`batch ${id} of ${input.steps.length} steps has versions ${versions.join(", ")}`);
  }
  return { checker: "batches", unit: "batches", judged, needed, violations };
}

/** Checks that retried writes apply once: a row's observed contents and versions must correspond one to one. */
export function checkAppliedOnce(history: readonly Entry[], needed = 0): CheckResult {
  const retried = history.filter((entry) => entry.input.op === "write" && entry.tries > 1).length;
  return {
    checker: "applied once",
    unit: "retried writes",
    judged: retried,
    needed,
    violations: observationsOf(history).violations,
  };
}

function spanOf(entry: Entry, input: Reading, toleranceMs: number): Span {
  if (input.level === "strong") return { fromNs: entry.invokeNs, toNs: entry.returnNs };
  const backMs = input.level === "any" ? Number.POSITIVE_INFINITY : input.maxStaleMs + toleranceMs;
  return { fromNs: entry.invokeNs - backMs * 1e6, toNs: entry.returnNs };
}

function levelText(input: Reading): string {
  return input.level === "bounded" ? `bounded (${input.maxStaleMs} ms)` : input.level;
}

export interface WriteFact {
  readonly id: number;
  readonly invokeNs: number;
  /** Infinity if the write was never acknowledged. */
  readonly returnNs: number;
  readonly version: number | undefined;
  readonly deletes: boolean;
  readonly fields: Fields;
}

export type Timeline = ReadonlyMap<Key, readonly WriteFact[]>;

/**
 * Per-key timelines of writes, used to check stale reads, scans and counts. Only acknowledged writes must be visible.
 * Writes with unknown outcomes may be visible, as may rejected writes if delayed duplicates are possible.
 */
export function timelineOf(history: readonly Entry[], lateTries = false): Timeline {
  const facts = new Map<Key, WriteFact[]>();
  for (const { id, input, output, ending, invokeNs, returnNs } of history) {
    if (input.op !== "write" || (ending === "fail" && !lateTries)) continue;
    input.steps.forEach((step, at) => {
      const fact: WriteFact = {
        id,
        invokeNs,
        returnNs: ending === "ok" ? returnNs : Number.POSITIVE_INFINITY,
        version: output.op === "versions" ? output.versions[at] : undefined,
        deletes: step.act === "delete",
        fields: step.fields,
      };
      const list = facts.get(step.key);
      if (list === undefined) facts.set(step.key, [fact]);
      else list.push(fact);
    });
  }
  return facts;
}

/** A read may reflect the row's state at any time in [fromNs, toNs]. */
export interface Span {
  readonly fromNs: number;
  readonly toNs: number;
}

/** Explains why a read in `span` cannot return `row` (undefined: no row). Returns undefined if the read is valid. */
export function contradiction(facts: readonly WriteFact[], row: Row | undefined, span: Span): string | undefined {
  return row === undefined ? mustExist(facts, span) : mayNotBe(facts, row, span);
}

/** Describes an acknowledged write that requires the row to exist throughout `span`, if there is one. */
function mustExist(facts: readonly WriteFact[], span: Span): string | undefined {
  for (const write of facts) {
    if (write.deletes || write.version === undefined || write.returnNs >= span.fromNs) continue;
    const { version } = write;
    const gone = facts.some((other) => other.deletes && other.invokeNs <= span.toNs && follows(other, version));
    if (!gone) return `write ${write.id} (v${version}) was acknowledged before and nothing deleted it`;
  }
  return undefined;
}

/** True if the row cannot exist during `span`: it was not yet written, or was deleted and not rewritten. */
function mustBeAbsent(facts: readonly WriteFact[], span: Span): boolean {
  const writes = facts.filter((fact) => !fact.deletes && fact.invokeNs <= span.toNs);
  if (writes.length === 0) return true;
  return facts.some((gone) => {
    const { version } = gone;
    if (!gone.deletes || version === undefined || gone.returnNs >= span.fromNs) return false;
    return !writes.some((write) => follows(write, version));
  });
}

function mayNotBe(facts: readonly WriteFact[], row: Row, span: Span): string | undefined {
  for (const write of facts) {
    if (write.version !== undefined && write.version > row.version && write.returnNs < span.fromNs)
      return `saw v${row.version}, but write ${write.id} (v${write.version}) was acknowledged before`;
    const early = Object.entries(write.fields).some(([field, text]) => row.fields[field] === text);
    if (early && write.invokeNs > span.toNs) return `saw the value of write ${write.id} before that write began`;
  }
  return undefined;
}

function follows(write: WriteFact, version: number): boolean {
  return write.version === undefined || write.version > version;
}

// Retry logic for one client operation, which produces one history entry.
// - A write is retried with the same request id until it succeeds, is rejected permanently or times out.
// - Only the last attempt of a read is checked, because earlier ones had no effect.
// - A scan follows its cursor to the end of the range, and one entry covers all pages.
// - If a write is rejected after an attempt with an unknown outcome, its outcome remains unknown.

import { isFaultCode, retryOf } from "../../../src/base/kernel/fault.js";
import type { Entry, Output, Row, ScannedRow } from "./history.js";
import { keyFromAnswer, type Plan } from "./workload.js";

/** The outcome of one attempt. `nobody`: no responders. `silence`: timeout. */
export type AttemptOutcome =
  | { readonly kind: "answer"; readonly body: unknown }
  | { readonly kind: "nobody" }
  | { readonly kind: "silence" };

export type Progress =
  | { readonly kind: "again"; readonly afterMs: number }
  | { readonly kind: "done"; readonly entry: Entry };

export interface Attempt {
  readonly table: string;
  readonly op: string;
  /** The next request to send. */
  body(): Readonly<Record<string, unknown>>;
  /** Starts an attempt. Read `nowNs` before sending the request. */
  begin(nowNs: number): void;
  /** Records the attempt's outcome. Read `nowNs` after receiving the reply. */
  end(outcome: AttemptOutcome, nowNs: number): Progress;
}

export interface AttemptOptions {
  readonly client: number;
  readonly id: number;
  /** Retry timeout, measured from the first attempt. */
  readonly retryForMs: number;
}

const firstPauseMs = 20;
const longestPauseMs = 500;
/** No test has this many rows, so a longer scan is considered endless. */
const maxRows = 1_000_000;
/** Error codes that describe the state of the row rather than a failure of the cluster. */
const refusals: readonly string[] = ["CONFLICT", "EXISTS", "NOT_FOUND"];

export function createAttempt(plan: Plan, options: AttemptOptions): Attempt {
  const { client, id, retryForMs } = options;
  const { input } = plan;
  let firstNs: number | undefined;
  let lastNs = 0;
  let tries = 0;
  let unsure = false;
  let cursor: string | undefined;
  let pages: ScannedRow[] = [];

  function entry(ending: Entry["ending"], output: Output, nowNs: number): Progress {
    const invokeNs = input.op === "write" ? (firstNs ?? lastNs) : lastNs;
    return { kind: "done", entry: { client, id, input, ending, output, invokeNs, returnNs: nowNs, tries } };
  }
  /** Adds a page of rows, then continues or completes the scan. */
  function paged(rows: readonly ScannedRow[], next: unknown, nowNs: number): Progress {
    pages = [...pages, ...rows];
    if (typeof next !== "string") return entry("ok", { op: "scan", rows: pages }, nowNs);
    if (pages.length > maxRows) return entry("fail", { op: "fault", code: "ENDLESS_SCAN" }, nowNs);
    cursor = next;
    return { kind: "again", afterMs: 0 };
  }
  function failed(code: string, nowNs: number): Progress {
    const retry = isFaultCode(code) ? retryOf(code) : "ask";
    const output: Output = { op: "fault", code };
    if (retry === "ask") unsure = true;
    if (retry === "no") return entry(unsure && input.op === "write" ? "unknown" : "fail", output, nowNs);
    const spentMs = (nowNs - (firstNs ?? nowNs)) / 1e6;
    if (spentMs < retryForMs)
      return { kind: "again", afterMs: Math.min(longestPauseMs, firstPauseMs * 2 ** Math.min(tries, 6)) };
    return entry(unsure && input.op === "write" ? "unknown" : "fail", output, nowNs);
  }

  return {
    table: plan.table,
    op: plan.op,
    body: () => (cursor === undefined ? plan.body : { ...plan.body, cursor }),
    begin(nowNs) {
      firstNs ??= nowNs;
      // A scan's start time is that of its first successful page request.
      if (cursor === undefined) lastNs = nowNs;
      tries++;
    },
    end(outcome, nowNs) {
      if (outcome.kind === "nobody") return failed("UNAVAILABLE", nowNs);
      if (outcome.kind === "silence") return failed("DEADLINE_EXCEEDED", nowNs);
      const read = readAnswer(plan, outcome.body);
      if ("code" in read) return failed(read.code, nowNs);
      if (read.output.op === "scan") return paged(read.output.rows, read.cursor, nowNs);
      return entry("ok", read.output, nowNs);
    },
  };
}

/** True for a failed row condition, which a correct client may see. Other permanent faults indicate a bug. */
export function isRefusal(code: string): boolean {
  return refusals.includes(code);
}

type Answer = { readonly output: Output; readonly cursor: unknown } | { readonly code: string };

/** Converts a reply for the checkers. A malformed reply yields the code SENSELESS_ANSWER. */
function readAnswer(plan: Plan, body: unknown): Answer {
  const fields = fieldsOf(body);
  if (fields === undefined) return { code: "SENSELESS_ANSWER" };
  const code = fieldsOf(fields.fault)?.code;
  if (fields.fault !== undefined) return { code: typeof code === "string" ? code : "SENSELESS_ANSWER" };
  const output = outputOf(plan, fields);
  return output === undefined ? { code: "SENSELESS_ANSWER" } : { output, cursor: fields.cursor };
}

function outputOf(plan: Plan, fields: Fields): Output | undefined {
  switch (plan.input.op) {
    case "get":
      return { op: "rows", rows: [rowOf(fields.row)] };
    case "getMany": {
      const rows = fields.rows;
      return Array.isArray(rows) ? { op: "rows", rows: rows.map(rowOf) } : undefined;
    }
    case "write": {
      const versions = fields.versions ?? [fields.version];
      return Array.isArray(versions) ? { op: "versions", versions: versions.map(Number) } : undefined;
    }
    case "scan": {
      const rows = fields.rows;
      return Array.isArray(rows) ? { op: "scan", rows: rows.flatMap((row) => scannedOf(plan.table, row)) } : undefined;
    }
    case "count":
      return { op: "count", count: countOf(fields) };
  }
}

type Fields = Readonly<Record<string, unknown>>;

function fieldsOf(value: unknown): Fields | undefined {
  return typeof value === "object" && value !== null && !Array.isArray(value) ? (value as Fields) : undefined;
}

function rowOf(value: unknown): Row | undefined {
  const row = fieldsOf(value);
  if (row === undefined) return undefined;
  const fields: Record<string, string> = {};
  for (const [name, text] of Object.entries(fieldsOf(row.doc) ?? {})) fields[name] = String(text);
  return { version: Number(row.version), fields };
}

function scannedOf(table: string, value: unknown): ScannedRow[] {
  const row = rowOf(value);
  return row === undefined ? [] : [{ key: keyFromAnswer(table, fieldsOf(value)?.key), ...row }];
}

/** The count of the only group, or 0 if there is no group. */
function countOf(fields: Fields): number {
  const groups = fields.groups;
  if (!Array.isArray(groups) || groups.length === 0) return 0;
  return Number(fieldsOf(groups[0])?.n);
}

// Closed-loop clients that send the planned operations, and record each as one entry of the history.
// - A write is retried with the same request id until it succeeds, is rejected permanently or times out.
// - Only the last attempt of a read is checked, because earlier ones had no effect.
// - A scan follows its cursor to the end of the range, and one entry covers all pages.
// - If a write is rejected after an attempt with an unknown outcome, its outcome remains unknown.

import { isFaultCode, retryOf } from "../../../../src/base/kernel/fault.js";
import type { Random } from "../../../../src/base/kernel/random.js";
import { type Connection, type Outcome, sendOnce } from "./connection.js";
import type { Entry, Output, Row, ScannedRow } from "./history.js";
import { keyFromAnswer, type Plan, type Plans } from "./plans.js";

export interface KeyClientsOptions {
  readonly clients: number;
  /** Mean pause of a client between two operations. */
  readonly thinkMs: number;
  /** Retry timeout of an operation, measured from its first attempt. */
  readonly retryForMs: number;
  /** Clients are numbered from 1. Client 0 makes the final reads. */
  connectionOf(client: number): Connection;
}

/** The clients stop when the history has this many entries, which bounds the memory of long runs. */
const maxOperations = 400_000;
const firstPauseMs = 20;
const longestPauseMs = 500;
/** No test has this many rows, so a longer scan is considered endless. */
const maxRows = 1_000_000;

export class KeyClients {
  readonly history: Entry[] = [];
  /** The number of clients that have not stopped yet. */
  busy = 0;
  private ids = 0;
  private stopped = false;

  constructor(
    readonly plans: Plans,
    private readonly random: Random,
    private readonly options: KeyClientsOptions,
  ) {}

  start(): void {
    const { clients, thinkMs, connectionOf } = this.options;
    this.busy = clients;
    for (let client = 1; client <= clients; client++)
      connectionOf(client).after(this.random.next() * thinkMs, () => this.loop(client));
  }

  /** Ends each client after its current operation. */
  stop(): void {
    this.stopped = true;
  }

  /** Performs and records one operation. */
  run(client: number, plan: Plan, done: (entry: Entry) => void): void {
    const { connectionOf, retryForMs } = this.options;
    const id = ++this.ids;
    perform(connectionOf(client), plan, retryForMs, (result) => {
      const entry = { client, id, ...result };
      this.history.push(entry);
      this.plans.learn(entry);
      done(entry);
    });
  }

  private loop(client: number): void {
    if (this.stopped || this.history.length >= maxOperations) return void this.busy--;
    const { thinkMs, connectionOf } = this.options;
    this.run(client, this.plans.next(client), () =>
      connectionOf(client).after(this.random.next() * 2 * thinkMs, () => this.loop(client)),
    );
  }
}

/** Sends the requests of one operation, with its retries and pages. */
export function perform(
  connection: Connection,
  plan: Plan,
  retryForMs: number,
  done: (result: Omit<Entry, "client" | "id">) => void,
): void {
  const { table, op, body, input } = plan;
  const nowNs = (): number => Math.round(connection.nowMs() * 1e6);
  const firstNs = nowNs();
  const pages: ScannedRow[] = [];
  let invokeNs = firstNs;
  let tries = 0;
  let isUnsure = false;
  let cursor: string | undefined;

  function send(): void {
    // A read is timed from its last attempt, and a scan from its first successful request.
    if (input.op !== "write" && cursor === undefined) invokeNs = nowNs();
    tries++;
    sendOnce(connection, table, op, cursor === undefined ? body : { ...body, cursor }, (outcome) => {
      const answer = answerOf(plan, outcome);
      if ("code" in answer) failed(answer.code);
      else if (answer.output.op === "scan") paged(answer.output.rows, answer.cursor);
      else end("ok", answer.output);
    });
  }
  function paged(rows: readonly ScannedRow[], next: unknown): void {
    pages.push(...rows);
    if (typeof next !== "string") return end("ok", { op: "scan", rows: pages });
    if (pages.length > maxRows) return end("fail", { op: "fault", code: "ENDLESS_SCAN" });
    cursor = next;
    connection.after(0, send);
  }
  function failed(code: string): void {
    const retry = isFaultCode(code) ? retryOf(code) : "ask";
    isUnsure ||= retry === "ask";
    if (retry === "no" || (nowNs() - firstNs) / 1e6 >= retryForMs)
      return end(isUnsure && input.op === "write" ? "unknown" : "fail", { op: "fault", code });
    connection.after(Math.min(longestPauseMs, firstPauseMs * 2 ** tries), send);
  }
  function end(ending: Entry["ending"], output: Output): void {
    done({ input, ending, output, invokeNs, returnNs: nowNs(), tries });
  }
  send();
}

type Answer = { readonly output: Output; readonly cursor: unknown } | { readonly code: string };

/** Converts a reply for the checkers. A malformed reply yields the code SENSELESS_ANSWER. */
function answerOf(plan: Plan, { kind, body }: Outcome): Answer {
  if (kind !== "answer") return { code: kind === "nobody" ? "UNAVAILABLE" : "DEADLINE_EXCEEDED" };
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

export function fieldsOf(value: unknown): Fields | undefined {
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

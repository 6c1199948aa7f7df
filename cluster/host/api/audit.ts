// Writes the audit log of administrative requests, range deletes and range updates (user, operation, time, outcome) to
// an append-only stream.
// - A request is recorded before the router sees it; a single connection preserves that order.
// - The outcome is recorded when the reply is sent.
// - A record has only names, numbers and the bounds of a range, never documents or passwords.
// - A record that cannot be stored is logged, and the request proceeds.

import type { Msg, MsgHdrs } from "nats";
import { faultIn } from "../../../actors/router/faults.js";
import { clusterTable, parseSubject } from "../../../actors/router/query-subject.js";
import { isOperation, operationOf } from "../../../src/api/protocol/operations.js";
import { limits } from "../../../src/base/config/limits.js";
import { type Fields, fieldsOf, isFields } from "../../../src/base/kernel/fields.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { toExactJson } from "../../../src/data/query/json.js";
import type { Log } from "../../platform/log.js";
import { bodyEncodingOf, decodeBody, headersIn } from "../../runtime/body.js";
import type { Inbox } from "../../runtime/inbox.js";
import type { Incoming, Origin } from "../../runtime/incoming.js";
import { appendOutcome } from "../../runtime/log.js";

export interface AuditNote {
  readonly atMs: number;
  /** Shared by the records of a request and its outcome. */
  readonly id: string;
  readonly router: string;
  readonly user: string;
  readonly account: string;
  readonly op: string;
  readonly what: Readonly<Record<string, unknown>>;
  readonly phase: "asked" | "decided";
  /** `done`, or the code of the fault. */
  readonly decision?: string;
}

const text = new TextEncoder();

export interface AuditPorts {
  readonly inbox: Inbox;
  readonly router: string;
  readonly log: Log;
}

export interface Audit {
  /** Call before the router gets the request. Returns a function that records the outcome. */
  asked(incoming: Incoming): ((reply: unknown) => void) | undefined;
}

export function createAudit({ inbox, router, log }: AuditPorts): Audit {
  let count = 0;
  const born = Date.now().toString(36);

  function note(what: AuditNote): void {
    inbox.ask(subjects.audit, text.encode(JSON.stringify(what)), { timeoutMs: limits.defaultDeadlineMs }, (answer) => {
      const outcome = appendOutcome(answer);
      if (outcome.kind === "stored") return;
      const why = "why" in outcome ? outcome.why : outcome.kind;
      // Preserve the record in the process log instead.
      log("error", "auditNotStored", { why, note: what });
    });
  }

  return {
    asked({ subject, msg, origin }) {
      const { table, op } = parseSubject(subject);
      const rule = ruleOf(table, op);
      if (rule === undefined) return undefined;
      const named = headersIn(msg);
      // A request with invalid headers is rejected before it reaches the router, so it is not audited.
      if (!named.ok) return undefined;
      const { user, account } = origin ?? stampOf(named.value);
      const id = `${router}.${born}.${count++}`;
      const common = { id, router, user, account, op, what: rule.ofRequest(bodyOf(msg, named.value)) };
      note({ ...common, atMs: Date.now(), phase: "asked" });
      return (reply) => {
        const what = { ...common.what, ...rule.ofReply?.(fieldsOf(reply)) };
        note({ ...common, what, atMs: Date.now(), phase: "decided", decision: faultIn(reply)?.code ?? "done" });
      };
    },
  };
}

function stampOf(named: MsgHdrs | undefined): Origin {
  const text = named?.get("Nats-Request-Info");
  if (!text) return { user: "", account: "" };
  try {
    const { user, acc }: { user?: unknown; acc?: unknown } = JSON.parse(text);
    return { user: String(user ?? ""), account: String(acc ?? "") };
  } catch {
    return { user: "", account: "" };
  }
}

function bodyOf(msg: Msg, named: MsgHdrs | undefined): Fields {
  const form = bodyEncodingOf(named);
  if (form === undefined || msg.data.byteLength > limits.requestBytes) return {};
  const body = decodeBody(msg.data, form);
  return body.ok ? fieldsOf(body.value) : {};
}

// Decides which requests are audited, and which parts of them. Bodies are not validated yet, so values are shortened.

interface AuditRule {
  ofRequest(body: Fields): Fields;
  ofReply?(reply: Fields): Fields;
}

const maxTextLength = 128;
const maxElements = 16;
const maxElementLength = 64;

/** Returns undefined for an operation that is not audited. */
function ruleOf(table: string, op: string): AuditRule | undefined {
  if (table !== clusterTable) return op === "deleteRange" || op === "updateRange" ? rangeRule(table) : undefined;
  const names = isOperation(op) ? operationOf(op).audited : undefined;
  return names && { ofRequest: (body) => picked(body, names, shortOf) };
}

/** The values of a filter or change are contents of documents, so only their fields are recorded. */
function rangeRule(table: string): AuditRule {
  return {
    ofRequest(body) {
      const { $tenant: tenant, ...conditions } = fieldsOf(body.filter);
      const fields = Object.keys(conditions);
      const changed = Object.keys(fieldsOf(body.change ?? body.patch));
      return {
        table: shortOf(table),
        ...picked({ ...body, tenant }, ["tenant", "partition", "from", "to", "prefix", "all", "dryRun"], shortKeyOf),
        ...(fields.length > 0 ? { filter: shortOf(fields) } : {}),
        ...(changed.length > 0 ? { change: shortOf(changed) } : {}),
        ...(typeof body.cursor === "string" ? { continued: true } : {}),
      };
    },
    ofReply(reply) {
      const counts = picked({ ...faultIn(reply)?.detail, ...reply }, ["deleted", "updated"], shortOf);
      return { ...counts, ...(typeof reply.cursor === "string" ? { more: true } : {}) };
    },
  };
}

function picked(body: Fields, names: readonly string[], shorten: (value: unknown) => unknown): Fields {
  const entries = names.map((name) => [name, Object.hasOwn(body, name) ? shorten(body[name]) : undefined] as const);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

function shortOf(value: unknown): unknown {
  if (typeof value === "string") return value.slice(0, maxTextLength);
  if (typeof value === "number" || typeof value === "boolean" || value === null) return value;
  if (!Array.isArray(value)) return isFields(value) ? "…" : undefined;
  return value.slice(0, maxElements).map((one) => (typeof one === "string" ? one.slice(0, maxElementLength) : "…"));
}

function shortKeyOf(value: unknown, depth = 0): unknown {
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? "…" : toExactJson(value);
  if (value instanceof Uint8Array) return toExactJson(value.subarray(0, maxElementLength));
  if (!Array.isArray(value)) return isFields(value) ? "…" : shortOf(value);
  return depth < 2 ? value.slice(0, maxElements).map((part) => shortKeyOf(part, depth + 1)) : "…";
}

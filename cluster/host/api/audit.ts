// Writes the audit log of administrative requests (user, operation, time, outcome) to an append-only stream.
// - A request is recorded before the router sees it; a single connection preserves that order.
// - The outcome is recorded when the reply is sent.
// - A record has only the fields that the operation declares as audited: names and numbers, never documents or
//   passwords.
// - A record that cannot be stored is logged, and the request proceeds.

import type { Msg, MsgHdrs } from "nats";
import { limits } from "../../../src/config/limits.js";
import { subjects } from "../../../src/names/subjects.js";
import { isOperation, operationOf } from "../../../src/protocol/operations.js";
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

const maxTextLength = 128;
const text = new TextEncoder();

export interface AuditPorts {
  readonly inbox: Inbox;
  readonly router: string;
  readonly log: Log;
}

export interface Audit {
  /** Call before the router gets the request. Returns a function that records the outcome. */
  asked(op: string, incoming: Incoming): ((decision: string) => void) | undefined;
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
    asked(op, { msg, origin }) {
      const fields = isOperation(op) ? operationOf(op).audited : undefined;
      if (fields === undefined) return undefined;
      const named = headersIn(msg);
      // A request with invalid headers is rejected before it reaches the router, so it is not audited.
      if (!named.ok) return undefined;
      const { user, account } = origin ?? stampOf(named.value);
      const id = `${router}.${born}.${count++}`;
      const common = { id, router, user, account, op, what: whatOf(msg, named.value, fields) };
      note({ ...common, atMs: Date.now(), phase: "asked" });
      return (decision) => note({ ...common, atMs: Date.now(), phase: "decided", decision });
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

function whatOf(msg: Msg, named: MsgHdrs | undefined, auditedFields: readonly string[]): Record<string, unknown> {
  const form = bodyEncodingOf(named);
  if (form === undefined || msg.data.byteLength > limits.requestBytes) return {};
  const body = decodeBody(msg.data, form);
  if (!body.ok || typeof body.value !== "object" || body.value === null) return {};
  const fields: Readonly<Record<string, unknown>> = { ...body.value };
  const kept: Record<string, unknown> = {};
  for (const name of auditedFields) {
    const value = Object.hasOwn(fields, name) ? shortOf(fields[name]) : undefined;
    if (value !== undefined) kept[name] = value;
  }
  return kept;
}

function shortOf(value: unknown): unknown {
  if (typeof value === "string") return value.slice(0, maxTextLength);
  if (typeof value === "number" || typeof value === "boolean" || value === null) return value;
  if (Array.isArray(value)) return value.slice(0, 16).map((one) => (typeof one === "string" ? one.slice(0, 64) : "…"));
  return undefined;
}

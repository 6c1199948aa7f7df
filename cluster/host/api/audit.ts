// Writes the audit log of administrative requests, range deletes and range updates (user, operation, time, outcome) to
// an append-only stream.
// - A request is recorded before the router sees it; a single connection preserves that order.
// - The outcome is recorded when the reply is sent.
// - A record has only names, numbers and the bounds of a range, never documents or passwords.
// - A record that cannot be stored is logged, and the request proceeds.

import type { Msg, MsgHdrs } from "nats";
import { faultIn } from "../../../actors/router/faults.js";
import { parseSubject } from "../../../actors/router/query-subject.js";
import { limits } from "../../../src/base/config/limits.js";
import { type Fields, fieldsOf } from "../../../src/base/kernel/fields.js";
import { subjects } from "../../../src/base/names/subjects.js";
import type { Log } from "../../platform/log.js";
import { bodyEncodingOf, decodeBody, headersIn } from "../../runtime/body.js";
import type { Inbox } from "../../runtime/inbox.js";
import type { Incoming, Origin } from "../../runtime/incoming.js";
import { appendOutcome } from "../../runtime/log.js";
import { ruleOf } from "./audit-rules.js";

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

// Reads the audit stream in pages, newest first.

import type { BodyOf } from "../../../src/api/protocol/operations.js";
import { fail, ok } from "../../../src/base/kernel/fault.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { streams } from "../../../src/base/names/subjects.js";
import type { Inbox } from "../../runtime/inbox.js";
import { callApiLater, jsErrors, numberOf, stringOf } from "../../runtime/jetstream.js";
import type { SupervisorAnswer } from "./service.js";

const callMs = 2_000;
const atOnce = 32;

export async function readAudit(inbox: Inbox, { limit, before }: BodyOf<"audit">): Promise<SupervisorAnswer> {
  const info = await callApiLater(inbox, `STREAM.INFO.${streams.audit}`, undefined, callMs);
  if (info.kind !== "ok") return silent;
  const state = fieldsOf(info.body.state);
  const firstSeq = numberOf(state.first_seq);
  let seq = Math.min(numberOf(state.last_seq), (before ?? Number.POSITIVE_INFINITY) - 1);
  const acts: object[] = [];
  while (seq >= Math.max(1, firstSeq) && acts.length < limit) {
    const count = Math.min(atOnce, limit - acts.length, seq - firstSeq + 1);
    const found = await Promise.all(Array.from({ length: count }, (_, at) => readOne(inbox, seq - at)));
    // Fail rather than omit an unreadable record, which would suggest that the action never happened.
    if (found.includes("unread")) return silent;
    acts.push(...found.filter((one) => typeof one === "object"));
    seq -= count;
  }
  return ok({ acts, next: seq >= Math.max(1, firstSeq) ? seq + 1 : null });
}

const silent = fail("UNAVAILABLE", "the audit stream does not answer; try again");

/** Returns undefined if the record is missing or undecodable. */
async function readOne(inbox: Inbox, seq: number): Promise<object | "unread" | undefined> {
  const answer = await callApiLater(inbox, `STREAM.MSG.GET.${streams.audit}`, { seq }, callMs);
  if (answer.kind === "error" && answer.error.errCode === jsErrors.noMessage) return undefined;
  if (answer.kind !== "ok") return "unread";
  const text = Buffer.from(stringOf(fieldsOf(answer.body.message).data), "base64").toString("utf8");
  try {
    const note: unknown = JSON.parse(text);
    return typeof note === "object" && note !== null ? { seq, ...note } : undefined;
  } catch {
    return undefined;
  }
}

// Announces an automatic policy change in the process log, as an event and in the audit log.
// This happens after the ledger append, so a leader crash can leave the audit log without the entry.

import type { Effects, WorldMessage } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { streams, subjects } from "../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import { chooserName } from "./policy-trial.js";
import type { LeaderState } from "./state.js";

const log = { stream: streams.audit, subject: subjects.audit };
/** The audit log has other writers, so a conditional append may conflict and is retried. */
const maxAttempts = 16;
const text = new TextEncoder();

export function announceChoice(state: LeaderState, events: readonly LedgerEvent[]): Effects {
  const { config, term, trial, tickets } = state;
  const chosen = events.findLast((event) => event.kind === "policyChanged")?.chosen;
  if (chosen === undefined || chosen.atMs !== trial.unannouncedMs) return none;
  trial.unannouncedMs = undefined;
  const { change, why, atMs } = chosen;
  const note = {
    atMs,
    id: `${config.member}.${config.partition}.${term}.${atMs}`,
    router: config.member,
    user: chooserName,
    account: "",
    op: "setPolicy",
    what: { policy: change, why },
    phase: "decided",
    decision: "done",
  };
  trial.note = { ticket: tickets.next(), bytes: text.encode(JSON.stringify(note)), tries: 1 };
  const { ticket, bytes } = trial.note;
  return [
    { kind: "log", level: "info", event: "policyChosen", fields: { ...change, why } },
    { kind: "publish", subject: subjects.moveEvents, body: { partition: config.partition, kind: "policyChosen", why } },
    { kind: "append", log, bytes, expectedSeq: 0, ticket },
  ];
}

/** Returns undefined if the reply belongs to another request. */
export function onNoted(
  { trial, tickets }: LeaderState,
  { ticket, outcome }: Extract<WorldMessage, { kind: "appended" }>,
): Effects | undefined {
  const { note } = trial;
  if (note?.ticket !== ticket) return undefined;
  trial.note = undefined;
  if (outcome.kind === "stored") return none;
  if (outcome.kind !== "refused" || note.tries >= maxAttempts)
    return [{ kind: "log", level: "error", event: "auditNotStored", fields: { why: outcome.kind } }];
  trial.note = { ...note, ticket: tickets.next(), tries: note.tries + 1 };
  return [{ kind: "append", log, bytes: note.bytes, expectedSeq: outcome.lastSeq, ticket: trial.note.ticket }];
}

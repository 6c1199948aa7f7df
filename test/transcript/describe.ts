// Describes messages in a few words. Times, ids, hashes and sizes are left out, so that a transcript changes only when
// the protocol does.

import { decodeExec, decodeExecReply } from "../../src/api/protocol/exec-codec.js";
import { decodePeerAnswer, decodePeerRequest, type PeerRequest } from "../../src/api/protocol/peer.js";
import type { Bytes } from "../../src/base/kernel/bytes.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import { firstPhase } from "../../src/control/ledger/move.js";
import { decodeLedgerRecord } from "../../src/control/ledger/record.js";
import { decodeRecord, type RowChange } from "../../src/data/fragment/record.js";
import type { Op, OpResult } from "../../src/data/query/exec.js";
import { testHash } from "../hash.js";
import { must } from "../results.js";

export type Fields = Readonly<Record<string, unknown>>;

/** The text of a request, and how to describe its reply. */
export interface Exchange {
  readonly request: string;
  /** The request goes to several replicas, or is repeated until they are ready. All of that is shown as one line. */
  readonly isShared?: true;
  /** Returns undefined for a reply that only says "not yet". */
  reply(body: unknown): string | undefined;
}

/** Returns undefined for a request that is no part of a story, such as a heartbeat. */
export function describeExchange(subject: string, body: unknown): Exchange | undefined {
  if (subject.endsWith(".exec")) return describeExec(body);
  if (subject.endsWith(".peer"))
    return { request: describePeerRequest(must(decodePeerRequest(body))), reply: describePeerAnswer, isShared: true };
  if (subject.endsWith(".admin")) return { request: String((body as Fields).kind), reply: describeOutcome };
  return undefined;
}

export function describeOutcome(body: unknown): string {
  const { fault } = body as { readonly fault?: Fields };
  return fault === undefined ? "ok" : String(fault.code);
}

function describeExec(body: unknown): Exchange {
  const { parts } = must(decodeExec(body));
  return {
    request: parts.map(({ fragment, ops }) => `fragment ${fragment}: ${ops.map(describeOp).join(", ")}`).join("; "),
    reply: (reply) => must(decodeExecReply(reply)).results.flat().map(describeResult).join(", "),
  };
}

function describeOp(op: Op): string {
  if (op.op !== "write") return op.op;
  const { phase } = op;
  const acts = op.steps.map(({ act }) => act).join(", ");
  if (phase === undefined) return acts;
  if (phase.kind === "prepare") return `prepare ${acts}${phase.others === undefined ? "" : ", as the home"}`;
  return phase.kind === "end" ? `end, ${phase.committed ? "committed" : "aborted"}` : phase.kind;
}

function describeResult(result: OpResult): string {
  if (result.op === "fault") return result.fault.code;
  return (result.op === "write" && result.vote?.state) || "ok";
}

function describePeerRequest(request: PeerRequest): string {
  const text = "fragment" in request ? `fragment ${request.fragment}: ${request.kind}` : request.kind;
  if (request.kind === "position" && request.epoch > 0) return `${text}, for epoch ${request.epoch}`;
  return request.kind === "digest" ? `${text} at record ${request.lsn}` : text;
}

function describePeerAnswer(body: unknown): string | undefined {
  const answer = must(decodePeerAnswer(body));
  if ("position" in answer) return `at record ${answer.position.lsn}`;
  if ("chunk" in answer) return `chunk ${answer.chunk.chunk}${answer.chunk.done ? ", the last" : ""}`;
  if ("digest" in answer) return answer.digest.state === "pending" ? undefined : `digest ${answer.digest.state}`;
  return "early" in answer ? undefined : describeOutcome(answer);
}

/** The name of a record of a fragment's log, and its contents. */
export function describeRecord(bytes: Bytes): { readonly name: string; readonly contents: string } {
  const { fragment, lsn, epoch, kind, changes } = must(decodeRecord(bytes, testHash));
  const contents = kind === "data" ? changes.map(describeChange).join(", ") : `${kind} record`;
  return { name: `fragment ${fragment}, record ${lsn}`, contents: `epoch ${epoch}: ${contents}` };
}

function describeChange({ document, isLock }: RowChange): string {
  return `${document === undefined ? "delete" : "put"} ${isLock ? "lock" : "row"}`;
}

/** The events of a ledger record that concern nodes, replicas and moves. */
export function describeLedgerRecord(bytes: Bytes): readonly string[] {
  return must(decodeLedgerRecord(bytes)).events.flatMap((event) =>
    detailsOf(event).map((details) => `${event.kind}: ${details}`),
  );
}

function detailsOf(event: LedgerEvent): readonly string[] {
  switch (event.kind) {
    case "nodeDown":
    case "nodeUp":
      return [event.node];
    case "primariesChanged":
      return event.changes.map(({ fragment, primary, epoch }) => `fragment ${fragment} to ${primary}, epoch ${epoch}`);
    case "fragmentsActivated":
      return event.activations.map(({ fragment, epoch }) => `fragment ${fragment}, epoch ${epoch}`);
    case "replicasAdded":
    case "replicasReady":
    case "replicasRemoved":
      return event.replicas.map(({ fragment, node }) => `fragment ${fragment} on ${node}`);
    case "moveStarted":
      return [`${event.move.strategy}, ${firstPhase(event.move.strategy)}`];
    case "moveAdvanced":
      return [event.phase];
    case "moveEnded":
      return [event.outcome];
    default:
      return [];
  }
}

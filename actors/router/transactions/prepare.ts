// The first phase of an attempt: sends each part to its fragment and turns the answers into votes.

import { limits } from "../../../src/base/config/limits.js";
import { type Bytes, byteText, emptyBytes, sameBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { type Fault, fault, ok, type Result } from "../../../src/base/kernel/fault.js";
import { invariant } from "../../../src/base/kernel/invariant.js";
import { requiredClaimChanges } from "../../../src/data/query/claims.js";
import type { Phase, PhaseReply } from "../../../src/data/query/phase.js";
import { type IdempotencyKey, newTransactionId } from "../../../src/data/query/phase.js";
import type { Position } from "../../../src/data/table/table.js";
import type { Call, Outcome } from "../call.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import { type OperationSpec, type Services, send } from "../services.js";
import { claimChangesFor, recordClaimChanges } from "./claims.js";
import { type Ballot, type Decision, decide, isPermanent, type Vote } from "./decision.js";
import { bytesOf, type Part } from "./parts.js";
import type { Callback } from "./read-rows.js";
import type { Attempt } from "./request.js";
import { namedRow } from "./row-faults.js";
import { routingFault } from "./send-phase.js";
import { commitTuning } from "./tuning.js";

export const noAnswer = fault("UNAVAILABLE", "a participating fragment is not responding");
export const valuesChanged = fault("UNAVAILABLE", "values of a unique index were changed concurrently");
const locked = fault("UNAVAILABLE", "some rows are locked by other transactions");
const noVote = fault("INTERNAL", "a node answered a prepare without a vote");

type OnDecision = (decision: Exclude<Decision, { readonly kind: "wait" }>, context: Context) => Effects;

/** Calls `decided` at most once, and only while the attempt is preparing. */
export function prepare(
  services: Services,
  attempt: Attempt,
  parts: readonly Part[],
  decided: OnDecision,
  context: Context,
): Effects {
  const { request, participants } = attempt;
  const firstWrites = firstWritesOf(attempt);
  const ballots = parts.map((part): Ballot & { readonly part: Part; readonly isHome: boolean; vote: Vote } => {
    const { table, steps, indexes } = part;
    const { home } = participants;
    const isHome = home.table === table.def.name && steps.some(({ position }) => sameBytes(position, home.position));
    const deduplicates = isHome || indexes.some((index) => firstWrites.has(index));
    const isIndex = table.def.valuesOf !== undefined;
    return { part, isHome, vote: { kind: "pending" }, firstStep: Math.min(...indexes), deduplicates, isIndex };
  });
  return ballots.flatMap((ballot) => {
    if (attempt.state !== "preparing") return none;
    const { part, isHome, deduplicates } = ballot;
    const { table, steps } = part;
    const phase = phaseOf(attempt, part, isHome, deduplicates);
    const spec: OperationSpec = {
      ...routeOf(services, part),
      // A message is answered as a whole, so a prepare that waits for a lock must not share one: that could deadlock.
      lane: "waiting",
      onlyChecks: steps.every(({ act }) => act === "check"),
      cannotCommit: participants.needsDecision,
      isMaintenance: request.purpose === "release",
      abandonReason: (call) => giveUp(services, part, call, request.isStaged),
      ...(request.isStaged && { attemptTimeoutMs: request.pending.timeoutMs / 2 }),
      opFor: () => ({ op: "write", requestId: participants.id, steps, phase }),
      done(outcome, later) {
        if (attempt.state !== "preparing") return none;
        ballot.vote = voteOf(attempt, part, isHome, outcome);
        const decision = decide(ballots, request.steps.length);
        return decision.kind === "wait" ? none : decided(decision, later);
      },
    };
    return send(services, request.pending, table, spec, context);
  });
}

export function routeOf({ locations }: Services, { table, steps }: Pick<Part, "table" | "steps">) {
  const find = () => steps[0] && locations.fragmentAt(table, steps[0].position);
  return { access: "write", read: undefined, bytes: bytesOf(steps), find } as const;
}

/**
 * The first write to each table other than that of the primary lock. These also store the request id, in case that
 * table is dropped.
 */
function firstWritesOf({ request, participants }: Attempt): ReadonlySet<number> {
  const first = new Map<string, number>();
  for (const [index, { table, step }] of request.steps.entries())
    if (step.act !== "check" && !first.has(table.def.name)) first.set(table.def.name, index);
  first.delete(participants.home.table);
  return new Set(first.values());
}

function phaseOf({ request, participants }: Attempt, part: Part, isHome: boolean, deduplicates: boolean): Phase {
  const { once, maintenance, receipts } = request;
  const { id, home, others, needsDecision } = participants;
  const exchanges = claimChangesFor(maintenance, part.table, part.steps);
  const rows = receipts === undefined ? [] : part.indexes.flatMap((index) => receipts.rows[index] ?? []);
  return {
    ...{ kind: "prepare", id, home },
    ...(request.isStaged && { staged: true }),
    ...(isHome && { others }),
    ...(isHome && needsDecision && { needsDecision }),
    ...(deduplicates && { once }),
    ...(exchanges !== undefined && { exchanges }),
    ...(receipts !== undefined && rows.length > 0 && { receipts: { ...receipts, rows } }),
  };
}

function giveUp(
  services: Services,
  { table, steps }: Part,
  { attempts, lastFault }: Call,
  isStaged: boolean,
): Fault | undefined {
  if (attempts === 0) return undefined;
  // A prepare that spans several log records is not resent: a 0.2 primary would report a partly logged one as prepared.
  return (
    routingFault(services, table, steps) ??
    (isStaged || attempts >= commitTuning.triesPerPart ? (lastFault ?? noAnswer) : undefined)
  );
}

function voteOf(attempt: Attempt, part: Part, isHome: boolean, outcome: Outcome): Vote {
  if ("fault" in outcome) {
    const { code } = outcome.fault;
    // The next attempt leaves a dropped index out.
    const why = code === "UNKNOWN_TABLE" && part.table.def.valuesOf !== undefined ? valuesChanged : outcome.fault;
    // After any other refusal, a duplicate of the message could still be accepted.
    const isUndeliverable = code === "FORBIDDEN" || code === "UNDECODABLE" || (code === "UNKNOWN_TABLE" && isHome);
    return { kind: "failed", why, maybePrepared: outcome.maybeDone === true || !isUndeliverable };
  }
  const { result } = outcome;
  if (result.op !== "write" || result.vote === undefined) return { kind: "failed", why: noVote, maybePrepared: true };
  const why = result.documents === undefined ? undefined : keepDocuments(attempt, part, result.documents);
  return why === undefined ? voteIn(attempt, part, result.vote) : { kind: "failed", why, maybePrepared: true };
}

function voteIn({ request }: Attempt, part: Part, told: PhaseReply): Vote {
  if (told.state === "held" || told.state === "committed") return { kind: "prepared" };
  if (told.state === "repeated") return { kind: "repeated" };
  if (told.state === "done") return { kind: "failed", why: noVote, maybePrepared: true };
  if (told.state === "busy") return { kind: "busy", why: lockedAt(part, told.step) };
  if (told.why === undefined) return { kind: "busy", why: locked };
  const { why } = told;
  const wanted = requiredClaimChanges(why);
  if (wanted !== undefined) {
    recordClaimChanges(request.maintenance, part.table, part.steps, wanted);
    return { kind: "stale" };
  }
  if (!isPermanent(why)) return { kind: "busy", why };
  // The fragment counts steps within its part, and names none if the part fails as a whole.
  const step = part.indexes[typeof why.detail?.step === "number" ? why.detail.step : 0];
  invariant(step !== undefined, "a rejection names a step of its part");
  return { kind: "rejected", step, why };
}

/** The rows of a unique index are not named, because their keys are values of other rows. */
function lockedAt({ table: { def }, steps }: Part, index: number | undefined): Fault {
  const step = steps[index ?? -1];
  if (step === undefined || def.valuesOf !== undefined) return locked;
  const { text, detail } = namedRow(def, step.position);
  return fault("UNAVAILABLE", `${text} is locked by another transaction`, detail);
}

/** Collects the documents for `returnDoc`. Returns a fault if they would not fit into the reply. */
function keepDocuments(
  { request, documents }: Attempt,
  part: Part,
  prepared: readonly (Bytes | null)[],
): Fault | undefined {
  for (const [at, { position }] of part.steps.entries()) {
    const document = prepared[at];
    if (document !== undefined && !documents.has(byteText(position))) documents.set(byteText(position), document);
  }
  const limit = limits.recordBytes;
  const bytes = request.steps.reduce((sum, { step }) => sum + (documents.get(byteText(step.position))?.length ?? 0), 0);
  if (bytes <= limit) return undefined;
  return fault("TOO_LARGE", `the rows to return take more than ${limit} bytes; write fewer, or omit returnDoc`, {
    limit,
  });
}

interface Recall {
  readonly pending: PendingRequest;
  readonly once: IdempotencyKey;
  /** The row of the transaction's primary lock. */
  readonly table: Located;
  readonly position: Position;
}

/**
 * Asks whether a request was applied before, which may be why it finds nothing to prepare. Nothing is locked or logged.
 * `then` gets undefined if it was not.
 */
export function recall(
  services: Services,
  { pending, once, table, position }: Recall,
  then: Callback<Result<Pick<IdempotencyKey, "chosen"> | undefined>>,
  context: Context,
): Effects {
  const id = newTransactionId(context.wallMs, (bytes) => context.random.hex(bytes));
  const steps = [{ act: "check", position, document: emptyBytes }] as const;
  const spec: OperationSpec = {
    ...routeOf(services, { table, steps }),
    lane: "prompt",
    cannotCommit: true,
    opFor: () => ({ op: "write", requestId: id, steps, phase: { kind: "recall", id, once } }),
    done(outcome, later) {
      if ("fault" in outcome)
        return then(outcome.fault.code === "NOT_FOUND" ? ok(undefined) : { ok: false, fault: outcome.fault }, later);
      const chosen = outcome.result.op === "write" ? outcome.result.documents?.[0] : undefined;
      return then(ok(chosen ? { chosen } : {}), later);
    },
  };
  return send(services, pending, table, spec, context);
}

// Coordinates a transaction from its request to its reply. The home row holds the primary lock, which records the
// outcome. Each attempt is a state machine:
//
//   queued ──▶ preparing ── all parts prepared ──────────────────────────▶ committed
//                  ├─────── a vote is missing ──▶ proposing ── home row ─▶ committed or aborted
//                  └─────── a part can never be prepared ────────────────▶ aborted
//
// - An attempt with range conditions verifies them first, and commits only through a proposal (`range-checks.ts`).
// - The router keeps no durable state: if it dies, the primaries recover the outcome (`recoveries.ts`).
// - A request fails or is retried only after its attempt is known to be aborted.
// - Temporary refusals are retried until the deadline, under a new id of the same age.

import { sameBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effect, type Effects, none } from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import { requiredClaimChanges } from "../../../src/data/query/claims.js";
import { newTransactionId } from "../../../src/data/query/phase.js";
import type { Position } from "../../../src/data/table/table.js";
import type { Call, Outcome } from "../call.js";
import { tableGone } from "../errors.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import { mayHaveBeenApplied } from "../retry-decision.js";
import { type Services, send } from "../services.js";
import type { StartSubrequest } from "../subrequests.js";
import { beginTransaction, userTable } from "./begin.js";
import { type ConflictHandlers, resolveClaimConflict, uniqueViolationOf } from "./claim-conflicts.js";
import { type ClaimStep, findListClaims, planSteps, recordClaimChanges, type StepPlan } from "./claims.js";
import { type AbortCause, isPermanent } from "./decision.js";
import { type Part, participantsOf, partsOf, rowName } from "./parts.js";
import { Pauses } from "./pauses.js";
import { noAnswer, prepare, recall, routeOf, valuesChanged } from "./prepare.js";
import { RangeChecks, RangeTurns } from "./range-checks.js";
import {
  type Attempt,
  type Commit,
  commitsInKeyOrder,
  moveTo,
  type Request,
  releaseRanges,
  replyWithOutcome,
  type TransactionOutcome,
  type TransactionSpec,
  tablesOf,
} from "./request.js";
import { abortAll, finish, type Release, type Verdict } from "./resolve.js";
import { inBatch, inStep } from "./row-faults.js";
import { createRowQueues, type LockModes } from "./row-queues.js";
import { dropped, routingFault } from "./send-phase.js";
import { commitTuning } from "./tuning.js";

export { transactionsTimer } from "./pauses.js";

const fragmentsUnknown = fault("UNAVAILABLE", "the fragments of some rows are not known yet");
const homeDropped = fault("UNKNOWN_TABLE", "a table was dropped during the transaction");
const overtaken: AbortCause = { kind: "busy", why: fault("UNAVAILABLE", "the commit took too long and was aborted") };
const repeated: Commit = { kind: "committed", isRepeat: true, documents: new Map() };

export class Transactions {
  readonly pauses = new Pauses();
  readonly rangeTurns = new RangeTurns();
  private readonly rowQueues = createRowQueues<Attempt>();
  /** Attempts that are queued, or may hold locks or reservations. */
  private readonly active = new Set<Attempt>();

  constructor(
    readonly services: Services,
    readonly startSubrequest: StartSubrequest,
  ) {}

  /** All tables that the body names must be known. */
  begin(pending: PendingRequest, body: unknown, context: Context): Effects {
    const reply: Request["done"] = (outcome) => replyWithOutcome(this.services, pending, outcome);
    return beginTransaction(this.services, pending, body, (spec, now) => this.execute(spec, reply, now), context);
  }

  /** Runs a transaction whose steps are already decoded. */
  execute(spec: TransactionSpec, done: Request["done"], context: Context): Effects {
    return this.attempt({ ...spec, done, firstId: spec.age, tries: 0, isStaged: false }, context);
  }

  /** Resumes the requests whose backoff has elapsed. */
  retry(context: Context): Effects {
    return this.pauses.resumeDue(context);
  }

  /** Aborts the attempts of requests that have timed out, so that their locks need not wait for recovery. */
  abortTimedOut(context: Context): Effects {
    return [...this.active].flatMap((attempt) => {
      if (!attempt.request.pending.finished) return none;
      if (attempt.state === "preparing")
        return this.abort(attempt, { kind: "failed", why: noAnswer, maybePrepared: true }, false, context);
      if (attempt.state !== "queued" && attempt.state !== "verifying") return none;
      return [...releaseRanges(attempt, context), ...this.startAll(this.withdraw(attempt), context)];
    });
  }

  private attempt(request: Request, context: Context): Effects {
    const { services } = this;
    const { pending, maintenance } = request;
    if (pending.finished) return none;
    request.tries++;
    const gone = tablesOf(request).find(({ def }) => services.locations.table(def.name)?.def.id !== def.id);
    if (gone !== undefined) return this.fail(request, dropped(gone), context);
    const plan = planSteps(services, request.steps, maintenance);
    // An index was just created or dropped, so the primaries must report the changed unique values again.
    if (plan === undefined) maintenance.exchanges.clear();
    if (plan === undefined && request.purpose === "release") return this.fail(request, tableGone, context);
    const reading = plan && findListClaims(services, request, plan, (later) => this.attempt(request, later), context);
    if (reading !== undefined) return reading;
    const parts = plan === undefined ? undefined : partsOf(services.locations, plan.steps);
    if (plan === undefined || parts === undefined) return this.pause(request, fragmentsUnknown, context);
    const [only] = parts;
    // Only a prepare can declare that a row gives up a unique value, even one whose index entry it does not own.
    // It also carries the id that lets a transaction pass its own reservations.
    const { ranges = [], age, anchor } = request;
    if (parts.length === 1 && only !== undefined && plan.given.size === 0 && ranges.length === 0 && age === undefined)
      return request.purpose === "write"
        ? request.done({ kind: "unnecessary" }, context)
        : this.writeOne(request, only, context);
    const id = newTransactionId(context.wallMs, (bytes) => context.random.hex(bytes), request.firstId);
    request.firstId ??= id;
    const { participants, wanted } = participantsOf(id, plan.steps, commitsInKeyOrder(request, parts), anchor);
    const checks = ranges.length === 0 ? undefined : new RangeChecks(this, request, ranges, id);
    const attempt: Attempt = {
      ...{ request, plan, documents: new Map(), ranges: checks, state: checks ? "verifying" : "queued" },
      participants: checks ? { ...participants, needsDecision: true } : participants,
    };
    this.active.add(attempt);
    if (checks !== undefined)
      return checks.verify((why, later) => this.onVerified(attempt, wanted, why, later), context);
    return this.enqueue(attempt, wanted) ? this.start(attempt, parts, context) : none;
  }

  /** Returns whether the attempt may start at once. */
  private enqueue(attempt: Attempt, wanted: LockModes): boolean {
    if (this.rowQueues.enter(attempt, wanted)) return true;
    attempt.request.pending.waitingFor = "queued behind other transactions on the same rows";
    return false;
  }

  private onVerified(attempt: Attempt, wanted: LockModes, why: Fault | undefined, context: Context): Effects {
    if (attempt.state !== "verifying") return none;
    if (why === undefined) {
      moveTo(attempt, "queued");
      return this.enqueue(attempt, wanted) ? this.startAll([attempt], context) : none;
    }
    this.withdraw(attempt);
    const next = why.code === "CONFLICT" ? this.onRangeChanged(attempt, why, context) : undefined;
    const cause = { kind: "failed", why, maybePrepared: false } as const;
    return [...releaseRanges(attempt, context), ...(next ?? this.onAborted(attempt, cause, context))];
  }

  /** The request's own first execution may be what changed the range. */
  private onRangeChanged({ request }: Attempt, why: Fault, context: Context): Effects {
    const { pending, once, steps } = request;
    const home = steps.find(({ step }) => step.act !== "check");
    if (home === undefined) return this.fail(request, why, context);
    return recall(
      this.services,
      { pending, once, table: home.table, position: home.step.position },
      (applied, later) =>
        applied.ok && applied.value !== undefined
          ? request.done(repeated, later)
          : this.fail(request, applied.ok ? why : applied.fault, later),
      context,
    );
  }

  /** A transaction within one fragment needs no locks and is written as a batch. */
  private writeOne(request: Request, part: Part, context: Context): Effects {
    const { services } = this;
    const { pending, once } = request;
    const { table, steps } = part;
    const abandonReason = (call: Call): Fault | undefined => {
      const isOpen = call.maybeDone && call.lastFault?.detail?.certain !== true;
      return call.attempts === 0 || isOpen ? undefined : routingFault(services, table, steps);
    };
    const done = (outcome: Outcome, later: Context): Effects => {
      if (!("fault" in outcome))
        return request.done({ kind: "committed", isRepeat: false, documents: new Map() }, later);
      const wanted = requiredClaimChanges(outcome.fault);
      if (wanted !== undefined) {
        recordClaimChanges(request.maintenance, table, steps, wanted);
        return this.again(request, later);
      }
      if (outcome.fault.code === "SPANS_FRAGMENTS") return this.attempt(request, later);
      pending.inDoubt = mayHaveBeenApplied(outcome);
      return this.fail(request, inBatch(request, outcome.fault), later);
    };
    const opFor = () => ({ op: "write", requestId: once.requestId, steps }) as const;
    return send(
      services,
      pending,
      table,
      { ...routeOf(services, part), lane: "quick", abandonReason, opFor, done },
      context,
    );
  }

  private start(attempt: Attempt, parts: readonly Part[], context: Context): Effects {
    moveTo(attempt, "preparing");
    return prepare(
      this.services,
      attempt,
      parts,
      (decision, later) =>
        decision.kind === "commit"
          ? this.commit(attempt, later)
          : this.abort(attempt, decision.cause, decision.isCertain, later),
      context,
    );
  }

  /** Starts attempts that have reached the front of their row queues. */
  private startAll(ready: readonly Attempt[], context: Context): Effects {
    const effects: Effect[] = [];
    const queue = [...ready];
    for (const attempt of queue) {
      const { request, plan } = attempt;
      const { locations } = this.services;
      const parts = request.pending.finished ? undefined : partsOf(locations, plan.steps);
      if (parts !== undefined) effects.push(...this.start(attempt, parts, context));
      else {
        queue.push(...this.withdraw(attempt));
        effects.push(...releaseRanges(attempt, context), ...this.pause(request, fragmentsUnknown, context));
      }
    }
    return effects;
  }

  /** Aborts a queued attempt and returns the attempts that this unblocks. */
  private withdraw(attempt: Attempt): readonly Attempt[] {
    moveTo(attempt, "aborted");
    this.active.delete(attempt);
    return this.rowQueues.leave(attempt);
  }

  /** Dequeues rows as they are unlocked, so that an unresponsive fragment delays only attempts that need its rows. */
  private releaseOf(attempt: Attempt): Release {
    return {
      unlocked: (places, context) => this.startAll(this.rowQueues.leave(attempt, places.map(rowName)), context),
      finished: (context) => {
        this.active.delete(attempt);
        return this.startAll(this.rowQueues.leave(attempt), context);
      },
    };
  }

  private commit(attempt: Attempt, context: Context): Effects {
    const { request, participants, documents, ranges } = attempt;
    if (ranges !== undefined) return ranges.confirm((why, later) => this.onConfirmed(attempt, why, later), context);
    moveTo(attempt, "committed");
    const reply = request.done({ kind: "committed", isRepeat: false, documents }, context);
    return [...reply, ...finish(this.services, participants, true, this.releaseOf(attempt), context)];
  }

  private onConfirmed(attempt: Attempt, why: Fault | undefined, context: Context): Effects {
    if (attempt.state !== "preparing") return none;
    if (why !== undefined) return this.abort(attempt, { kind: "failed", why, maybePrepared: true }, true, context);
    moveTo(attempt, "proposing");
    return this.propose(attempt, true, overtaken, context);
  }

  private abort(attempt: Attempt, cause: AbortCause, isCertain: boolean, context: Context): Effects {
    const mayCommit = !isCertain && attempt.participants.needsDecision !== true;
    moveTo(attempt, mayCommit ? "proposing" : "aborted");
    if (mayCommit) return this.propose(attempt, false, cause, context);
    const unlock = abortAll(this.services, attempt.participants, this.releaseOf(attempt), context);
    return [...unlock, ...releaseRanges(attempt, context), ...this.onAborted(attempt, cause, context)];
  }

  /** `cause` applies if the outcome is an abort. */
  private propose(attempt: Attempt, commit: boolean, cause: AbortCause, context: Context): Effects {
    const { request, participants, documents } = attempt;
    const { pending } = request;
    pending.inDoubt = true;
    const onVerdict = (verdict: Verdict, later: Context): Effects => {
      if (pending.finished) return none;
      if (verdict === "dropped") return this.fail(request, homeDropped, later);
      if (verdict === "unreachable")
        return this.pauses.pause(request, noAnswer, (last) => this.propose(attempt, commit, cause, last), later);
      moveTo(attempt, verdict);
      pending.inDoubt = false;
      if (verdict === "aborted") return this.onAborted(attempt, cause, later);
      return request.done({ kind: "committed", isRepeat: false, documents }, later);
    };
    const decided = (verdict: Verdict, later: Context): Effects => [
      ...releaseRanges(attempt, later),
      ...onVerdict(verdict, later),
    ];
    return finish(this.services, participants, commit, { ...this.releaseOf(attempt), decided }, context);
  }

  private onAborted(attempt: Attempt, cause: AbortCause, context: Context): Effects {
    const { request } = attempt;
    switch (cause.kind) {
      case "repeated":
        return request.done(repeated, context);
      case "stale":
        return this.again(request, context);
      case "busy":
        return this.pause(request, cause.why, context);
      case "rejected":
        return this.onRejected(attempt, cause.step, cause.why, context);
      case "failed":
        return isPermanent(cause.why)
          ? this.fail(request, cause.why, context)
          : this.pause(request, cause.why, context);
    }
  }

  private onRejected({ request, plan }: Attempt, step: number, why: Fault, context: Context): Effects {
    if (why.code === "CONFLICT" && step >= request.steps.length) return this.onClaimConflict(request, plan, context);
    if (why.code === "TOO_LARGE" && !request.isStaged) {
      request.isStaged = true;
      return this.attempt(request, context);
    }
    return this.fail(request, inStep(request, step, why), context);
  }

  /** A step that maintains a unique index failed: the values are not as the attempt assumed. */
  private onClaimConflict(request: Request, plan: StepPlan, context: Context): Effects {
    const handlers: ConflictHandlers = {
      taken: (wanted, owner, later) => this.taken(request, wanted, owner, later),
      retry: (later) => this.again(request, later),
      release: ({ steps, maintenance, resume }, later) => {
        const once = { requestId: this.services.requestId(later), digest: "", writes: 0 };
        const { pending, age } = request;
        const done: Request["done"] = (outcome, last) =>
          isReleased(outcome) ? resume(last) : replyWithOutcome(this.services, pending, outcome);
        return this.execute({ purpose: "release", pending, steps, once, maintenance, age }, done, later);
      },
    };
    return resolveClaimConflict(this.services, request, plan, handlers, context);
  }

  private taken(request: Request, wanted: ClaimStep, owner: Position, context: Context): Effects {
    const step = request.steps.findIndex(
      ({ table, step }) =>
        table.def.id === wanted.table.def.id &&
        sameBytes(step.position, wanted.claimChange.position) &&
        step.act !== "check",
    );
    const why = inStep(request, step, uniqueViolationOf(this.services, wanted, owner));
    return request.done({ kind: "duplicate", why, wanted, owner }, context);
  }

  private fail(request: Request, why: Fault, context: Context): Effects {
    // If the table was recreated, the request is decoded again with the new definition.
    const exists = ({ def }: Located): boolean => userTable(this.services, def.name) !== undefined;
    const startsOver = why.code === "UNKNOWN_TABLE" && tablesOf(request).every(exists);
    return request.done({ kind: "failed", why: startsOver ? tableGone : why }, context);
  }

  /** Retries with the corrected unique index changes. */
  private again(request: Request, context: Context): Effects {
    return request.tries < commitTuning.triesWithoutPause
      ? this.attempt(request, context)
      : this.pause(request, valuesChanged, context);
  }

  private pause(request: Request, why: Fault, context: Context): Effects {
    return this.pauses.pause(request, why, (later) => this.attempt(request, later), context);
  }
}

/** A release is also over if its row has changed, or its table or index was dropped. */
function isReleased(outcome: TransactionOutcome): boolean {
  if (outcome.kind !== "failed") return outcome.kind === "committed";
  return outcome.why.code === "CONFLICT" || outcome.why.code === "UNKNOWN_TABLE";
}

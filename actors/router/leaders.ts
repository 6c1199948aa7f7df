// Sends requests to the leaders of control partitions, and retries them until the deadline.
// If an earlier attempt may have succeeded, a rejection that confirms this counts as success.

import type { Done } from "../../src/api/protocol/admin.js";
import { type AdminRequest, decodeAdminAnswer } from "../../src/api/protocol/admin-codec.js";
import type { LeadersOperation } from "../../src/api/protocol/operation.js";
import { type OperationsAt, operations } from "../../src/api/protocol/operations.js";
import { baseClusterVersion, featureVersions } from "../../src/base/config/versions.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { AskOutcome, Effects, Ticket } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { type Fault, fault, retryOf } from "../../src/base/kernel/fault.js";
import type { Fields } from "../../src/base/kernel/fields.js";
import { rejected } from "../../src/base/kernel/rejected.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import { subjects } from "../../src/base/names/subjects.js";
import { partitionOfMove } from "../../src/control/ledger/move.js";
import type { RouterConfig } from "./config.js";
import { unknownTable } from "./errors.js";
import { faultIn } from "./faults.js";
import type { Locations } from "./locations.js";
import type { PendingRequest, RequestTracker } from "./request-tracker.js";

export interface Leaders {
  /** Executes a declared leader operation. */
  execute(pending: PendingRequest, op: OperationsAt<"leaders">, body: Fields, context: Context): Effects;
  submit(call: LeaderCall, context: Context): Effects;
  /** Calls `done` only once the change is in force on the nodes, and for all writes to the table `writesOf`. */
  submitAndAwait(call: LeaderCall, context: Context, writesOf?: string): Effects;
  answered(ticket: Ticket, outcome: AskOutcome, context: Context): Effects | undefined;
  /** Resends the requests whose retry delay has elapsed. */
  retry(context: Context): Effects;
}

/** One request to one leader. */
export interface LeaderCall {
  readonly pending: PendingRequest;
  readonly partition: number;
  readonly request: AdminRequest;
  /** The request changes state, so its outcome is unknown after a lost reply. */
  readonly changes: boolean;
  /** An earlier attempt may already have succeeded. */
  readonly maybeDone?: boolean;
  wasDone?(why: Fault): boolean;
  /** Handles a CONFLICT instead of failing the request. No attempt of this request can take effect afterwards. */
  readonly conflicted?: (() => Effects) | undefined;
  done(answer: Done, context: Context): Effects;
}

interface Attempt {
  readonly call: LeaderCall;
  tries: number;
  maybeDone: boolean;
  /** Whether this request is counted among the client request's changes with an unknown outcome. */
  isCounted: boolean;
}

export const leadersTimer = "router/admin";
const maxRequests = 256;
const retryDelayMs = 60;

export function createLeaders(
  config: RouterConfig,
  tracker: RequestTracker,
  locations: Locations,
  tickets: Tickets,
): Leaders {
  const asked = new Map<Ticket, Attempt>();
  let paused: Attempt[] = [];

  function submit(call: LeaderCall, context: Context): Effects {
    if (asked.size + paused.length >= maxRequests)
      return tracker.reject(
        call.pending,
        fault("OVERLOADED", "too many administrative changes are in progress; try again later", { retryAfterMs: 200 }),
      );
    return ask({ call, tries: 0, maybeDone: call.maybeDone === true, isCounted: false }, context);
  }

  function submitAndAwait(call: LeaderCall, context: Context, writesOf?: string): Effects {
    const { pending, partition } = call;
    const done = (answer: Done, later: Context): Effects => {
      const request = { kind: "awaitNodes", seq: answer.viewSeq, ...(writesOf !== undefined && { writesOf }) } as const;
      const confirm: LeaderCall = {
        pending,
        partition,
        request,
        changes: false,
        done: (_, at) => call.done(answer, at),
      };
      return ask({ call: confirm, tries: 0, maybeDone: false, isCounted: false }, later);
    };
    return submit({ ...call, done }, context);
  }

  function ask(attempt: Attempt, context: Context): Effects {
    const { pending, partition, request, changes } = attempt.call;
    const leftMs = Math.max(1, Math.ceil(pending.deadlineMs - context.nowMs));
    const ticket = tickets.next();
    asked.set(ticket, attempt);
    if (!attempt.isCounted && changes) {
      attempt.isCounted = true;
      pending.adminChanges++;
    }
    const timeoutMs = Math.min(leftMs, config.timing.appendTimeoutMs * 2);
    return [{ kind: "ask", subject: subjects.admin(partition), body: request, timeoutMs, ticket }];
  }

  function pause(attempt: Attempt, why: string): Effects {
    const { pending } = attempt.call;
    pending.waitingFor = why;
    if (attempt.isCounted && !attempt.maybeDone) {
      attempt.isCounted = false;
      pending.adminChanges--;
    }
    attempt.tries++;
    paused.push(attempt);
    return paused.length === 1 ? [{ kind: "wake", name: leadersTimer, afterMs: retryDelayMs }] : none;
  }

  function onAnswer(attempt: Attempt, outcome: AskOutcome, context: Context): Effects {
    const { pending, partition, done } = attempt.call;
    if (pending.finished) return none;
    const leader = `the leader of control partition ${partition}`;
    if (outcome.kind === "nobody") return pause(attempt, `${leader} is unavailable`);
    if (outcome.kind === "timeout") {
      attempt.maybeDone = true;
      return pause(attempt, `${leader} did not answer in time`);
    }
    const carried = faultIn(outcome.body);
    if (carried !== undefined) return onRefusal(attempt, carried, context);
    const answer = decodeAdminAnswer(outcome.body);
    if (!answer.ok) return [rejected("admin answer", answer.fault.message), ...tracker.reject(pending, answer.fault)];
    return "fault" in answer.value ? onRefusal(attempt, answer.value.fault, context) : done(answer.value, context);
  }

  function onRefusal(attempt: Attempt, why: Fault, context: Context): Effects {
    const { pending, wasDone, done, conflicted } = attempt.call;
    if (why.code === "CONFLICT" && conflicted !== undefined) {
      if (attempt.isCounted) pending.adminChanges--;
      return conflicted();
    }
    const retry = retryOf(why.code);
    if (retry === "ask") attempt.maybeDone = true;
    if (retry !== "no") return pause(attempt, why.message);
    if (attempt.maybeDone && wasDone?.(why) === true) return done(doneBefore(why), context);
    return tracker.reject(pending, why);
  }

  function partitionsOf({ leaders }: LeadersOperation, { table, move }: Fields): readonly number[] {
    const all = locations.views().map(({ partition }) => partition);
    if (leaders === "all") return all;
    if (leaders === "move") return [partitionOfMove(Number(move), Math.max(1, all.length))];
    return [leaders === "table" ? locations.partitionOf(String(table)) : 0];
  }

  /** Returns an error if the body names a table or node that does not exist. */
  function unknownIn({ table, node }: Fields): Fault | undefined {
    if (typeof table === "string" && locations.table(table) === undefined) return unknownTable(table);
    if (typeof node !== "string") return undefined;
    const known = [...new Set(locations.views().flatMap((view) => [...view.nodes.keys()]))];
    if (known.includes(node)) return undefined;
    return fault("UNKNOWN_NODE", `there is no node ${node}; there are ${known.sort().join(", ")}`, { node });
  }

  return {
    submit,
    submitAndAwait,
    execute(pending, op, body, context) {
      const unknown = unknownIn(body);
      if (unknown !== undefined) return tracker.reject(pending, unknown);
      const operation: LeadersOperation = operations[op];
      const by = pending.group;
      const request = operation.asks?.(body, by) ?? ({ ...body, kind: op, by } as AdminRequest);
      const changes = operation.audited !== undefined;
      const partitions = partitionsOf(operation, body);
      const required = requiredVersion(operation, body);
      const outdated = locations
        .views()
        .find((view) => partitions.includes(view.partition) && (view.leaderVersion ?? baseClusterVersion) < required);
      if (outdated !== undefined) return tracker.reject(pending, outdatedLeader(outdated.partition));
      const answers: Done[] = [];
      const done = (answer: Done): Effects => {
        answers.push(answer);
        if (answers.length < partitions.length) return none;
        return tracker.reply(pending, operation.toReply?.(body, answers) ?? { done: true });
      };
      const wasDone = (why: Fault): boolean => operation.wasDone?.(why, body) === true;
      const send = operation.awaitsNodes === true ? submitAndAwait : submit;
      return partitions.flatMap((partition) => send({ pending, partition, request, changes, wasDone, done }, context));
    },
    answered(ticket, outcome, context) {
      const attempt = asked.get(ticket);
      if (attempt === undefined) return undefined;
      asked.delete(ticket);
      return onAnswer(attempt, outcome, context);
    },
    retry(context) {
      const due = paused.filter(({ call }) => !call.pending.finished);
      paused = [];
      return due.flatMap((attempt) => ask(attempt, context));
    },
  };
}

/** The lowest protocol version of a leader that understands the whole request. */
function requiredVersion({ fieldsRequire = {} }: LeadersOperation, body: Fields): number {
  const used = Object.entries(fieldsRequire).filter(([field]) => (body[field] ?? false) !== false);
  return Math.max(0, ...used.map(([, feature]) => (feature === undefined ? 0 : featureVersions[feature])));
}

function outdatedLeader(partition: number): Fault {
  const cause = `the leader of control partition ${partition} runs an earlier version, which does not support this`;
  return fault("NOT_POSSIBLE", `${cause}; upgrade every host first`);
}

/** Reconstructs the result of an earlier attempt from the rejection of its retry. */
function doneBefore({ detail }: Fault): Done {
  return { done: true, viewSeq: 0, ...(typeof detail?.move === "number" ? { move: detail.move } : {}) };
}

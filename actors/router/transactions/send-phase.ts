// Delivers a phase of a transaction to its rows, wherever splits and merges have put them.
// These operations belong to no request. They may be given up, because primaries ask again about overdue locks.

import { limits } from "../../../src/base/config/limits.js";
import { emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import { invariant } from "../../../src/base/kernel/invariant.js";
import type { Phase, PhaseReply, RowRef } from "../../../src/data/query/phase.js";
import { unnamedGroup } from "../../../src/prediction/load/group.js";
import type { Operation, Outcome } from "../call.js";
import type { Located } from "../locations.js";
import type { Services } from "../services.js";
import { commitTuning } from "./tuning.js";

/** `divide`: the rows are too many for one operation, or no longer share a fragment. */
export type Answer = PhaseReply | "dropped" | "unreachable" | "divide";

export interface Answers {
  readonly told: PhaseReply[];
  /** Rows whose tables no longer exist. */
  readonly dropped: RowRef[];
  /** False if some rows could not be reached. */
  isComplete: boolean;
}

export type Unlocked = (places: readonly RowRef[], context: Context) => Effects;

export function sendPhase(
  services: Services,
  places: readonly RowRef[],
  phase: Phase,
  context: Context,
  done: (answers: Answers, context: Context) => Effects,
  reached: Unlocked = () => none,
): Effects {
  const answers: Answers = { told: [], dropped: [], isComplete: true };
  let rowsLeft = places.length;
  const sendAll = (groups: readonly (readonly RowRef[])[], now: Context): Effects =>
    groups.flatMap((group) =>
      sendPhaseToFragment(services, group, phase, now, (answer, later) => onAnswer(group, answer, later)),
    );
  const onAnswer = (group: readonly RowRef[], answer: Answer, now: Context): Effects => {
    if (answer === "divide" && group.length > 1) return sendAll(divided(services, group), now);
    const isLost = answer === "divide" || answer === "unreachable";
    if (isLost) answers.isComplete = false;
    else if (answer === "dropped") answers.dropped.push(...group);
    else answers.told.push(answer);
    const effects = isLost ? none : reached(group, now);
    rowsLeft -= group.length;
    return rowsLeft > 0 ? effects : [...effects, ...done(answers, now)];
  };
  return rowsLeft === 0 ? done(answers, context) : sendAll(groupsOf(services, places), context);
}

/** Sends one operation for rows of one fragment. */
export function sendPhaseToFragment(
  services: Services,
  places: readonly RowRef[],
  phase: Phase,
  context: Context,
  done: (answer: Answer, context: Context) => Effects,
): Effects {
  const [first] = places;
  invariant(first !== undefined, "a phase names at least one row");
  const table = tableOf(services, first);
  if (typeof table === "string") return done(table, context);
  if (places.length > limits.batchOps) return done("divide", context);
  const steps = places.map(({ position }) => ({ act: "check", position, document: emptyBytes }) as const);
  const operation: Operation = {
    table,
    access: "write",
    onlyChecks: true,
    group: unnamedGroup,
    lane: "prompt",
    anyReplica: false,
    deadlineMs: context.nowMs + commitTuning.phaseTimeoutMs,
    attemptTimeoutMs: services.config.timing.askTimeoutMs,
    bytes: places.reduce((sum, { position }) => sum + position.length + 32, 64),
    find: () => services.locations.fragmentAt(table, first.position),
    // No request cancels this operation at its deadline, and a later attempt would have no time to be answered.
    abandonReason: ({ dueMs, lastFault }) =>
      routingFault(services, table, places) ?? (dueMs >= operation.deadlineMs ? lastFault : undefined),
    opFor: () => ({ op: "write", requestId: phase.id, steps, phase }),
    done: (outcome, later) => {
      services.telling.open--;
      return done(answerOf(phase, outcome), later);
    },
  };
  services.telling.open++;
  return services.dispatcher.submit(operation, context).effects;
}

function answerOf({ kind }: Phase, outcome: Outcome): Answer {
  if ("fault" in outcome) return failureOf(outcome.fault);
  const told = outcome.result.op === "write" ? outcome.result.vote : undefined;
  switch (told?.state) {
    case "committed":
      return told;
    case "refused":
      // A reason means that the fragment rejected this message, not that the transaction was aborted.
      return told.why === undefined ? told : failureOf(told.why);
    case "held":
      return kind === "ask" ? told : "divide";
    case "done":
      return kind === "forget" ? told : "unreachable";
    default:
      return "unreachable";
  }
}

function failureOf({ code }: Fault): Answer {
  if (code === "UNKNOWN_TABLE") return "dropped";
  return code === "SPANS_FRAGMENTS" || code === "TOO_LARGE" ? "divide" : "unreachable";
}

/** `unreachable` while this router does not know the table yet. */
function tableOf({ locations }: Services, { table, tableId }: RowRef): Located | "dropped" | "unreachable" {
  const located = locations.table(table);
  if (located?.def.id === tableId) return located;
  if (!locations.ready()) return "unreachable";
  const view = locations.views().find(({ partition }) => partition === locations.partitionOf(table));
  return view !== undefined && tableId < view.nextTableId ? "dropped" : "unreachable";
}

/** Returns a fault if the table was dropped, or if a split has separated these rows. */
export function routingFault(
  { locations }: Services,
  table: Located,
  places: readonly Pick<RowRef, "position">[],
): Fault | undefined {
  if (locations.table(table.def.name)?.def.id !== table.def.id && locations.ready()) return dropped(table);
  const fragments = new Set(places.map(({ position }) => locations.fragmentAt(table, position)?.id));
  return fragments.size < 2 ? undefined : fault("SPANS_FRAGMENTS", "the fragment was split between these rows");
}

export function dropped({ def }: Located): Fault {
  return fault("UNKNOWN_TABLE", `table ${def.name} was dropped`);
}

/** Groups rows by fragment, or by table where the fragment is not known. */
function groupsOf(services: Services, places: readonly RowRef[]): readonly (readonly RowRef[])[] {
  const groups = new Map<number | string, RowRef[]>();
  for (const place of places) {
    const table = tableOf(services, place);
    const fragment = typeof table === "string" ? undefined : services.locations.fragmentAt(table, place.position);
    const key = fragment?.id ?? `${place.table}/${place.tableId}`;
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [place]);
    else group.push(place);
  }
  return [...groups.values()];
}

function divided(services: Services, places: readonly RowRef[]): readonly (readonly RowRef[])[] {
  const groups = groupsOf(services, places);
  const middle = places.length >> 1;
  return groups.length > 1 ? groups : [places.slice(0, middle), places.slice(middle)];
}

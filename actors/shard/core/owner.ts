// What an owner of a part of a shard's state gives the shard: its initial state, its handlers, and a rule for each of
// its fields that says what a change of the replica's range or role does to it.

import type { Context } from "../../../src/base/kernel/context.js";
import type { Handlers } from "../../../src/base/kernel/dispatch.js";
import { type AskOutcome, type Effects, none, type ReadOutcome, type Ticket } from "../../../src/base/kernel/effect.js";
import type { AskPurpose, CommitPurpose, ReadPurpose, ShardMessage, Timer } from "./messages.js";
import type { Shard, Transition } from "./shard.js";

export type ReplyHandler<State, Outcome> = (
  state: State,
  ticket: Ticket,
  outcome: Outcome,
  context: Context,
) => Effects;

/** A reply may outlive the role or run that requested it, in which case its handler ignores it. */
export interface Owner<State> {
  /** The owner's state, under symbols that its folder does not export. */
  create(core: Pick<Shard, "config" | "replica" | "log" | "tickets">): object;
  transition(state: State, event: Transition): Effects;
  readonly messages?: Partial<Handlers<State, ShardMessage>>;
  readonly timers?: Partial<Record<Timer, (state: State, context: Context) => Effects>>;
  readonly logReads?: Partial<Record<ReadPurpose, ReplyHandler<State, ReadOutcome>>>;
  readonly answers?: Partial<Record<AskPurpose, ReplyHandler<State, AskOutcome>>>;
  readonly commits?: Partial<Record<CommitPurpose, (state: State, ticket: Ticket, context: Context) => Effects>>;
}

type Rule<Action> = Readonly<Record<Transition, Action>>;

/** The table is total, so a new field does not compile without a rule. `reset` restores the initial value. */
export type Rules<State, Fields> = Record<
  keyof Fields,
  Rule<"keep" | "reset" | ((state: State) => Effects | undefined)>
>;

export const keep: Rule<"keep"> = {
  split: "keep",
  merged: "keep",
  sealed: "keep",
  opening: "keep",
  opened: "keep",
  demoted: "keep",
  loadEnded: "keep",
  emptied: "keep",
};

export function whenServingEnds<const Action>(action: Action): Rule<Action | "keep"> {
  return { ...keep, sealed: action, opening: action, demoted: action };
}

/** For fields that are valid for one uninterrupted period as the serving primary. */
export const whileServing: Rule<"keep" | "reset"> = whenServingEnds("reset");
/** For a primary's work on its rows, which may belong to another fragment after a range change. */
export const whileServingRange: Rule<"keep" | "reset"> = {
  ...whileServing,
  split: "reset",
  merged: "reset",
  opened: "reset",
  loadEnded: "reset",
};
/** For fields that are derived from the stored rows, in any role. */
export const untilEmptied: Rule<"keep" | "reset"> = { ...keep, emptied: "reset" };

/** Runs all handlers in table order, then resets fields. Handlers therefore see the old values. */
export function applyRules<State, Fields extends object>(
  state: State,
  event: Transition,
  rules: Rules<State, Fields>,
  fields: Fields,
  initial: Fields,
): Effects {
  const names = Object.keys(rules) as (keyof Fields)[];
  const effects = names.flatMap((name) => {
    const action = rules[name][event];
    return typeof action === "function" ? (action(state) ?? none) : none;
  });
  for (const name of names) if (rules[name][event] === "reset") fields[name] = initial[name];
  return effects;
}

// Backtests policies about once a day on the last weeks of load, and adopts the best unless a mode was set manually.
// - The history comes from the forecasters. No trial runs if it is too short.
// - The choice is stored in the ledger beside the configured policy, so it survives a change of leader.
// - A result is discarded if the policy changed during the trial.

import { defaultPolicy, type Policy } from "../../src/base/config/policy.js";
import { changedPolicy, isSameChange } from "../../src/base/config/policy-change.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effects, WorldMessage } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { formatDuration } from "../../src/base/text/duration.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import {
  changesToTry,
  chooseChange,
  type PolicyTrial,
  type PolicyTrialInput,
  trialText,
} from "../../src/control/plan/policy-choice.js";
import type { LoadCurves } from "../../src/prediction/load/curves.js";
import { capacityOf } from "./capacity.js";
import type { Draft } from "./draft.js";
import type { LeaderState, TrialMemory } from "./state.js";

/** The user recorded for automatic policy changes. */
export const chooserName = "planner";

/** Minimum history (three days) and interval between policy backtests (one day), in slots of the long horizon. */
const minHistorySlots = 864;
const betweenSlots = 288;
/** A history not refreshed for this many slots belongs to a forecaster that is gone. */
const staleSlots = 36;
/** A backtest needs minutes of CPU, whatever the sample interval. */
const timeoutMs = 3_600_000;

export function createTrialMemory(): TrialMemory {
  return {
    histories: new Map(),
    running: undefined,
    triedAtMs: undefined,
    wanted: undefined,
    note: undefined,
    unannouncedMs: undefined,
    text: "",
  };
}

/** Discards results after a policy change. The next history update starts a new trial. */
export function forgetTrial({ trial }: LeaderState): void {
  trial.triedAtMs = undefined;
  trial.wanted = undefined;
  trial.text = "the policy was changed; it will be backtested on the load history within an hour";
}

/** The effective policy: the configured one with the automatic choice applied. */
export function effectivePolicy({ policy }: ClusterView): Policy {
  return changedPolicy(policy?.policy ?? defaultPolicy(), policy?.chosen?.change ?? {});
}

export function onLoadHistory(state: LeaderState, forecaster: string, curves: LoadCurves, context: Context): Effects {
  const { trial } = state;
  trial.histories.set(forecaster, { curves, heardAtMs: context.nowMs });
  for (const [id, { heardAtMs }] of trial.histories)
    if (context.nowMs - heardAtMs > staleSlots * curves.slotMs) trial.histories.delete(id);
  return isDue(state, curves.slotMs, context) ? beginTrial(state, context) : none;
}

function isDue({ trial, planner }: LeaderState, slotMs: number, { nowMs }: Context): boolean {
  if (trial.running !== undefined && nowMs - trial.running.sentAtMs < timeoutMs) return false;
  if (trial.triedAtMs !== undefined && nowMs - trial.triedAtMs < betweenSlots * slotMs) return false;
  return planner.forecastCache.forecasters(nowMs).every(({ id, series }) => series === 0 || trial.histories.has(id));
}

function beginTrial(state: LeaderState, { nowMs }: Context): Effects {
  const past = pastOf(state);
  if (typeof past === "string") {
    state.trial.text = past;
    return none;
  }
  const ticket = state.tickets.next();
  state.trial.running = { ticket, policy: past.policy, sentAtMs: nowMs };
  return [{ kind: "compute", job: "tryPolicies", input: past, ticket }];
}

/** The input of a policy backtest, or the reason why none can run. */
function pastOf(state: LeaderState): PolicyTrialInput | string {
  const { view } = state.tail;
  const pasts = [...state.trial.histories.values()].map(({ curves }) => ownPart(curves, view));
  const spanMs = Math.max(0, ...pasts.map(({ slotMs, curves }) => slotMs * (curves[0]?.length ?? 0)));
  const neededMs = minHistorySlots * (pasts[0]?.slotMs ?? 0);
  if (spanMs < neededMs) return `Policies are backtested once there are ${formatDuration(neededMs)} of load history`;
  const nodes = [...view.nodes.values()].filter(({ state: is, draining }) => is === "up" && !draining);
  const capacities = nodes.map(({ id }) => capacityOf(state, id)).filter((capacity) => capacity > 0);
  if (capacities.length === 0) return "no policy was backtested: no node has reported its capacity";
  const fragments = [...view.fragments.values()];
  const bytes = fragments.map(({ id, primary }) => state.sessions.status(primary, id)?.bytes ?? 0);
  const policy = view.policy?.policy ?? defaultPolicy();
  // The present size of a cluster that scales may be that of a trough, which every peak of the history would overload.
  const peakNodes = policy.scaling === undefined ? nodes.length : state.scaling.feed?.controller.review?.heldNodes;
  if (peakNodes === undefined) return "Policies are backtested once the autoscaler has replayed the load history";
  return {
    pasts,
    nodes: Math.max(nodes.length, peakNodes),
    capacityQps: meanOf(capacities),
    replicas: Math.max(1, Math.min(nodes.length, Math.round(meanOf(fragments.map(({ replicas }) => replicas.length))))),
    fragmentBytes: meanOf(bytes),
    policy,
    changes: changesToTry(policy),
  };
}

/** Restricts the history to this control partition's fragments. */
function ownPart(past: LoadCurves, { fragments }: ClusterView): LoadCurves {
  return { ...past, parts: past.parts.filter(({ fragment }) => fragments.has(fragment)) };
}

function meanOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length);
}

/** Returns undefined if the result belongs to another job. */
export function onTrialResult(
  state: LeaderState,
  { ticket, outcome }: Extract<WorldMessage, { kind: "computed" }>,
  { nowMs, wallMs }: Context,
): Effects | undefined {
  const { trial } = state;
  const { running } = trial;
  if (running?.ticket !== ticket) return undefined;
  trial.running = undefined;
  trial.triedAtMs = nowMs;
  const done = outcome.ok ? trialIn(outcome.output) : undefined;
  if (done === undefined) {
    trial.text = "the last policy backtest failed; see the leader's log";
    return [{ kind: "log", level: "warn", event: "policyTrialFailed", fields: outcome.ok ? {} : { ...outcome.fault } }];
  }
  const { policy: held } = state.tail.view;
  if (!isSame(held?.policy ?? defaultPolicy(), running.policy)) {
    trial.triedAtMs = undefined;
    return none;
  }
  const isFree = held === undefined || held.isFree === true;
  const present = held?.chosen?.change ?? {};
  const change = chooseChange(done.trial, present, running.policy.minimumGainPerGib);
  trial.text = trialText(done.trial, running.policy, change, isFree);
  if (isFree && !isSameChange(change, present)) {
    trial.wanted = { policy: running.policy, chosen: { change, why: trial.text, atMs: wallMs } };
    state.dirty = true;
  }
  return [{ kind: "log", level: "info", event: "policiesTried", fields: { tookMs: done.tookMs, found: trial.text } }];
}

function isSame(one: Policy, other: Policy): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}

/** The output comes from a local worker thread, so a shallow check suffices. */
function trialIn(output: unknown): { readonly trial: PolicyTrial; readonly tookMs: number } | undefined {
  return typeof output === "object" && output !== null && "trial" in output && "tookMs" in output
    ? (output as { readonly trial: PolicyTrial; readonly tookMs: number })
    : undefined;
}

export function recordChoice({ trial }: LeaderState, draft: Draft, { wallMs }: Context): void {
  const { wanted } = trial;
  if (wanted === undefined) return;
  trial.wanted = undefined;
  const { policy: held } = draft.view;
  if (held !== undefined && (held.isFree !== true || !isSame(held.policy, wanted.policy))) return;
  const { policy, by, atMs } = held ?? { policy: defaultPolicy(), by: chooserName, atMs: wallMs };
  draft.emit({ kind: "policyChanged", policy, by, atMs, isFree: true, chosen: wanted.chosen });
  trial.unannouncedMs = wanted.chosen.atMs;
}

/** Describes the current choice and the last trial's result. */
export function choiceReport({ trial, tail }: LeaderState): object {
  const { policy: held } = tail.view;
  const chosen = held?.chosen;
  const followed = effectivePolicy(tail.view);
  return {
    isFree: held === undefined || held.isFree === true,
    mode: followed.mode,
    risk: followed.risk,
    ...(chosen === undefined ? {} : { sinceMs: chosen.atMs }),
    text: trial.text === "" ? (chosen?.why ?? "") : trial.text,
  };
}

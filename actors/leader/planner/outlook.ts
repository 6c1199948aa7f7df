// What the leader expects: the planned loads, the announced events, and the overloads that its plan does not prevent.
// The replies to `plan` and `health` both come from here.
// - Nothing is computed until someone asks, and then once per planning round.
// - A preview costs as much as a round, so a large cluster refreshes one per round.

import type { AnnouncedEvent, PlannedLoads } from "../../../src/api/protocol/plan-report.js";
import { limits } from "../../../src/base/config/limits.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { timeOfDay } from "../../../src/base/text/moment.js";
import type { ExpectedOverload } from "../../../src/control/health/report.js";
import { present, usesForecasts } from "../../../src/control/plan/periods.js";
import type { Preview } from "../../../src/control/plan/preview.js";
import { type Profile, type ProfileWindow, windowsOf } from "../../../src/prediction/forecast/profile.js";
import { adviceOf, policyOf } from "../planner.js";
import { effectivePolicy } from "../policy-trial.js";
import { declaredProfiles } from "../profiles.js";
import type { LeaderState, Round } from "../state.js";
import { type Announcement, announcedEvent } from "./announced.js";
import type { KnownEvent, RoundSummary } from "./outlook-memory.js";
import { fragmentLoads, plannedLoads } from "./planned-loads.js";
import { previewProfile } from "./preview.js";

const maxEvents = 20;
const reachMs = 366 * 86_400_000;
/** The previews of one round, and the fragments that they may plan together. */
const previewBudget = { count: 4, fragments: 2000 } as const;
/** The age of a preview, in rounds, at which it is refreshed: after a change of placement, and without one. */
const previewRounds = { min: 0.5, max: 6 } as const;
/** A fragment carries an event if it gets this share of the added load. */
const minSpreadShare = 0.01;
/** A less likely overload is shown in the plan, but is no warning. */
const likelyRisk = 0.5;
const maxNames = 6;

/** The size of each list in a plan report. One reply holds the reports of all control partitions. */
export function listBytes({ config }: LeaderState): number {
  return limits.replyBytes / 5 / config.partitions;
}

export function loadsOf(state: LeaderState, round: Round): PlannedLoads {
  return summaryOf(state, round).loads;
}

function summaryOf(state: LeaderState, round: Round): RoundSummary<Round> {
  const { outlook } = state;
  if (outlook.summary?.round !== round) {
    const fragments = fragmentLoads(round);
    const loads = plannedLoads(fragments, round.input.grid.endsMs.length, listBytes(state));
    outlook.summary = { round, fragments, loads, previews: 0 };
  }
  return outlook.summary;
}

/** The nearest events, in order of time. */
export function eventsOf(state: LeaderState, context: Context): AnnouncedEvent[] {
  const { last } = state.planner;
  const next = nextWindows(state, context.wallMs);
  const upcoming = next.filter(({ window }) => window.fromMs > context.wallMs).map(({ known }) => known);
  refreshPreviews(state, upcoming, context);
  const policy = effectivePolicy(state.tail.view);
  return next.map(({ known: { profile, preview }, window }) => {
    const spread = last && preview && spreadOf(summaryOf(state, last), profile, window, preview);
    return announcedEvent({ profile, window, preview, spread }, policy, context.wallMs);
  });
}

/** Only the profiles for this control partition's tables count, because a preview covers no others. */
function nextWindows(state: LeaderState, wallMs: number): { known: KnownEvent; window: ProfileWindow }[] {
  const { outlook, tail } = state;
  const own = declaredProfiles(state).filter(({ targets }) =>
    targets.some(({ table }) => tail.view.tableIds.has(table)),
  );
  const profiles = new Map(own.map((profile) => [profile.name, profile]));
  for (const name of outlook.events.keys()) if (!profiles.has(name)) outlook.events.delete(name);
  for (const [name, profile] of profiles) {
    const known = outlook.events.get(name);
    if (known?.profile === profile && (known.window?.toMs ?? Number.POSITIVE_INFINITY) > wallMs) continue;
    const [window] = windowsOf(profile, wallMs, wallMs + reachMs, 1);
    outlook.events.set(name, { profile, window, preview: undefined, previewedMs: 0, previewedSeq: 0 });
  }
  return [...outlook.events.values()]
    .flatMap((known) => (known.window === undefined ? [] : { known, window: known.window }))
    .sort((a, b) => a.window.fromMs - b.window.fromMs)
    .slice(0, maxEvents);
}

/** A new event is assessed at once. The others take turns, the oldest preview first. */
function refreshPreviews(state: LeaderState, events: readonly KnownEvent[], context: Context): void {
  const { last } = state.planner;
  const summary = last && summaryOf(state, last);
  const budget = Math.min(previewBudget.count, Math.ceil(previewBudget.fragments / state.tail.view.fragments.size));
  const stale = events
    .filter((event) => isStale(state, event, context.wallMs))
    .sort((a, b) => a.previewedMs - b.previewedMs);
  for (const event of stale.slice(0, budget)) {
    if (summary !== undefined && event.preview !== undefined && summary.previews++ >= budget) return;
    const preview = previewProfile(state, event.profile, context);
    // A warning must not vanish because a node has just restarted.
    const wasKnown = event.preview !== undefined && event.preview.unknown === undefined;
    if (preview.unknown === undefined || !wasKnown) event.preview = preview;
    event.previewedMs = context.wallMs;
    event.previewedSeq = state.tail.view.seq;
  }
}

function isStale({ planner, tail: { view } }: LeaderState, event: KnownEvent, wallMs: number): boolean {
  const { preview, previewedMs, previewedSeq } = event;
  if (preview === undefined) return true;
  if (planner.last !== undefined && previewedMs >= planner.last.plan.atMs) return false;
  const hasChanged = preview.unknown !== undefined || previewedSeq !== view.seq;
  return wallMs - previewedMs >= policyOf(view).roundMs * (hasChanged ? previewRounds.min : previewRounds.max);
}

/** Steps are cut at the start of an event, so its load is the difference between two steps. */
function spreadOf(
  { round, fragments }: RoundSummary<Round>,
  { targets }: Profile,
  { fromMs }: ProfileWindow,
  { rate }: Preview,
): Announcement["spread"] {
  const step = round.input.grid.endsMs.findIndex((endMs) => round.plan.atMs + endMs > fromMs + 1);
  if (step < 0 || rate <= 0) return undefined;
  const tables = new Set(targets.map(({ table }) => table));
  const loaded = fragments.filter(
    ({ table, now, mean }) => tables.has(table) && (mean[step] ?? 0) - (mean[step - 1] ?? now) >= minSpreadShare * rate,
  );
  const nodes = new Set(loaded.map(({ primary }) => primary)).size;
  return nodes === 0 ? undefined : { fragments: loaded.length, nodes };
}

/** The overloads that neither the plan nor autoscaling will prevent, in order of time. */
export function overloadsOf(state: LeaderState, events: readonly AnnouncedEvent[]): ExpectedOverload[] {
  const announced = events
    .filter((event) => event.state === "overload")
    .map(({ name, fromMs, text, remedy }) => ({ atMs: fromMs, event: name, summary: text.slice(0, -1), remedy }));
  const { last } = state.planner;
  const forecast = last === undefined ? [] : forecastOverload(state, last, events);
  return [...announced, ...forecast].sort((a, b) => a.atMs - b.atMs);
}

/** The first likely overload in the plan, apart from those of upcoming events, which have their own assessment. */
function forecastOverload(state: LeaderState, round: Round, events: readonly AnnouncedEvent[]): ExpectedOverload[] {
  const { plan, policy, input, model } = round;
  const ids = input.nodes.map(({ id }) => id);
  const acts = policy.mode === "predictive" || policy.mode === "reactive";
  const risks = plan.risks.filter(({ node }) => state.sessions.get(node)?.power?.basis !== "assumed");
  const assessed = events.filter((event) => event.state !== "running" && event.state !== "unknown");
  for (const [step, endMs] of input.grid.endsMs.entries()) {
    const atMs = plan.atMs + (input.grid.endsMs[step - 1] ?? 0);
    // The plan's risks concern `fullShare`, and a node that merely exceeds that is not overloaded.
    const period = usesForecasts(policy) ? 1 + step : present;
    const nodes = risks.filter(
      ({ node, before, after }) =>
        ((acts ? after : before)[step] ?? 0) >= likelyRisk && model.risk(ids.indexOf(node), period, 1) >= likelyRisk,
    );
    if (nodes.length === 0) continue;
    if (assessed.some(({ fromMs, toMs }) => fromMs < plan.atMs + endMs && toMs > atMs)) continue;
    const { nodesNeeded = 0, nodesThere = 0 } = adviceOf(state)[step] ?? {};
    const missing = Math.ceil(nodesNeeded - 1e-9) - nodesThere;
    if (missing > 0 && acts && nodesNeeded <= (policy.scaling?.mostNodes ?? 0)) continue;
    const names = nodes.slice(0, maxNames).map(({ node }) => node);
    const who = nodes.length > maxNames ? `${nodes.length} nodes` : names.join(", ");
    const when = step === 0 ? "" : ` from ${timeOfDay(atMs)}`;
    const summary = `Overload of ${who} is expected${when}, and the plan does not bring the load below ${Math.round(policy.fullShare * 100)} %`;
    const remedy = missing > 0 ? "Add nodes; foreshard advise says how many" : "See foreshard plan for the cause";
    return [{ atMs, summary, remedy }];
  }
  return [];
}

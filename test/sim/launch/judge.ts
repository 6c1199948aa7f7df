// Judges a launch by what its clients saw and by what the ledger recorded.

import type { Bound } from "./bound.js";
import type { Outcome } from "./run.js";
import type { Scenario } from "./scenario.js";
import type { Sent } from "./traffic.js";

const minServedShare = 0.99;
/** A load that exceeds the cluster must still get as much service as one that fits. */
const minOverloadedUtilization = 0.7;
const maxNewFragmentsPerNode = 4;
const minJudgedMs = 15_000;

/** The share of requests sent since `fromMs` that were served. NaN if there were none. */
export function servedShare(sent: readonly Sent[], fromMs: number, toMs: number = Number.POSITIVE_INFINITY): number {
  const during = sent.filter(({ atMs }) => atMs >= fromMs && atMs < toMs);
  return during.filter(({ isServed }) => isServed).length / during.length;
}

export function percent(share: number): string {
  return `${(100 * share).toFixed(1)} %`;
}

/** Returns the violated expectations. */
export function judgeLaunch(scenario: Scenario, bound: Bound, outcome: Outcome): string[] {
  return [
    ...outcome.damage.slice(0, 3).map((text) => `damage: ${text}`),
    ...judgeService(scenario, bound, outcome),
    ...judgeSteadiness(scenario, bound, outcome),
  ];
}

/** From when the load must be served, if it fits. */
export function dueAtMs(scenario: Scenario, bound: Bound, { killed }: Pick<Outcome, "killed">): number {
  const { eventAtMs, announceAtMs, downMs } = scenario;
  if (scenario.case === "unannounced") return eventAtMs + bound.neededNoticeMs;
  const plannedAtMs = killed === undefined ? announceAtMs : killed.atMs + downMs;
  return Math.max(eventAtMs, plannedAtMs + bound.neededNoticeMs);
}

/** Extends the event until there is something to judge after the latest time at which its load can be due. */
export function prolonged(scenario: Scenario, bound: Bound): Scenario {
  const killed = scenario.case.endsWith("Killed") ? { host: "", atMs: scenario.eventAtMs } : undefined;
  const endAtMs = Math.ceil(dueAtMs(scenario, bound, { killed }) / 1000) * 1000 + minJudgedMs;
  return { ...scenario, endAtMs: Math.max(scenario.endAtMs, endAtMs) };
}

function judgeService(scenario: Scenario, bound: Bound, outcome: Outcome): string[] {
  const { eventAtMs, settledAtMs, endAtMs, steadyAtMs, capacity, zones } = scenario;
  const { sent, killed } = outcome;
  const [hot, others] = [sent.filter(({ isHot }) => isHot), sent.filter(({ isHot }) => !isHot)];
  const needs = (whose: string, share: number): string[] =>
    share >= minServedShare ? [] : [`service: ${percent(share)} of ${whose} served`];
  const dueMs = dueAtMs(scenario, bound, outcome);
  // An outage may fail requests of any tenant.
  const problems = needs("the other tenants' load", servedShare(others, killed === undefined ? steadyAtMs : dueMs));
  if (scenario.case === "absent") problems.push(...needs("the usual load", servedShare(hot, steadyAtMs)));
  else if (bound.fits) {
    const whose =
      dueMs > eventAtMs ? `the event's load after ${Math.round((dueMs - eventAtMs) / 1000)} s` : "the event's load";
    problems.push(...needs(whose, servedShare(hot, dueMs)));
  } else if (scenario.case === "oversize") {
    const served = sent.filter(({ atMs, isServed }) => isServed && atMs >= settledAtMs).length;
    const utilization = (1000 * served) / (endAtMs - settledAtMs) / (capacity * zones.length);
    if (utilization < minOverloadedUtilization)
      problems.push(`service: only ${percent(utilization)} of the cluster is used`);
  }
  return problems;
}

function judgeSteadiness(scenario: Scenario, bound: Bound, outcome: Outcome): string[] {
  const { steadyAtMs, announceAtMs, eventAtMs, settledAtMs, endAtMs, zones } = scenario;
  const { steps, repeated, fragments } = outcome;
  const atMost = (max: number, when: string, fromMs: number, toMs: number): string[] => {
    const count = steps.filter(({ atMs }) => atMs >= fromMs && atMs < toMs).length;
    return count <= max ? [] : [`steadiness: ${count} steps ${when}`];
  };
  const settledMs = Math.max(settledAtMs, dueAtMs(scenario, bound, outcome));
  const added = fragments.after - fragments.before;
  return [
    ...atMost(0, "under the usual load", steadyAtMs, scenario.case === "unannounced" ? eventAtMs : announceAtMs),
    // The layout for an event that does not arrive may be undone, once.
    ...(scenario.case === "absent" ? [] : atMost(0, "after the event's load had settled", settledMs, endAtMs)),
    ...repeated.slice(0, 1).map((what) => `oscillation: ${repeated.length} steps were repeated, such as ${what}`),
    ...(added > maxNewFragmentsPerNode * zones.length ? [`fragments: ${added} were added`] : []),
  ];
}

// Runs and judges the launch of one seed, possibly in a worker thread, and describes it.

import { loadHash } from "../../../cluster/platform/hash.js";
import { type Bound, boundOf } from "./bound.js";
import { dueAtMs, judgeLaunch, percent, prolonged, servedShare } from "./judge.js";
import { type Outcome, runLaunch } from "./run.js";
import { type LaunchCase, type Scenario, scenarioOf, totalRate } from "./scenario.js";

export interface LaunchJob {
  readonly seed: number;
  readonly case: LaunchCase;
  readonly scale?: number | undefined;
  readonly trace?: boolean | undefined;
}

export interface LaunchReport extends LaunchJob {
  /** The load fits and its notice suffices, so it must be served from its first second. */
  readonly isCovered: boolean;
  readonly problems: readonly string[];
  readonly line: string;
  readonly details: readonly string[];
}

const hash = await loadHash();

export default function launchSeed(job: LaunchJob): LaunchReport {
  const drawn = scenarioOf(job.seed, job.case, job.scale);
  const bound = boundOf(drawn);
  const scenario = prolonged(drawn, bound);
  const outcome = runLaunch(scenario, hash, job.trace === true ? console.log : undefined);
  const problems = judgeLaunch(scenario, bound, outcome);
  const isCovered = bound.fits && job.case !== "absent" && dueAtMs(scenario, bound, outcome) === scenario.eventAtMs;
  const line = `${problems.length === 0 ? "ok  " : "FAIL"} ${summaryOf(scenario, bound, outcome)}`;
  return { ...job, isCovered, problems, line, details: detailsOf(scenario, bound, outcome) };
}

function summaryOf(scenario: Scenario, bound: Bound, { sent, steps, fragments }: Outcome): string {
  const { seed, layout, zones, replicas, eventAtMs, announceAtMs } = scenario;
  const count = (...kinds: string[]): number => steps.filter(({ kind }) => kinds.includes(kind)).length;
  return [
    `seed ${String(seed).padEnd(4)} ${scenario.case} ${layout.padEnd(10)} ${zones.length} nodes ×${replicas}`,
    `load ${percent(bound.utilization)}${bound.fits ? "" : " (does not fit)"}`,
    `notice ${(eventAtMs - announceAtMs) / 1000} s${bound.isNoticeEnough ? "" : " (short)"}`,
    `served ${percent(servedShare(sent, eventAtMs))}`,
    `fragments ${fragments.before} > ${fragments.after}`,
    `${count("move", "handover")} moves`,
  ].join(", ");
}

function detailsOf(scenario: Scenario, bound: Bound, outcome: Outcome): string[] {
  const { rows, tenants, hotTenant, skew, zones, capacity, writeShare, copyBytesPerS, sampleMs } = scenario;
  const { sent, steps, killed, plans } = outcome;
  const hotRows = rows.filter(({ tenant }) => tenant === hotTenant);
  const timeline: (readonly [number, string])[] = [
    [scenario.steadyAtMs, "-- the cluster must be steady"],
    [scenario.announceAtMs, scenario.case === "unannounced" ? "-- no announcement" : "-- announcement"],
    [scenario.eventAtMs - 2000, `-- plan: ${planText(plans[0])}`],
    [scenario.eventAtMs, "-- the event begins"],
    [dueAtMs(scenario, bound, outcome), "-- the load must be served if it fits"],
    [scenario.settledAtMs, "-- the cluster must be steady"],
    [scenario.endAtMs - 2000, `-- plan: ${planText(plans[1])}`],
    ...(killed === undefined ? [] : [[killed.atMs, `-- ${killed.host} is killed`] as const]),
    ...steps.map(({ atMs, kind, what, why }) => [atMs, `${kind.padEnd(8)} ${what}  ${why}`] as const),
  ];
  const servedIn = (second: number): string =>
    (100 * servedShare(sent, second * 1000, (second + 1) * 1000)).toFixed(0).padStart(4);
  const perLine = 20;
  const seconds = scenario.endAtMs / 1000;
  return [
    `nodes of ${capacity}/s in zones ${zones.join(" ")}; copies at ${copyBytesPerS / 1024} KiB/s; samples of ${sampleMs} ms`,
    `${tenants.length} tenants share ${totalRate(rows, "baseRate").toFixed(1)}/s with skew ${skew.betweenTenants}; ${percent(writeShare)} writes`,
    `${hotTenant} has ${hotRows.length} rows with skew ${skew.withinTenant} and ${totalRate(hotRows, "baseRate").toFixed(1)}/s, and adds ${Math.round(totalRate(rows, "eventRate"))}/s`,
    `the bound needs ${(bound.neededNoticeMs / 1000).toFixed(1)} s of notice`,
    ...timeline.sort((a, b) => a[0] - b[0]).map(([atMs, text]) => `${(atMs / 1000).toFixed(1).padStart(6)} s  ${text}`),
    "percent served in each second:",
    ...Array.from({ length: Math.ceil(seconds / perLine) }, (_, line) => {
      const first = line * perLine;
      const cells = Array.from({ length: Math.min(perLine, seconds - first) }, (_, at) => servedIn(first + at));
      return `${String(first).padStart(6)} s ${cells.join("")}`;
    }),
  ];
}

function planText(reply: unknown): string {
  const omitted = [
    "policy",
    "policyBy",
    "policySinceMs",
    "choice",
    "sizing",
    "stepEndsMs",
    "doubted",
    "nodes",
    "advice",
  ];
  return JSON.stringify(reply, (name, value: unknown) => {
    if (omitted.includes(name)) return undefined;
    return typeof value === "number" ? Math.round(100 * value) / 100 : value;
  });
}

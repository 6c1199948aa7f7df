// Feeds the dashboard with the demo's data in simulated time, showing the runs with and without forecasts side by side.

import type { Day, DetailTable, Mark, PlannerStep } from "../../../cluster/dashboard/topics.js";
import { moveStep } from "../../../cluster/monitoring/messages/plan.js";
import { packageVersion } from "../../../cluster/platform/version.js";
import { highIndex, lowIndex, medianIndex } from "../../../src/forecast/quantiles.js";
import type { ScriptedDashboard } from "../live/scripted-dashboard.js";
import { windowMs } from "../replay/meter.js";
import type { Snapshot } from "../replay/trial.js";
import type { Course } from "./course.js";
import { createDayClock, type DayClock } from "./day-clock.js";

export interface StageSetting {
  readonly speed: number;
  readonly shownMs: number;
  readonly lookMs: number;
  /** Capacity of one node, in queries per second. */
  readonly ceiling: number;
  /** Autoscaling is on. Moves are then omitted, because they would hide the node changes. */
  readonly isScaled: boolean;
}

export interface Stage {
  show(snapshot: Snapshot, course: Course): void;
  /** Switches to the run without forecasts. */
  turn(): void;
  end(figures: DetailTable, summary: string): void;
}

const titles = {
  with: "With forecasts: nodes are added before the load rises",
  without: "The same day without forecasts: scaling reacts to the current load",
} as const;
const maxStepsShown = 3;

export function createStage(page: ScriptedDashboard, setting: StageSetting): Stage {
  let other: Day | undefined;
  let isOther = false;
  let loads: (number | null)[] = [];
  let nodes: (number | null)[] = [];

  function dayOf(snapshot: Snapshot, course: Course, clock: DayClock): Day {
    const { elapsedMs, beganAtMs, running, farForecast, plan } = snapshot;
    const next = plan?.scaling?.next ?? null;
    const nowMs = clock.at(beganAtMs + elapsedMs);
    const stepMs = setting.lookMs * setting.speed;
    // The chart spans the whole day from the start and fills in over time.
    const length = Math.ceil(setting.shownMs / setting.lookMs);
    const filled = (known: readonly (number | null)[]): (number | null)[] =>
      Array.from({ length }, (_, at) => known[at] ?? null);
    const shown = { fromMs: clock.at(beganAtMs), stepMs, loads: filled(loads), nodes: filled(nodes) };
    // Both simulated days are shown from midnight to midnight.
    const endMs = shown.fromMs + length * stepMs;
    const ahead = farForecast === undefined || isOther ? null : aheadOf(farForecast, clock, endMs);
    const changes = course.changes().map(({ atMs, nodes: count, before }): Mark => {
      return { atMs: clock.at(atMs), kind: "nodes", text: `${count} nodes instead of ${before}`, isAhead: false };
    });
    const refusals = snapshot.meter.windows().flatMap(({ missed }, at): Mark[] => {
      const text = `${missed} queries delayed or rejected`;
      const atMs = clock.at(beganAtMs + (at + 0.5) * windowMs);
      return missed === 0 ? [] : [{ atMs, kind: "trouble", text, isAhead: false }];
    });
    const marks = [...changes, ...refusals];
    const isToCome = next !== null && !isOther && clock.at(next.atMs) < endMs;
    return {
      next: isToCome ? { nodes: next.nodes, atMs: clock.at(next.atMs) } : null,
      ...{ nowMs, isMadeUp: true, hour: shown, day: shown, hourAhead: ahead, dayAhead: ahead },
      ...{ capacity: running * setting.ceiling, nodes: running, marks, learning: { hour: "", day: "" } },
    };
  }

  return {
    show(snapshot, course) {
      const { elapsedMs, beganAtMs, meter, running, moves } = snapshot;
      const clock = createDayClock(beganAtMs, setting.speed);
      const at = Math.floor(elapsedMs / setting.lookMs);
      loads[at] = Math.round([...snapshot.loads.values()].reduce((sum, load) => sum + load, 0));
      nodes[at] = running;
      const day = dayOf(snapshot, course, clock);
      if (isOther) other = day;
      const last = meter.window(Math.max(0, Math.floor(elapsedMs / windowMs) - 2));
      const lost = last.missed;
      const found = {
        name: "clients",
        state: "warning",
        found: `${lost} queries were just delayed or rejected`,
        remedy: "",
      } as const;
      page.tell("status", { version: packageVersion(), trouble: "", sampleMs: 100, orders: false });
      page.tell("health", lost > 0 ? { state: "warning", checks: [found] } : { state: "well", checks: [] });
      page.tell("room", {
        nodes: [...snapshot.loads].map(([id, load]) => ({
          ...({ id, zone: "", state: "up", draining: false, perSecond: Math.round(load) } as const),
          ...{ capacity: setting.ceiling, isAssumed: false, soon: null, freeBytes: null },
        })),
      });
      const changed = course.changes().map((change): PlannerStep => {
        const what = `${change.nodes} nodes instead of ${change.before}`;
        const why = clock.text(change.why, change.atMs);
        return { atMs: clock.at(change.atMs), what, why, verdict: "", fragment: -1, isOwnText: true };
      });
      const moved = moves
        .filter(({ cause, startedMs }) => !setting.isScaled && cause === "plan" && startedMs >= beganAtMs)
        .map((move): PlannerStep => {
          const { atMs, what, why, verdict } = moveStep(move);
          const texts = {
            what: clock.text(what, atMs),
            why: clock.text(why, atMs),
            verdict: clock.text(verdict, atMs),
          };
          return { atMs: clock.at(atMs), ...texts, fragment: -1, isOwnText: true };
        });
      page.tell("told", {
        now: [isOther ? titles.without : titles.with],
        next: plannedSteps(snapshot, day),
        underWay: [],
        done: [...changed, ...moved].sort((a, b) => b.atMs - a.atMs).slice(0, maxStepsShown),
      });
      page.tell("clients", {
        tables: [
          {
            ...{ name: "all regions", perSecond: last.queries, slowMs: Math.round(last.p99Ms) },
            medianMs: Math.round(last.p50Ms * 10) / 10,
            ...{ refused: 0, again: last.refused + last.failed, unknown: 0 },
          },
        ],
        quotas: [],
      });
      if (!isOther) page.tell("day", day);
      page.tell("beside", { title: titles.with, otherTitle: titles.without, day: other ?? null, figures: null });
    },
    turn() {
      isOther = true;
      loads = [];
      nodes = [];
    },
    end(figures, summary) {
      page.tell("told", { now: [summary], next: [], underWay: [], done: [] });
      page.tell("beside", { title: titles.with, otherTitle: titles.without, day: other ?? null, figures });
    },
  };
}

/** The next planned change in node count. */
function plannedSteps({ plan }: Snapshot, { next, nodes }: Day): PlannerStep[] {
  if (next === null) return [];
  const what = `${next.nodes} nodes instead of ${plan?.scaling?.nodes ?? nodes}`;
  return [{ atMs: next.atMs, what, why: "", verdict: "", fragment: -1, isOwnText: true }];
}

function aheadOf(
  { total, stepMs }: NonNullable<Snapshot["farForecast"]>,
  clock: DayClock,
  endMs: number,
): Day["dayAhead"] {
  const atMs = clock.at(total.atMs);
  const shown = { atMs, stepMs: clock.at(total.atMs + stepMs) - atMs };
  const steps = total.steps.slice(0, Math.max(0, Math.floor((endMs - atMs) / shown.stepMs)));
  const column = (level: number): number[] => steps.map((row) => Math.round(row[level] ?? 0));
  return total.series === 0 || steps.length === 0
    ? null
    : { ...shown, low: column(lowIndex), middle: column(medianIndex), high: column(highIndex) };
}

// Computes the page's overview from the monitor's data: health, node utilisation, planned actions, latency and errors,
// and the load timeline.

import type { QuotaLine } from "../../src/api/protocol/admin.js";
import type { HorizonName } from "../../src/prediction/forecast/horizons.js";
import type { PlanInfo } from "../client/index.js";
import type { ClusterMonitor } from "../monitoring/collector/monitor.js";
import type { Band } from "../monitoring/collector/node-forecasts.js";
import { type Check, checksOf, type Findings } from "../monitoring/health/checks.js";
import type { Measurements } from "../monitoring/health/measurements.js";
import { natsStatusChecks } from "../monitoring/health/nats-checks.js";
import { publicationChecks } from "../monitoring/health/publications.js";
import { learningText } from "../monitoring/messages/forecast.js";
import { nodeDetails, planSummary } from "../monitoring/messages/health.js";
import { natsCells, natsHeads } from "../monitoring/messages/nats-load.js";
import { eventSentences, moveStep, plannedSteps, type Step } from "../monitoring/messages/plan.js";
import { resizeSteps } from "../monitoring/messages/sizing.js";
import { packageVersion } from "../platform/version.js";
import { busiestOf } from "./busiest.js";
import { nodeOutlook } from "./outlook.js";
import { plansOf } from "./plans.js";
import type {
  Clients,
  Day,
  ForecastBand,
  Health,
  LoadHistory,
  Mark,
  PlannerStep,
  PlannerSummary,
  Utilization,
} from "./topics.js";

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
const historyPoints = 120;
const maxSteps = 12;
const maxMarks = 200;
const closedGraceMs = 3_000;

/**
 * Reports a fragment as not serving only if it is also in `before`, because a healthy fragment stops serving briefly
 * when its primary changes.
 */
export function stillClosed<F extends { readonly id: number; readonly serving: boolean }>(
  fragments: readonly F[],
  before: ReadonlySet<number> | undefined,
): F[] {
  return fragments.map((one) => (before === undefined || before.has(one.id) ? one : { ...one, serving: true }));
}

/** Returns a health check that tracks how long each fragment has been unavailable. */
export function createHealth(monitor: ClusterMonitor): () => Health {
  let closedSinceMs: ReadonlyMap<number, number> | undefined;
  return () => {
    const findings = findingsOf(monitor);
    const nowMs = performance.now();
    const overdue = [...(closedSinceMs ?? [])].flatMap(([id, atMs]) => (nowMs - atMs >= closedGraceMs ? id : []));
    const fragments = stillClosed(findings.fragments, closedSinceMs && new Set(overdue));
    const sinceMs = (id: number): number =>
      closedSinceMs === undefined ? nowMs - closedGraceMs : (closedSinceMs.get(id) ?? nowMs);
    closedSinceMs = new Map(findings.fragments.filter(({ serving }) => !serving).map(({ id }) => [id, sinceMs(id)]));
    const { poller } = monitor;
    // The page is live, so it also warns of a symptom that has not recurred yet, and of a forecast overload.
    const isDegraded = ({ name }: Check): boolean =>
      name === "outlook" || (name === "load" && findings.verdict.symptom !== undefined);
    return healthOf([
      ...checksOf({ ...findings, fragments }).map(
        (one): Check => (isDegraded(one) ? { ...one, state: "warning" } : one),
      ),
      ...publicationChecks(poller.publications()),
      ...natsStatusChecks(poller.natsStatus()),
    ]);
  };
}

function healthOf(checks: readonly Check[]): Health {
  const has = (state: string): boolean => checks.some((one) => one.state === state);
  return { state: has("wrong") ? "wrong" : has("warning") ? "warning" : "well", checks };
}

function findingsOf(monitor: ClusterMonitor): Findings {
  const { poller, nodeForecasts } = monitor;
  const views = [...poller.views().values()];
  const replicaCounts = new Map<string, number>();
  const fragments = views.flatMap((view) =>
    [...view.fragments.values()].map((fragment) => {
      const table = view.tables.get(fragment.table);
      for (const { node } of fragment.replicas) replicaCounts.set(node, (replicaCounts.get(node) ?? 0) + 1);
      return {
        id: fragment.id,
        table: table?.name ?? "?",
        serving: fragment.activatedEpoch === fragment.epoch,
        replicas: fragment.replicas,
        wanted: fragment.replicasWanted > 0 ? fragment.replicasWanted : (table?.replicas ?? 1),
      };
    }),
  );
  const plans = plansOf(monitor);
  const scaling = plans[0]?.scaling;
  const forecasters = nodeForecasts.forecasters(performance.now());
  return {
    nowMs: Date.now(),
    verdict: monitor.health().verdict,
    nodes: poller
      .nodes()
      .map(({ id, state, draining }) => ({ id, state, draining, replicas: replicaCounts.get(id) ?? 0 })),
    partitions: poller.partitions() ?? [],
    tables: views.flatMap((view) => [...view.tables.values()]),
    fragments,
    incidents: poller.incidents().map((incident) => ({ ...incident, outcome: outcomeOf(incident.outcome) })),
    moves: poller.moves().map(({ progress, ...move }) => ({ ...move, ...(progress == null ? {} : { progress }) })),
    forecasters: fragments.length === 0 ? undefined : forecasters,
    versions: [packageVersion()],
    ownVersion: packageVersion(),
    measured: measurementsOf(monitor),
    ...(scaling === undefined ? {} : { scaling }),
    overloads: plans.flatMap(({ overloads = [] }) => overloads),
    storage: poller.storage(),
    held: poller.longLocks(),
  };
}

function outcomeOf(word: string): "healed" | "refused" | "noticed" {
  return word === "healed" || word === "refused" ? word : "noticed";
}

function measurementsOf(monitor: ClusterMonitor): Measurements {
  const nowMs = performance.now();
  const nodes = [...monitor.replicas.nodes()].filter(([id]) => monitor.poller.nodes().some((node) => node.id === id));
  const hosts = [...monitor.figures()].flatMap(([id, figures]) => (figures === undefined ? [] : { ...figures, id }));
  return {
    freeBytes: Object.fromEntries(
      nodes.flatMap(([id, { freeBytes }]) => (freeBytes === undefined ? [] : [[id, freeBytes]])),
    ),
    heartbeatSeconds: Object.fromEntries(nodes.map(([id, { heardAtMs }]) => [id, (nowMs - heardAtMs) / 1000])),
    leaseSeconds: Object.fromEntries([...monitor.leaseAges()].map(([partition, ageMs]) => [partition, ageMs / 1000])),
    loopDelaySeconds: Object.fromEntries(hosts.map(({ id, loopDelayMs }) => [id, loopDelayMs / 1000])),
    hasForecaster: hosts.some(({ role }) => role === "forecaster"),
  };
}

export function utilizationOf(monitor: ClusterMonitor): Utilization {
  const loads = new Map(monitor.health().nodes.map((node) => [node.id, node]));
  const [plan] = plansOf(monitor);
  const bands = [monitor.bands("short"), monitor.bands("long")];
  const known = monitor.replicas.nodes();
  const nodes = monitor.poller.nodes().map(({ id, zone, state, draining }) => {
    const power = known.get(id)?.power;
    const load = state === "up" ? loads.get(id) : undefined;
    const peaks = bands.flatMap((band) => band.get(id)?.peakHigh ?? []);
    return {
      id,
      zone,
      state,
      draining,
      perSecond: round(load?.qps ?? 0),
      utilization: load?.utilization ?? 0,
      isSaturated: load !== undefined && load.bottleneck !== null,
      details: load === undefined ? "" : nodeDetails(load),
      capacity: Math.round(power?.capacityQps ?? 0),
      isAssumed: power?.basis !== "configured" && power?.basis !== "learned",
      ...nodeOutlook(plan, id, peaks.length === 0 ? null : round(Math.max(...peaks)), power?.capacityQps ?? 0),
      // Rounded, because the exact value changes with every write.
      freeBytes: roughly(known.get(id)?.freeBytes),
    };
  });
  const isUrgent = (node: (typeof nodes)[number]): number => Number(node.state === "down" || node.isSaturated);
  nodes.sort((a, b) => isUrgent(b) - isUrgent(a) || b.utilization - a.utilization);
  const load = monitor.poller.natsStatus()?.load;
  if (load === undefined) return { nodes };
  return { nodes, nats: { heads: natsHeads, rows: load.servers.map(natsCells), empty: "", balancing: load.balancing } };
}

function roughly(bytes: number | undefined): number | null {
  return bytes === undefined ? null : Number(bytes.toPrecision(2));
}

export function clientsOf(monitor: ClusterMonitor): Clients {
  const finite = (ms: number): number | null => (Number.isFinite(ms) ? ms : null);
  const tables = monitor.traffic.recent().flatMap(({ partition, table, perSecond, medianMs, slowMs, ...ends }) => {
    const name = monitor.poller.views().get(partition)?.tables.get(table)?.name;
    if (name === undefined) return [];
    const { refused, again, unknown } = ends;
    return [
      {
        name,
        perSecond: round(perSecond),
        medianMs: finite(medianMs),
        slowMs: finite(slowMs),
        refused,
        again,
        unknown,
      },
    ];
  });
  return {
    tables: tables.sort((a, b) => b.perSecond - a.perSecond),
    shedPerSecond: round(monitor.health().nodes.reduce((sum, { shedQps = 0 }) => sum + shedQps, 0)),
    busiest: busiestOf(monitor),
    quotas: quotaLines(monitor.poller.quotas()),
  };
}

export function plannerSummaryOf(monitor: ClusterMonitor): PlannerSummary {
  const [plan, ...others] = plansOf(monitor);
  const { poller } = monitor;
  const stepOf = (move: Parameters<typeof moveStep>[0]): PlannerStep => ({
    ...moveStep(move),
    isOwnText: move.cause === "operator",
  });
  const moves = (lines: ReturnType<typeof poller.moves>): PlannerStep[] =>
    lines.map(({ end, verdict, ...move }) =>
      stepOf({ ...move, ...(end == null ? {} : { end }), ...(verdict == null ? {} : { verdict }) }),
    );
  return {
    now:
      plan === undefined
        ? ["No leader has reported a plan yet."]
        : [
            ...others.flatMap(({ events = [] }) => eventSentences(events)),
            ...planSummary(plan, monitor.health().verdict),
            ...(plan.sizing?.summary ?? []),
          ],
    next: plan === undefined ? [] : [...plannedSteps(plan).slice(0, maxSteps), ...resizeSteps(plan)].map(planned),
    underWay: moves(poller.moves()).slice(0, maxSteps),
    done: moves(poller.pastMoves().slice(-maxSteps)).reverse(),
  };
}

function planned(step: Step): PlannerStep {
  return { ...step, isOwnText: false };
}

export function dayOf(monitor: ClusterMonitor, nowMs = Date.now()): Day {
  const hour = hourHistory(monitor);
  const [plan] = plansOf(monitor);
  const total = plan?.sizing?.forecast;
  const up = monitor.poller.nodes().filter(({ state }) => state === "up");
  const capacities = up.flatMap(({ id }) => monitor.replicas.nodes().get(id)?.power?.capacityQps ?? []);
  const mean = capacities.reduce((sum, each) => sum + each, 0) / Math.max(1, capacities.length);
  const isLongKnown = warmUpNote(monitor, "long") === "";
  const near = joinedForecast(monitor.allNodes("short"), isLongKnown ? monitor.allNodes("long") : undefined);
  return {
    nowMs,
    hour: withCapacities(monitor, hour),
    day: withCapacities(monitor, dayHistory(monitor, hour)),
    hourAhead: near && forecastOf(near),
    planned: plannedLine(plansOf(monitor)),
    dayAhead: total === undefined ? null : forecastOf(total),
    capacity: Math.round(mean * up.length),
    nodes: up.length,
    next: plan?.scaling?.next ?? null,
    marks: marksOf(monitor, plan, nowMs),
    learning: {
      hour: warmUpNote(monitor, "short") || unreliableNote(plan),
      day: total === undefined ? "The forecast of the next day begins after two days of load." : "",
    },
  };
}

function withCapacities({ capacityHistory }: ClusterMonitor, history: LoadHistory): LoadHistory {
  return { ...history, capacities: capacityHistory.series(history.fromMs, history.stepMs, history.loads.length) };
}

/** Uses the mean over all series, because each series starts at its own first query. */
function warmUpNote({ nodeForecasts }: ClusterMonitor, horizon: HorizonName): string {
  const records = nodeForecasts.records().filter((record) => record.horizon === horizon);
  const series = records.reduce((sum, record) => sum + record.series, 0);
  if (series === 0) return "There is no forecast yet: it begins a minute after the first query.";
  const matured = records.reduce((sum, record) => sum + record.matured, 0) / series;
  return learningText(matured, nodeForecasts.slotMs(horizon));
}

function unreliableNote(plan: PlanInfo | undefined): string {
  return (plan?.doubted ?? []).length === 0
    ? ""
    : "Parts of this forecast are unreliable; the planner uses their current and announced load.";
}

function forecastOf({ atMs, stepMs, low, middle, high }: ForecastBand): ForecastBand {
  return { atMs, stepMs, low: low.map(round), middle: middle.map(round), high: high.map(round) };
}

/** Load of the last hour, from the samples this monitor received. */
function hourHistory({ poller, traffic }: ClusterMonitor): LoadHistory {
  const pasts = poller.nodes().map(({ id }) => traffic.past(id));
  const ends = pasts.flatMap((past) => past.at(-1)?.atMs ?? []);
  const begins = pasts.flatMap((past) => past[0]?.atMs ?? []);
  if (ends.length === 0) return { fromMs: 0, stepMs: 1, loads: [], nodes: [] };
  const [first, last] = [Math.min(...begins), Math.max(...ends)];
  const stepMs = Math.max(5_000, Math.ceil((last - first) / historyPoints / 5_000) * 5_000);
  const fromMs = Math.floor(first / stepMs) * stepMs;
  const length = Math.floor((last - fromMs) / stepMs) + 1;
  const [loads, nodes] = [new Float64Array(length), new Float64Array(length)];
  for (const past of pasts) {
    const [sums, counts] = [new Float64Array(length), new Float64Array(length)];
    for (const { atMs, perSecond } of past) {
      const at = Math.floor((atMs - fromMs) / stepMs);
      sums[at] = (sums[at] ?? 0) + perSecond;
      counts[at] = (counts[at] ?? 0) + 1;
    }
    counts.forEach((count, at) => {
      if (count === 0) return;
      loads[at] = (loads[at] ?? 0) + (sums[at] ?? 0) / count;
      nodes[at] = (nodes[at] ?? 0) + 1;
    });
  }
  return {
    fromMs,
    stepMs,
    loads: Array.from(loads, (load, at) => (nodes[at] === 0 ? null : round(load))),
    nodes: Array.from(nodes, (count) => (count === 0 ? null : count)),
  };
}

/** Load of the last day according to a forecaster; falls back to this monitor's samples. */
function dayHistory({ nodeForecasts }: ClusterMonitor, hour: LoadHistory): LoadHistory {
  const history = nodeForecasts.day();
  if (history === undefined || history.loads.length * history.slotMs < hour.loads.length * hour.stepMs) return hour;
  const known = (value: number): number | null => (Number.isNaN(value) ? null : round(value));
  return {
    fromMs: history.first * history.slotMs,
    stepMs: history.slotMs,
    loads: Array.from(history.loads, known),
    nodes: Array.from(history.nodes, (count) => (Number.isNaN(count) || count === 0 ? null : Math.round(count))),
  };
}

function marksOf(monitor: ClusterMonitor, plan: PlanInfo | undefined, nowMs: number): Mark[] {
  const { poller, eventLog } = monitor;
  const moved = [...poller.pastMoves(), ...poller.moves()].map(({ startedMs, table, fragment, from, to }): Mark => {
    return { atMs: startedMs, kind: "move", text: `${table}/${fragment}: ${from} to ${to}`, isAhead: false };
  });
  const planned = (plan === undefined ? [] : plannedSteps(plan)).flatMap(({ atMs, what }): Mark[] =>
    atMs > nowMs ? [{ atMs, kind: "move", text: what, isAhead: true }] : [],
  );
  const incidents = poller.incidents().map(({ atMs, node, what }): Mark => {
    return { atMs, kind: "trouble", text: `${node}: ${what}`, isAhead: false };
  });
  const noted = eventLog.all().flatMap(({ atMs, kind, text }): Mark[] => {
    if (text.startsWith("target node count: ")) return [{ atMs, kind: "nodes", text, isAhead: false }];
    return kind === "notice" ? [{ atMs, kind: "act", text, isAhead: false }] : [];
  });
  const announced = (plan?.events ?? []).map(({ name, fromMs }): Mark => {
    return { atMs: fromMs, kind: "act", text: `event ${name} starts`, isAhead: false };
  });
  return [...moved, ...planned, ...announced, ...incidents, ...noted]
    .filter(({ atMs }) => atMs > nowMs - dayMs)
    .sort((a, b) => b.atMs - a.atMs)
    .slice(0, maxMarks);
}

function round(value: number): number {
  return value >= 100 ? Math.round(value) : Math.round(value * 10) / 10;
}

// Formats the quota usage of client groups for the page.

const units = { perSecond: "operations/s", rows: "rows", bytes: "bytes" } as const;
const maxLines = 10;

/** Returns one line for each of the most heavily used quotas. */
function quotaLines(quotas: readonly QuotaLine[]): readonly string[] {
  const left = quotas.length - maxLines;
  const rest = left > 0 ? [`${left} more: foreshard quota list`] : [];
  const lines = [...quotas]
    .sort((a, b) => fullness(b) - fullness(a))
    .slice(0, maxLines)
    .map((quota) => {
      const uses = (["perSecond", "rows", "bytes"] as const).flatMap((field) => {
        const { limit, used, fullMs } = quota[field];
        if (limit === null) return [];
        const share = `${used} of ${limit} ${units[field]} (${Math.round((used / limit) * 100)} %)`;
        return used >= limit || fullMs === null
          ? [share]
          : [`${share}, full ${new Date(fullMs).toISOString().slice(0, 16)}`];
      });
      return `${quota.group}: ${uses.length === 0 ? `${quota.rows.used} rows, no limit` : uses.join("; ")}`;
    });
  return [...lines, ...rest];
}

function fullness({ perSecond, rows, bytes }: QuotaLine): number {
  return Math.max(...[perSecond, rows, bytes].map(({ limit, used }) => (limit === null ? 0 : used / limit)));
}

// Joins the forecast's two horizons and the planner's load into the future part of the hour timeline.

type Steps = Pick<Band, "atMs" | "stepMs" | "low" | "middle" | "high">;

/** The short steps, which `foreshard forecast` shows, and then the long ones, which average away short peaks. */
export function joinedForecast(short: Steps | undefined, long: Steps | undefined): ForecastBand | null {
  if (short === undefined || long === undefined) return short ?? long ?? null;
  const { atMs, stepMs } = short;
  const length = Math.floor((long.atMs + long.stepMs * long.middle.length - atMs) / stepMs);
  const column = (name: "low" | "middle" | "high"): number[] =>
    Array.from({ length: Math.max(length, short.middle.length) }, (_, step) => {
      const longStep = Math.floor((atMs + step * stepMs - long.atMs) / long.stepMs);
      return short[name][step] ?? long[name][Math.max(0, longStep)] ?? 0;
    });
  return { atMs, stepMs, low: column("low"), middle: column("middle"), high: column("high") };
}

/** The load that the leaders plan with, summed over the control partitions, in the steps of the first. */
export function plannedLine(plans: readonly PlanInfo[]): NonNullable<Day["planned"]> {
  const known = plans.filter(({ loads }) => loads !== undefined);
  const { atMs = 0, stepEndsMs = [] } = known[0] ?? {};
  return stepEndsMs.map((endMs, step) => {
    const [fromMs, toMs] = [Math.round(atMs + (stepEndsMs[step - 1] ?? 0)), Math.round(atMs + endMs)];
    return { fromMs, toMs, load: known.reduce((sum, plan) => sum + loadAt(plan, (fromMs + toMs) / 2), 0) };
  });
}

function loadAt({ atMs: plannedMs = 0, stepEndsMs = [], loads }: PlanInfo, atMs: number): number {
  return loads?.mean.at(stepEndsMs.findIndex((endMs) => plannedMs + endMs > atMs)) ?? 0;
}

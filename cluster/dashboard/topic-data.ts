// Computes the content of the page's topics. The functions are pure, apart from reading the monitor.

import { boundText } from "../../actors/router/cluster-ops.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import { partitionOfFragment } from "../../src/base/names/subjects.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { createRing } from "../../src/control/placement/ring.js";
import type { TableDef } from "../../src/data/table/table.js";
import { horizonNames } from "../../src/prediction/forecast/horizons.js";
import { highIndex, lowIndex, medianIndex, quantileCount } from "../../src/prediction/forecast/quantiles.js";
import type { MoveLine } from "../monitoring/collector/decoders.js";
import type { ClusterMonitor } from "../monitoring/collector/monitor.js";
import type { Band } from "../monitoring/collector/node-forecasts.js";
import type {
  BandRow,
  Events,
  Forecasts,
  FragmentDetail,
  FragmentRow,
  Load,
  MoveRow,
  Moves,
  Past,
  RecordRow,
  Shape,
  Sizes,
} from "./topics.js";

const arcsOfRing = 360;
const maxPastMoves = 50;
const maxEvents = 120;
/** Limit on history points over all nodes, because the first rendering waits for them. */
const maxPoints = 2_200;
const utf8 = new TextEncoder();
const maxBoundLength = 80;

export function shapeOf(monitor: ClusterMonitor, hash: Hash): Shape {
  const nodes = monitor.poller.nodes();
  const index = new Map(nodes.map(({ id }, at) => [id, at]));
  const tables = tablesOf(monitor);
  const fragments: FragmentRow[] = [];
  tables.forEach(({ view, table }, at) => {
    for (const id of view.order.get(table.id) ?? []) {
      const fragment = view.fragments.get(id);
      if (fragment === undefined) continue;
      fragments.push([
        id,
        at,
        fragment.from.length === 0 ? "" : keyText(table, fragment.from),
        index.get(fragment.primary) ?? -1,
        fragment.replicas.flatMap(({ node }) => index.get(node) ?? []),
        fragment.activatedEpoch === fragment.epoch ? 1 : 0,
        round(hash.h32(utf8.encode(`fragment/${id}`)) / 2 ** 32, 4),
        fragment.epoch,
      ]);
    }
  });
  return {
    nodes: nodes.map(({ id, zone, state, draining }) => ({ id, zone, state, draining })),
    leaders: (monitor.poller.partitions() ?? []).map(({ partition, term, leader }) => ({ partition, term, leader })),
    tables: tables.map(({ table: { name, partitioning, replicas } }) => ({ name, partitioning, replicas })),
    arcs: arcsOf(nodes, index, hash),
    fragments,
  };
}

function tablesOf(monitor: ClusterMonitor): { readonly view: ClusterView; readonly table: TableDef }[] {
  return [...monitor.poller.views().values()]
    .flatMap((view) => [...view.tables.values()].map((table) => ({ view, table })))
    .sort((a, b) => (a.table.name < b.table.name ? -1 : 1));
}

function arcsOf(
  nodes: readonly { readonly id: string; readonly zone: string; readonly weight: number }[],
  index: ReadonlyMap<string, number>,
  hash: Hash,
): number[] {
  const { points, owners } = createRing(nodes, hash);
  let next = 0;
  return Array.from({ length: arcsOfRing }, (_, arc) => {
    const at = (arc / arcsOfRing) * 2 ** 32;
    while (next < points.length && (points[next] ?? 0) < at) next++;
    return index.get((owners[next] ?? owners[0])?.id ?? "") ?? -1;
  });
}

function keyText(table: TableDef, position: Uint8Array): string {
  const key = boundText(table, position);
  const text = typeof key === "string" ? key : key instanceof Date ? key.toISOString() : JSON.stringify(key, textOf);
  return text.slice(0, maxBoundLength);
}

function textOf(_name: string, value: unknown): unknown {
  return typeof value === "bigint" ? String(value) : value;
}

export function pastOf(monitor: ClusterMonitor): Past {
  const all = monitor.poller.nodes();
  const each = Math.max(1, Math.ceil((all.length * 720) / maxPoints));
  const nodes = all.map(({ id }) => [
    id,
    monitor.traffic
      .past(id)
      .filter((_, at, past) => (past.length - 1 - at) % each === 0)
      .map(({ atMs, perSecond, cpuShare }) => [atMs, round(perSecond, 1), round(cpuShare, 3)] as const),
  ]);
  return { nodes: Object.fromEntries(nodes) };
}

export function loadOf(monitor: ClusterMonitor): Load {
  const nodes = [...monitor.traffic.now()].map(([id, { atMs, perSecond, cpuShare, load }]) => [
    id,
    [
      atMs,
      round(perSecond, 1),
      round(cpuShare, 3),
      round(load.loopDelayMs, 1),
      Math.round(monitor.replicas.capacityOf(id) ?? 0),
    ],
  ]);
  const fragments = [...monitor.traffic.rates()].map(([id, rate]) => [id, round(rate, 1)]);
  return { nodes: Object.fromEntries(nodes), fragments: Object.fromEntries(fragments) };
}

export function sizesOf(monitor: ClusterMonitor): Sizes {
  const rows = [...monitor.replicas.fragments()].map(([id, { rows, bytes, lagRecords }]) => [
    id,
    [rows, bytes, lagRecords ?? -1],
  ]);
  return { fragments: Object.fromEntries(rows) };
}

export function outlookOf(monitor: ClusterMonitor): Forecasts {
  const bands = (horizon: "short" | "long"): Readonly<Record<string, BandRow>> =>
    Object.fromEntries([...monitor.bands(horizon)].map(([node, band]) => [node, bandRow(band)]));
  return {
    short: bands("short"),
    long: bands("long"),
    peaks: Object.fromEntries([...monitor.nodeForecasts.peaks()].map(([id, peak]) => [id, round(peak, 1)])),
    records: recordsOf(monitor),
    forecasters: monitor.nodeForecasts
      .forecasters(performance.now())
      .map(({ id, series, rebuilding, fitsWaiting, fitsFailed }) => ({
        id,
        series,
        rebuilding,
        fitsWaiting,
        fitsFailed,
      })),
  };
}

function bandRow({ atMs, stepMs, low, middle, high, risk }: Band): BandRow {
  const rounded = (row: readonly number[]): number[] => row.map((value) => round(value, 1));
  return {
    atMs,
    stepMs,
    low: rounded(low),
    middle: rounded(middle),
    high: rounded(high),
    risk: risk === undefined ? null : round(risk, 3),
  };
}

function recordsOf(monitor: ClusterMonitor): RecordRow[] {
  return monitor.nodeForecasts.records().flatMap((record): RecordRow[] => {
    const table = monitor.poller.views().get(record.partition)?.tables.get(record.table)?.name;
    if (table === undefined) return [];
    const [low, high] = [record.coverage[lowIndex] ?? Number.NaN, record.coverage[highIndex] ?? Number.NaN];
    const known = (value: number): number | null => (Number.isFinite(value) ? round(value, 3) : null);
    return [
      {
        table,
        horizon: record.horizon,
        series: record.series,
        matured: record.matured,
        inside: known(high - low),
        below95: known(high),
        ratio: known(record.pinball / record.naivePinball),
        drifting: record.drifting,
      },
    ];
  });
}

export function movesOf({ poller }: ClusterMonitor): Moves {
  return {
    underWay: poller.moves().map(moveRow),
    past: poller.pastMoves().slice(-maxPastMoves).reverse().map(moveRow),
  };
}

function moveRow(line: MoveLine): MoveRow {
  const { move, table, fragment, strategy, from, to, cause, by, why, phase, startedMs, waitsFor, progress } = line;
  const common = { move, table, fragment, strategy, from, to, cause, by, why, phase, startedMs, waitsFor };
  const told =
    progress === undefined || progress === null
      ? null
      : {
          rows: progress.rows,
          totalRows: progress.totalRows,
          bytes: progress.bytes,
          totalBytes: progress.totalBytes,
          bytesPerSecond: progress.bytesPerSecond,
        };
  return {
    ...common,
    progress: told,
    remainingMs: line.remainingMs ?? null,
    resize: line.resize ?? null,
    outcome: line.outcome ?? null,
    endedMs: line.endedMs ?? null,
    end: line.end ?? null,
  };
}

export function eventsOf({ poller, eventLog: chronicle }: ClusterMonitor): Events {
  const incidents = poller.incidents().map(({ atMs, node, what, outcome, fragments, note, endedMs }) => ({
    atMs,
    kind: "incident",
    text: `${node}: ${what} (${endedMs === undefined ? outcome : "ended"})${fragments.length > 0 ? ` fragments ${fragments.slice(0, 8).join(" ")}` : ""}: ${note}`,
  }));
  const all = [...chronicle.all(), ...incidents].sort((a, b) => b.atMs - a.atMs);
  return { events: all.slice(0, maxEvents) };
}

/** Returns undefined if the fragment does not exist. */
export function detailOf(monitor: ClusterMonitor, id: number): FragmentDetail | undefined {
  const view = monitor.poller.views().get(partitionOfFragment(id));
  const fragment = view?.fragments.get(id);
  const table = view?.tables.get(fragment?.table ?? -1);
  if (fragment === undefined || table === undefined) return undefined;
  const told = monitor.replicas.nodes();
  return {
    id,
    table: table.name,
    from: fragment.from.length === 0 ? "" : keyText(table, fragment.from),
    to: fragment.to === undefined ? "" : keyText(table, fragment.to),
    epoch: fragment.epoch,
    replicas: fragment.replicas.map(({ node, state }) => {
      const status = told.get(node)?.statuses.get(id);
      return {
        node,
        primary: node === fragment.primary,
        state: status?.state ?? state,
        lsn: status?.lsn ?? null,
        rows: status?.rows ?? null,
      };
    }),
    series: seriesOf(monitor, id),
    moves: [...monitor.poller.moves(), ...[...monitor.poller.pastMoves()].reverse()]
      .filter(({ fragment: moved }) => moved === id)
      .map(moveRow),
  };
}

function seriesOf({ nodeForecasts: outlook }: ClusterMonitor, id: number): FragmentDetail["series"] {
  return horizonNames.flatMap((horizon) =>
    outlook.series(id, horizon).map(({ news, models }) => {
      const stepMs = outlook.slotMs(horizon);
      const column = (q: number): number[] =>
        Array.from({ length: news.steps.length / quantileCount }, (_, step) =>
          round(news.steps[step * quantileCount + q] ?? 0, 2),
        );
      const { matured, pinball, naivePinball } = news.record;
      return {
        group: news.group,
        horizon,
        stepMs,
        atMs: (news.origin + 1) * stepMs,
        recent: Array.from(news.recent, (value) => (Number.isNaN(value) ? null : round(value, 2))),
        low: column(lowIndex),
        middle: column(medianIndex),
        high: column(highIndex),
        models: models
          .map((name, at) => ({ name, weight: round(news.weights[at] ?? 0, 2) }))
          .filter(({ weight }) => weight >= 0.05)
          .sort((a, b) => b.weight - a.weight),
        profiles: news.profiles,
        matured,
        ratio: naivePinball > 0 && Number.isFinite(pinball / naivePinball) ? round(pinball / naivePinball, 2) : null,
      };
    }),
  );
}

function round(value: number, digits: number): number {
  const unit = 10 ** digits;
  return Math.round(value * unit) / unit;
}

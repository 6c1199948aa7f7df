// Renders the timeline: load, forecast, capacity, node count, and past and planned actions.
// - Everything shown on hover is also available as text through the arrow keys.

import type { Day, LoadHistory, Mark } from "../topics.js";
import { setText } from "./dom.js";
import { type Column, shortNumbers, spanned, type Table, type uPlot, uPlotOf, whenDrawable } from "./plots.js";
import { clock, here, rate, shortClock } from "./words.js";

export type View = "hour" | "day";

export interface Timeline {
  draw(day: Day, view: View): void;
  resize(): void;
}

interface Drawing {
  readonly table: Table;
  readonly nodes: readonly (number | null)[];
  readonly marks: readonly Mark[];
  readonly nowMs: number;
  readonly capacities: readonly (number | null)[];
  readonly current: Pick<Day, "nodes" | "capacity">;
}

const height = 260;
const quietMs = 900_000;
/** Capacity above this multiple of the peak load is given only as text, since its line would flatten the others. */
const maxCapacityRatio = 5;
/** A smaller relative change in the planner's load does not extend the chart. */
const minChange = 0.2;
const signs: Readonly<Record<Mark["kind"], string>> = { move: "▲", nodes: "■", trouble: "✖", act: "●" };

/** `caption` receives the description of the time under the cursor. */
export function createTimeline(into: HTMLElement, caption: HTMLElement): Timeline {
  let plot: uPlot | undefined;
  let drawing: Drawing | undefined;
  let drawnTheme = "";
  let at: number | null = null;

  into.tabIndex = 0;
  into.addEventListener("keydown", (event) => {
    const step = event.key === "ArrowRight" ? 1 : event.key === "ArrowLeft" ? -1 : 0;
    if (step === 0 || drawing === undefined || plot === undefined) return;
    event.preventDefault();
    const [times] = drawing.table;
    const from = at ?? times.findIndex((time) => time * 1000 >= (drawing?.nowMs ?? 0));
    const next = Math.min(times.length - 1, Math.max(0, from + step));
    plot.setCursor({ left: plot.valToPos(times[next] ?? 0, "x"), top: 10 });
  });

  function updateCaption(): void {
    if (drawing !== undefined) setText(caption, captionAt(drawing, at));
  }

  function begin(table: Table): void {
    const style = getComputedStyle(document.documentElement);
    const colour = (name: string): string => style.getPropertyValue(name).trim();
    const axis = {
      stroke: colour("--muted"),
      grid: { stroke: colour("--grid"), width: 1 },
      ticks: { show: false },
      font: "12px system-ui",
    };
    const none = { stroke: "transparent", width: 0, points: { show: false } };
    const library = uPlotOf();
    plot?.destroy();
    into.replaceChildren();
    plot = new library(
      {
        width: Math.max(200, into.clientWidth),
        height,
        legend: { show: false },
        cursor: { y: false, drag: { x: false, y: false }, points: { show: false } },
        padding: [18, 8, 0, 0],
        scales: { y: { range: (_: unknown, _low: number, high: number) => [0, Math.max(1, high * 1.1)] } },
        axes: [
          { ...axis, size: 40, space: 70, values: timeLabels },
          { ...axis, size: 48, space: 40, values: shortNumbers },
        ],
        series: [
          {},
          { stroke: colour("--line"), width: 2, points: { show: false } },
          none,
          none,
          { stroke: colour("--middle"), width: 2, dash: [5, 4], points: { show: false } },
          {
            stroke: colour("--limit"),
            width: 1.5,
            points: { show: false },
            paths: library.paths.stepped({ align: 1 }),
          },
          { stroke: colour("--good"), width: 1.5, points: { show: false }, paths: library.paths.stepped({ align: 1 }) },
        ],
        bands: [{ series: [3, 2], fill: colour("--band") }],
        hooks: {
          draw: [(drawn: uPlot) => drawMarks(drawn, drawing, colour)],
          setCursor: [
            ({ cursor }: uPlot) => {
              at = cursor.idx ?? null;
              updateCaption();
            },
          ],
        },
      },
      table,
      into,
    );
  }

  function show(): void {
    if (drawing === undefined) return;
    const theme = document.documentElement.dataset.theme ?? "";
    if (plot === undefined || theme !== drawnTheme) {
      drawnTheme = theme;
      begin(drawing.table);
    } else plot.setData(drawing.table);
    updateCaption();
  }

  return {
    draw(day, view) {
      drawing = drawingOf(day, view);
      whenDrawable(show);
    },
    resize: () => plot?.setSize({ width: Math.max(200, into.clientWidth), height }),
  };
}

/** Builds the chart's columns: time in seconds, load, the forecast's low, high and median values, capacity, and the planner's load. */
function drawingOf(day: Day, view: View): Drawing {
  const history = day[view];
  const ahead = view === "hour" ? day.hourAhead : day.dayAhead;
  const past = history.loads.map((_, at) => (history.fromMs + (at + 0.5) * history.stepMs) / 1000);
  const future = (ahead?.middle ?? []).map((_, at) => ((ahead?.atMs ?? 0) + (at + 0.5) * (ahead?.stepMs ?? 0)) / 1000);
  // Before the first query there is only the capacity to plot.
  const around = past.length + future.length > 1 ? [] : [-quietMs, quietMs].map((ms) => (day.nowMs + ms) / 1000);
  const planned = view === "hour" ? plannedPart(day) : [];
  const edges = planned.flatMap(({ fromMs, toMs }) => [fromMs / 1000, toMs / 1000]);
  const times = [...new Set([...past, ...future, ...around, ...edges])].sort((a, b) => a - b);
  const was = new Map(past.map((time, at) => [time, at]));
  const futureIndex = new Map(future.map((time, at) => [time, at]));
  const row = (of: readonly (number | null)[] | undefined, places: ReadonlyMap<number, number>): Column =>
    times.map((time) => of?.[places.get(time) ?? -1] ?? null);
  const nodes = nodesAt(day, history, times, was);
  const each = day.nodes > 0 ? day.capacity / day.nodes : 0;
  const capacities = times.map((time, at) => {
    const isRecorded = history.capacities !== undefined && history.loads.length > 0;
    if (isRecorded && time * 1000 <= day.nowMs)
      return history.capacities?.[Math.floor((time * 1000 - history.fromMs) / history.stepMs)] ?? null;
    const count = nodes[at] ?? null;
    return count === null ? null : count * each;
  });
  const peak = Math.max(
    0,
    ...history.loads.map((load) => load ?? 0),
    ...(ahead?.high ?? []),
    ...planned.map(({ load }) => load),
  );
  const isVisible = (capacity: number): boolean => capacity > 0 && (peak === 0 || capacity <= maxCapacityRatio * peak);
  return {
    table: [
      times,
      spanned(row(history.loads, was)),
      spanned(row(ahead?.low, futureIndex)),
      spanned(row(ahead?.high, futureIndex)),
      spanned(row(ahead?.middle, futureIndex)),
      capacities.map((capacity) => (isVisible(capacity ?? 0) ? capacity : null)),
      times.map(
        (time) => planned.findLast(({ fromMs, toMs }) => fromMs / 1000 <= time && time <= toMs / 1000)?.load ?? null,
      ),
    ],
    nodes,
    marks: day.marks.filter(({ atMs }) => atMs >= (times[0] ?? 0) * 1000 && atMs <= (times.at(-1) ?? 0) * 1000),
    nowMs: day.nowMs,
    capacities,
    current: day,
  };
}

/** The planner's steps from now to the end of the forecast, or further while they show a change. */
function plannedPart({ planned = [], hourAhead, nowMs }: Day): NonNullable<Day["planned"]> {
  const endMs = hourAhead === null ? nowMs : hourAhead.atMs + hourAhead.stepMs * hourAhead.middle.length;
  const lastLoad = planned.at(-1)?.load ?? 0;
  const lastChange = planned.findLastIndex(({ load }) => Math.abs(load - lastLoad) > minChange * Math.max(1, lastLoad));
  return planned.filter(({ fromMs, toMs }, at) => toMs > nowMs && (fromMs < endMs || at <= lastChange + 1));
}

function timeLabels(_: unknown, splits: readonly number[]): string[] {
  const caption = (splits[1] ?? 0) - (splits[0] ?? 0) < 60 ? clock : shortClock;
  return splits.map((time) => caption(time * 1000));
}

/** Node count at each time: the history, then the current count until the next planned change. */
function nodesAt(
  { nodes, next, nowMs }: Day,
  history: LoadHistory,
  times: readonly number[],
  was: ReadonlyMap<number, number>,
): (number | null)[] {
  const steady = steadyOf(history.nodes);
  let last: number | null = history.loads.length === 0 ? nodes : null;
  return times.map((time) => {
    last = steady[was.get(time) ?? -1] ?? last;
    if (time * 1000 <= nowMs) return last;
    return next !== null && time * 1000 >= next.atMs ? next.nodes : nodes;
  });
}

/** Smooths node counts. A change lasting one step is due to a late sample; a gap repeats the previous count. */
function steadyOf(nodes: LoadHistory["nodes"]): (number | null)[] {
  const following = new Array<number | null>(nodes.length).fill(null);
  for (let at = nodes.length - 2; at >= 0; at--) following[at] = nodes[at + 1] ?? following[at + 1] ?? null;
  let last: number | null = null;
  return nodes.map((count, at) => {
    const next = following[at] ?? count;
    if (count !== null && (last === null || next === count)) last = next;
    return last;
  });
}

function drawMarks(plot: uPlot, drawing: Drawing | undefined, colour: (name: string) => string): void {
  if (drawing === undefined) return;
  const { ctx: context, bbox } = plot;
  const scale = window.devicePixelRatio;
  const x = (ms: number): number => plot.valToPos(ms / 1000, "x", true);
  context.save();
  context.textAlign = "center";
  context.fillStyle = colour("--muted");
  context.strokeStyle = colour("--muted");
  const now = x(drawing.nowMs);
  if (now >= bbox.left && now <= bbox.left + bbox.width) {
    context.setLineDash([2 * scale, 3 * scale]);
    context.beginPath();
    context.moveTo(now, bbox.top);
    context.lineTo(now, bbox.top + bbox.height);
    context.stroke();
  }
  context.font = `${11 * scale}px system-ui`;
  let [before, right]: [number | null, number] = [null, Number.NEGATIVE_INFINITY];
  drawing.nodes.forEach((count, at) => {
    if (count === null || count === before) return;
    before = count;
    const text = `${count} ${count === 1 ? "node" : "nodes"}`;
    const left = Math.max(bbox.left, x((drawing.table[0][at] ?? 0) * 1000));
    if (left < right) return;
    context.textAlign = "left";
    context.fillText(text, left, bbox.top - 5 * scale);
    right = left + context.measureText(text).width + 6 * scale;
  });
  context.textAlign = "center";
  context.font = `${13 * scale}px system-ui`;
  const ends = new Map<string, number>();
  for (const { atMs, kind, isAhead } of [...drawing.marks].sort((a, b) => a.atMs - b.atMs)) {
    const sign = isAhead ? "△" : signs[kind];
    const place = x(atMs);
    // Events that would overlap share one symbol; the caption lists them all.
    if (place - (ends.get(sign) ?? Number.NEGATIVE_INFINITY) < 9 * scale) continue;
    ends.set(sign, place);
    context.fillStyle = colour(kind === "trouble" ? "--bad" : "--ink");
    context.fillText(sign, place, bbox.top + bbox.height - 4 * scale);
  }
  context.restore();
}

/** Describes the point at `index`, or the present if there is no cursor (null). */
function captionAt({ table, nodes, marks, nowMs, capacities, current }: Drawing, index: number | null): string {
  const [times, load = [], low = [], high = [], middle = [], , planned = []] = table;
  const lastKnown = load.findLastIndex((value) => value !== null);
  const at = index ?? (lastKnown < 0 ? times.length - 1 : lastKnown);
  const timeMs = (times[at] ?? nowMs / 1000) * 1000;
  const was = load[at] ?? null;
  const count = index === null ? current.nodes : (nodes[at] ?? null);
  const capacity = index === null ? current.capacity : (capacities[at] ?? 0);
  const capacityText =
    count === null || capacity === 0
      ? ""
      : `; capacity ${rate(capacity)}/s on ${count} ${count === 1 ? "node" : "nodes"}`;
  const expected = [
    ...(middle[at] == null
      ? []
      : [`${rate(middle[at] ?? 0)}/s expected, likely ${rate(low[at] ?? 0)} to ${rate(high[at] ?? 0)}`]),
    ...(planned[at] == null || index === null ? [] : [`the planner uses ${rate(planned[at] ?? 0)}/s`]),
  ].join("; ");
  const loadText =
    was !== null ? `${rate(was)} queries/s` : expected || (lastKnown < 0 ? "no requests yet" : "no data");
  const halfStepMs = Math.max(
    1000,
    (((times[at + 1] ?? times[at] ?? 0) - (times[at - 1] ?? times[at] ?? 0)) * 1000) / 2,
  );
  const near = index === null ? [] : marks.filter(({ atMs }) => Math.abs(atMs - timeMs) <= halfStepMs);
  const happened = near.slice(0, 3).map(({ text, atMs }) => here(text, atMs));
  const more = near.length > 3 ? ` and ${near.length - 3} more` : "";
  return `${index === null ? "Now" : shortClock(timeMs)}: ${loadText}${capacityText}.${happened.length === 0 ? "" : ` ${happened.join("; ")}${more}.`}`;
}

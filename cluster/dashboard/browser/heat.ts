// Renders the heat map of key ranges: its labels, time window, legend and cursor. `heat-canvas.ts` paints the cells.
// - Everything shown on hover is also available as text through the arrow keys.

import type { Heat, HeatRow } from "../topics.js";
import { find, make, setAttribute, setText } from "./dom.js";
import { type Cell, cellAt, type Layout, layoutOf, paintHeat, type TimeWindow } from "./heat-canvas.js";
import { clock, here, rate } from "./words.js";

type Zoom = "near" | "all";

/** The near view shows this share of the plan's horizon, which is the short forecast. */
const nearShare = 0.2;
const maxMarksTold = 3;
const keySteps: Readonly<Record<string, Cell>> = {
  ArrowLeft: { row: 0, column: -1 },
  ArrowRight: { row: 0, column: 1 },
  ArrowUp: { row: -1, column: 0 },
  ArrowDown: { row: 1, column: 0 },
};

export interface HeatMap {
  /** Does nothing unless the data, the width or the theme has changed. */
  draw(heat: Heat | undefined): void;
}

export function createHeatMap(choose: (fragment: number) => void): HeatMap {
  const [section, labels, frame] = [find("heat-section"), find("heat-labels"), find("heat")];
  const canvas = make("canvas");
  const outline = make("div", { class: "cursor", hidden: true });
  frame.tabIndex = 0;
  frame.append(canvas, outline);
  let layout: Layout | undefined;
  let zoom: Zoom | undefined;
  let cursor: Cell | undefined;
  let [drawnWith, drawnLabels] = ["", ""];

  function draw(heat: Heat | undefined): void {
    section.hidden = heat === undefined || heat.rows.length === 0;
    const look = `${frame.clientWidth} ${document.documentElement.dataset.theme} ${zoom}`;
    if (heat === undefined || section.hidden || (heat === layout?.heat && look === drawnWith)) return;
    drawnWith = look;
    const seen = zoom ?? defaultZoom(heat);
    for (const name of ["near", "all"]) setAttribute(find(`heat-${name}`), "aria-pressed", String(name === seen));
    layout = layoutOf(heat, windowOf(heat, seen), frame.clientWidth);
    paintHeat(canvas, layout);
    drawLabels(layout);
    setText(find("heat-scale"), `${rate(layout.fullLoad)} queries/s`);
    point(cursor);
  }

  function drawLabels({ heat, bands }: Layout): void {
    const key = JSON.stringify([heat.rows.map(({ loads, marks, split, ...head }) => head), bands]);
    if (key === drawnLabels) return;
    drawnLabels = key;
    const placed = heat.rows.flatMap((row, at) => {
      const { top = 0, height = 0, startsTable = false } = bands[at] ?? {};
      const label = labelOf(row);
      label.style.top = `${top}px`;
      label.style.height = `${height}px`;
      if (!startsTable) return [label];
      const title = make("strong", { class: "heat-title", title: row.table }, row.table);
      title.style.top = `${top}px`;
      return [title, label];
    });
    labels.replaceChildren(...placed);
  }

  function point(cell: Cell | undefined): void {
    const band = layout?.bands[cell?.row ?? -1];
    const [fromMs, toMs] = cell === undefined ? [] : (layout?.heat.edgesMs.slice(cell.column) ?? []);
    cursor = band === undefined || toMs === undefined ? undefined : cell;
    outline.hidden = cursor === undefined;
    if (layout === undefined) return;
    setText(find("heat-words"), cursor === undefined ? summaryOf(layout) : captionOf(layout, cursor));
    const [left, right] = [layout.x(fromMs ?? 0), layout.x(toMs ?? 0)];
    const box = { left, width: right - left, top: band?.top, height: band?.height };
    for (const [name, pixels] of Object.entries(box)) outline.style.setProperty(name, `${pixels ?? 0}px`);
  }

  function open(): void {
    const fragment = layout?.heat.rows[cursor?.row ?? -1]?.fragment;
    if (fragment !== undefined) choose(fragment);
  }

  const follow = (event: PointerEvent): void => point(layout && cellAt(layout, event.offsetX, event.offsetY));
  canvas.addEventListener("pointermove", follow);
  canvas.addEventListener("pointerdown", follow);
  // A finger leaves as soon as it is lifted, and its caption should stay.
  canvas.addEventListener("pointerleave", ({ pointerType }) => pointerType === "mouse" && point(undefined));
  canvas.addEventListener("dblclick", open);
  frame.addEventListener("blur", () => point(undefined));
  frame.addEventListener("keydown", (event) => {
    if (event.key === "Enter") open();
    const step = keySteps[event.key];
    if (step === undefined || layout === undefined) return;
    event.preventDefault();
    const { heat, columns } = layout;
    const within = (value: number, low: number, high: number): number => Math.min(high, Math.max(low, value));
    const row = cursor === undefined ? 0 : cursor.row + step.row;
    const column = cursor === undefined ? heat.pastColumns : cursor.column + step.column;
    point({ row: within(row, 0, heat.rows.length - 1), column: within(column, columns[0] ?? 0, columns.at(-1) ?? 0) });
  });
  for (const name of ["near", "all"] as const)
    find(`heat-${name}`).addEventListener("click", () => {
      zoom = name;
      draw(layout?.heat);
    });
  return { draw };
}

function labelOf(row: HeatRow): HTMLElement {
  const note = row.primary ?? `×${row.count}`;
  const text = nameOf(row);
  return make(
    "div",
    { class: "heat-label", title: text },
    make("span", { class: "heat-key" }, text),
    make("span", { class: "heat-note" }, note),
  );
}

function nameOf({ label, tenant }: HeatRow): string {
  return tenant === undefined || label.startsWith(tenant) ? label : `${tenant} · ${label}`;
}

function nearMs({ nowMs, edgesMs }: Heat): number {
  return nearShare * Math.max(nowMs - (edgesMs[0] ?? 0), (edgesMs.at(-1) ?? 0) - nowMs);
}

/** The near view, unless it would hide an event or a planned step, or most of the past. */
function defaultZoom(heat: Heat): Zoom {
  const { nowMs, edgesMs, events, rows } = heat;
  const reachMs = nearMs(heat);
  const times = [...events.map(({ fromMs }) => fromMs), ...rows.flatMap(({ marks }) => marks.map(({ atMs }) => atMs))];
  const hidesPlan = times.some((atMs) => atMs > nowMs + 0.9 * reachMs && atMs < (edgesMs.at(-1) ?? 0));
  const hasFuture = edgesMs.length - 1 > heat.pastColumns;
  return !hasFuture || hidesPlan || nowMs - (edgesMs[0] ?? 0) > 2 * reachMs ? "all" : "near";
}

function windowOf(heat: Heat, zoom: Zoom): TimeWindow {
  const { nowMs, edgesMs } = heat;
  const reachMs = zoom === "near" ? nearMs(heat) : Number.POSITIVE_INFINITY;
  const fromMs = Math.max(edgesMs[0] ?? 0, nowMs - reachMs);
  return { fromMs, toMs: Math.max(fromMs + 1000, Math.min(edgesMs.at(-1) ?? 0, nowMs + reachMs)) };
}

function rangeText(row: HeatRow): string {
  const { table, fragment, count, primary } = row;
  return `${table}, ${nameOf(row)} (${fragment === undefined ? `busiest of ${count} fragments` : `fragment ${fragment} on ${primary}`})`;
}

function loadText({ heat }: Layout, { row, column }: Cell): string {
  const { loads = [], split } = heat.rows[row] ?? {};
  const load = loads[column] ?? null;
  if (load === null) return "not planned yet";
  if (column < heat.pastColumns) return `${rate(load)} queries/s`;
  const middleMs = ((heat.edgesMs[column] ?? 0) + (heat.edgesMs[column + 1] ?? 0)) / 2;
  const each = split !== undefined && split.atMs <= middleMs ? ` on each of ${split.pieces} pieces` : "";
  return `${rate(load)} queries/s expected${each}`;
}

/** Names the hottest cell ahead, or the hottest present one if there is no plan. */
function summaryOf(layout: Layout): string {
  const { heat, columns } = layout;
  const ahead = columns.filter((column) => column >= heat.pastColumns);
  const cells = (ahead.length > 0 ? ahead : columns.slice(-1)).flatMap((column) =>
    heat.rows.map(({ loads }, row) => ({ row, column, load: loads[column] ?? 0 })),
  );
  const [hottest] = cells.sort((a, b) => b.load - a.load);
  if (hottest === undefined || hottest.load === 0) return "No load.";
  return `${ahead.length > 0 ? "Hottest ahead" : "Hottest now"}: ${captionOf(layout, hottest, false)}`;
}

function captionOf(layout: Layout, cell: Cell, withMarks = true): string {
  const { heat, x } = layout;
  const row = heat.rows[cell.row];
  const [fromMs = 0, toMs = 0] = heat.edgesMs.slice(cell.column);
  if (row === undefined) return "";
  // A symbol is wider than a narrow column.
  const near = row.marks.filter(({ atMs }) => withMarks && x(atMs) >= x(fromMs) - 4 && x(atMs) <= x(toMs) + 4);
  const told = near.slice(0, maxMarksTold).map(({ text, atMs }) => here(text, atMs));
  const more = near.length > maxMarksTold ? ` and ${near.length - maxMarksTold} more` : "";
  const marks = told.length === 0 ? "" : ` ${told.join("; ")}${more}.`;
  return `${rangeText(row)} at ${clock(fromMs)}: ${loadText(layout, cell)}.${marks}`;
}

// Lays out and paints the heat map: cells, range boundaries, symbols, announced events and the time axis.
// - Load above a node's capacity is hatched as well as red, so that no information is conveyed by colour alone.

import type { Heat, HeatMark, HeatRow } from "../topics.js";
import { readable } from "./dom.js";
import { clock, shortClock } from "./words.js";

export interface TimeWindow {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface Cell {
  readonly row: number;
  readonly column: number;
}

/** The vertical extent of a row, in CSS pixels. */
interface Band {
  readonly top: number;
  readonly height: number;
  readonly startsTable: boolean;
}

export interface Layout extends TimeWindow {
  readonly heat: Heat;
  readonly width: number;
  readonly bottom: number;
  readonly bands: readonly Band[];
  /** The columns in the window. */
  readonly columns: readonly number[];
  /** The load with the strongest colour. */
  readonly fullLoad: number;
  /** The position of a time, limited to the window. */
  x(atMs: number): number;
}

const size = { row: 16, piece: 9, maxRow: 108, title: 18, axis: 20, symbol: 4, tickGap: 80 } as const;
const tickSeconds = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 21_600, 86_400];

export function layoutOf(heat: Heat, { fromMs, toMs }: TimeWindow, width: number): Layout {
  const { rows, edgesMs, nodeCapacity } = heat;
  let bottom = 0;
  const bands = rows.map(({ table, split }, at) => {
    const startsTable = table !== rows[at - 1]?.table;
    const top = bottom + (startsTable ? size.title : 0);
    const height = Math.min(size.maxRow, Math.max(size.row, size.piece * (split?.pieces ?? 1)));
    bottom = top + height;
    return { top, height, startsTable };
  });
  const columns = edgesMs.slice(1).flatMap((endMs, at) => (endMs > fromMs && (edgesMs[at] ?? 0) < toMs ? at : []));
  const peak = Math.max(1, ...rows.map(({ loads }) => Math.max(0, ...columns.map((at) => loads[at] ?? 0))));
  // A quiet cluster still shows its pattern, in light colours.
  const fullLoad = nodeCapacity > 0 ? Math.min(nodeCapacity, 3 * peak) : 3 * peak;
  const x = (atMs: number): number => Math.round(Math.min(1, Math.max(0, (atMs - fromMs) / (toMs - fromMs))) * width);
  return { heat, fromMs, toMs, width, bottom, bands, columns, fullLoad, x };
}

export function cellAt({ heat, bands, columns, x }: Layout, left: number, top: number): Cell | undefined {
  const row = bands.findIndex((band) => top >= band.top && top < band.top + band.height);
  const column = columns.find((at) => x(heat.edgesMs[at + 1] ?? 0) > left);
  return row < 0 || column === undefined ? undefined : { row, column };
}

interface Brush {
  readonly context: CanvasRenderingContext2D;
  readonly layout: Layout;
  colour(name: string): string;
}

export function paintHeat(canvas: HTMLCanvasElement, layout: Layout): void {
  const [scale, height] = [window.devicePixelRatio, layout.bottom + size.axis];
  canvas.width = Math.round(layout.width * scale);
  canvas.height = Math.round(height * scale);
  canvas.style.height = `${height}px`;
  const context = canvas.getContext("2d");
  if (context === null) return;
  context.scale(scale, scale);
  context.font = "11px system-ui";
  const style = getComputedStyle(document.documentElement);
  const brush: Brush = { context, layout, colour: (name) => style.getPropertyValue(name).trim() };
  const eachRow = (paint: (brush: Brush, row: HeatRow, band: Band) => void): void => {
    for (const [at, band] of layout.bands.entries()) {
      const row = layout.heat.rows[at];
      if (row !== undefined) paint(brush, row, band);
    }
  };
  eachRow(paintCells);
  eachRow(paintBoundaries);
  paintEvents(brush);
  paintAxis(brush);
  eachRow(paintMarks);
}

function paintCells({ context, layout, colour }: Brush, { loads }: HeatRow, { top, height }: Band): void {
  const { heat, columns, fullLoad, x } = layout;
  const [warm, overloaded] = [colour("--heat"), colour("--limit")];
  context.fillStyle = colour("--paper");
  context.fillRect(0, top, layout.width, height);
  for (const column of columns) {
    const load = loads[column] ?? 0;
    const left = x(heat.edgesMs[column] ?? 0);
    const width = x(heat.edgesMs[column + 1] ?? 0) - left;
    const isOver = heat.nodeCapacity > 0 && load > heat.nodeCapacity;
    context.fillStyle = isOver ? overloaded : warm;
    context.globalAlpha = Math.min(1, load / fullLoad) ** 0.6;
    context.fillRect(left, top, width, height);
    context.globalAlpha = 0.45;
    context.fillStyle = colour("--card");
    for (let line = Math.ceil(left / 4) * 4; isOver && line < left + width; line += 4)
      context.fillRect(line, top, 1, height);
  }
  context.globalAlpha = 1;
}

/** A boundary begins when its split does. */
function paintBoundaries({ context, layout, colour }: Brush, { sinceMs, split }: HeatRow, { top, height }: Band): void {
  const line = (fromMs: number, y: number): void => context.fillRect(layout.x(fromMs), Math.round(y), layout.width, 1);
  context.fillStyle = colour("--card");
  line(sinceMs, top);
  const pieces = Math.min(split?.pieces ?? 1, Math.floor(height / 3));
  for (let piece = 1; piece < pieces; piece++)
    line(Math.max(layout.heat.nowMs, split?.atMs ?? 0), top + (height * piece) / pieces);
}

function paintEvents({ context, layout, colour }: Brush): void {
  const { heat, x, bottom, width } = layout;
  context.fillStyle = colour("--middle");
  context.strokeStyle = colour("--middle");
  let free = 0;
  for (const { name, fromMs, toMs } of heat.events) {
    if (fromMs >= layout.toMs || toMs <= layout.fromMs) continue;
    context.strokeRect(
      x(fromMs) + 0.5,
      size.title - 0.5,
      Math.max(1, x(toMs) - x(fromMs) - 1),
      bottom - size.title + 1,
    );
    const text = readable(name);
    const length = context.measureText(text).width;
    const left = Math.max(0, Math.min(x(fromMs), width - length));
    if (left < free) continue;
    context.fillText(text, left, size.title - 5);
    free = left + length + 8;
  }
}

function paintAxis({ context, layout, colour }: Brush): void {
  const { heat, fromMs, toMs, x, width, bottom } = layout;
  const label = (text: string, left: number): void => {
    const half = context.measureText(text).width / 2;
    context.fillText(text, Math.max(0, Math.min(left - half, width - 2 * half)), bottom + 15);
  };
  const now = x(heat.nowMs);
  context.fillStyle = colour("--ink");
  context.fillRect(Math.min(now, width - 1), size.title, 1, bottom - size.title + 4);
  label("now", now);
  context.fillStyle = colour("--muted");
  const seconds = tickSeconds.find((step) => (step * 1000 * width) / (toMs - fromMs) >= size.tickGap) ?? 86_400;
  for (let atMs = Math.ceil(fromMs / seconds / 1000) * seconds * 1000; atMs <= toMs; atMs += seconds * 1000) {
    context.fillRect(x(atMs), bottom, 1, 4);
    if (Math.abs(x(atMs) - now) > size.tickGap / 2 + 4) label(seconds < 60 ? clock(atMs) : shortClock(atMs), x(atMs));
  }
}

/** Outlines as offsets from the centre: a triangle, a diamond and a square. */
const symbols: Readonly<Record<HeatMark["kind"], readonly (readonly [number, number])[]>> = {
  move: [
    [0, -1],
    [1.1, 0.9],
    [-1.1, 0.9],
  ],
  split: [
    [0, -1.25],
    [1.1, 0],
    [0, 1.25],
    [-1.1, 0],
  ],
  merge: [
    [-0.8, -0.8],
    [0.8, -0.8],
    [0.8, 0.8],
    [-0.8, 0.8],
  ],
};

function paintMarks({ context, layout, colour }: Brush, { marks, split }: HeatRow, { top, height }: Band): void {
  const splitLeft = layout.x(Math.max(layout.heat.nowMs, split?.atMs ?? 0));
  for (const { atMs, kind, isAhead, piece } of marks) {
    if (atMs < layout.fromMs || atMs > layout.toMs) continue;
    const isPiece = piece !== undefined && split !== undefined;
    // The moves of pieces follow their split within seconds, and would hide its symbol.
    const left = isPiece ? Math.max(layout.x(atMs), splitLeft + 3 * size.symbol) : layout.x(atMs);
    const isBoundary = kind === "split" && !isAhead;
    const y = top + height * (isPiece ? (piece - 0.5) / split.pieces : isBoundary ? 0 : 0.5);
    context.beginPath();
    for (const [dx, dy] of symbols[kind]) context.lineTo(left + dx * size.symbol, y + dy * size.symbol);
    context.closePath();
    context.fillStyle = colour(isAhead ? "--card" : "--ink");
    context.strokeStyle = colour(isAhead ? "--ink" : "--card");
    context.fill();
    context.stroke();
  }
}

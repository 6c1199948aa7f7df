// Renders the lines of `foreshard top`, truncated to the terminal width and optionally coloured. Performs no I/O.

import type {
  HealthReport,
  HotKeysResult,
  MoveInfo,
  NatsLoad,
  NodeInfo,
  PartitionInfo,
} from "../../cluster/client/index.js";
import { cpuText } from "../../cluster/monitoring/messages/health.js";
import { natsCells, natsHeads } from "../../cluster/monitoring/messages/nats-load.js";
import { visible } from "./terminal.js";

export interface TopSnapshot {
  readonly atMs: number;
  readonly nodes: readonly NodeInfo[];
  readonly partitions: readonly PartitionInfo[];
  readonly hot: HotKeysResult;
  readonly health: HealthReport;
  readonly moves: readonly MoveInfo[];
  readonly nats?: NatsLoad | undefined;
}

export interface Canvas {
  readonly columns: number;
  readonly rows: number;
  readonly colour: boolean;
}

/** Minimum terminal width for load bars. */
const barColumns = 110;

export function screenOf(figures: TopSnapshot, canvas: Canvas): string[] {
  const { nodes, hot, moves } = figures;
  const lines = [heading(figures), ...verdictLines(figures, canvas), "", ...nodeLines(figures, canvas), ""];
  if (figures.nats !== undefined) lines.push(...natsLines(figures.nats, canvas), "");
  if (moves.length > 0) lines.push(...moveLines(moves), "");
  const maxLines = Math.max(3, canvas.rows - lines.length - 2);
  lines.push(bold("FRAGMENT            PRIMARY       PER SECOND  HOTTEST KEYS", canvas));
  lines.push(...fragmentLines(hot, maxLines));
  if (hot.fragments.length === 0 && hot.silent.length === 0) lines.push("  no requests");
  if (hot.silent.length > 0) lines.push(paint(`no answer from ${hot.silent.join(", ")}`, red, canvas));
  const down = nodes.filter(({ state }) => state === "down");
  if (down.length > 0)
    lines.push(paint(`down: ${down.map(({ id }) => id).join(", ")} (see foreshard doctor)`, red, canvas));
  return lines.slice(0, canvas.rows).map((line) => cut(line, canvas.columns));
}

function verdictLines({ health: { verdict } }: TopSnapshot, canvas: Canvas): string[] {
  const summary = visible(verdict.summary);
  if (verdict.remedy === "") return [summary];
  return [paint(summary, red, canvas), ...visible(verdict.remedy).split(". ")];
}

/** Queries per second by node. Clusters of version 0.2 only report the rates of their hottest fragments. */
function ratesOf({ hot, health }: TopSnapshot): ReadonlyMap<string, number> {
  const rates = new Map<string, number>();
  for (const { primary, perSecond } of hot.fragments) rates.set(primary, (rates.get(primary) ?? 0) + perSecond);
  for (const { id, qps } of health.nodes) rates.set(id, qps);
  return rates;
}

function heading(figures: TopSnapshot): string {
  const { atMs, nodes, partitions } = figures;
  const total = [...ratesOf(figures).values()].reduce((sum, rate) => sum + rate, 0);
  const leaders = partitions.map(({ leader, term }) => `${leader === "" ? "no leader" : leader} (term ${term})`);
  const time = new Date(atMs).toISOString().slice(11, 19);
  return `${time} UTC  ${nodes.length} nodes  ${short(total)} per second  leader ${leaders.join(", ")}`;
}

const nodeHeadings = ["PER SECOND", "CAPACITY", "  LOAD", "    CORES", "QUEUE MS", "SHED/S", "PRIMARIES"];

function nodeLines(figures: TopSnapshot, canvas: Canvas): string[] {
  const rates = ratesOf(figures);
  const lines = figures.nodes.map(({ id, zone, state, draining, primaries, replicas }) => {
    const load = figures.health.nodes.find((node) => node.id === id);
    const cells = [
      short(rates.get(id) ?? 0),
      load?.capacityQps.toFixed(0),
      load && `${Math.round(load.utilization * 100)} %`,
      load && cpuText(load),
      load?.queueMs?.toFixed(0),
      load?.shedQps?.toFixed(0),
      `${primaries} of ${replicas}`,
    ].map((cell = "", at) => cell.padStart(nodeHeadings[at]?.length ?? 0));
    const bar = canvas.columns >= barColumns ? "█".repeat(Math.round(Math.min(1, load?.utilization ?? 0) * 20)) : "";
    const line = `${id.padEnd(8)} ${(draining ? "draining" : state).padEnd(8)} ${cells.join(" ")} ${zone}  ${bar}`;
    return state === "up" && load?.bottleneck == null ? line : paint(line, red, canvas);
  });
  return [bold(`NODE     STATE    ${nodeHeadings.join(" ")} ZONE`, canvas), ...lines];
}

function natsLines({ servers, balancing, isBlocked }: NatsLoad, canvas: Canvas): string[] {
  const lineOf = ([name = "", ...cells]: readonly string[]): string =>
    [
      visible(name).slice(0, 20).padEnd(20),
      ...cells.map((cell, at) => cell.padStart(natsHeads[at + 1]?.length ?? 0)),
    ].join(" ");
  const lines = servers.map((server) =>
    server.isUp ? lineOf(natsCells(server)) : paint(lineOf(natsCells(server)), red, canvas),
  );
  const state = isBlocked ? [paint(visible(balancing), red, canvas)] : servers.length > 1 ? [visible(balancing)] : [];
  return [bold(lineOf(natsHeads).toUpperCase(), canvas), ...lines, ...state];
}

function moveLines(moves: readonly MoveInfo[]): string[] {
  return moves.slice(0, 5).map(({ move, table, fragment, from, to, phase, progress }) => {
    const share =
      progress === undefined || progress.totalBytes === 0
        ? ""
        : ` ${Math.min(100, Math.round((progress.bytes / progress.totalBytes) * 100))} %`;
    return `move ${move}  ${table}/${fragment}  ${from} → ${to}  ${phase}${share}`;
  });
}

function fragmentLines({ fragments }: HotKeysResult, maxLines: number): string[] {
  return fragments.slice(0, maxLines).map(({ table, fragment, primary, perSecond, keys }) => {
    const hottest = keys.slice(0, 3).map(({ key, share }) => `${keyText(key)} ${Math.round(share * 100)} %`);
    const name = `${table}/${fragment}`;
    return `${name.padEnd(19)} ${primary.padEnd(12)} ${short(perSecond).padStart(11)}  ${hottest.join("  ")}`;
  });
}

/** Control characters in a key must not reach the terminal. */
function keyText(key: unknown): string {
  const text =
    typeof key === "string"
      ? key
      : JSON.stringify(key, (_, value) => (typeof value === "bigint" ? String(value) : value));
  return visible(text ?? "");
}

function short(value: number): string {
  return value >= 100 ? value.toFixed(0) : value.toFixed(1);
}

const red = 31;
const escapeChar = "\u001b";

function paint(text: string, code: number, { colour }: Canvas): string {
  return colour ? `${escapeChar}[${code}m${text}${escapeChar}[0m` : text;
}

function bold(text: string, canvas: Canvas): string {
  return paint(text, 1, canvas);
}

/** Truncates the visible text and keeps the enclosing colour codes. */
function cut(line: string, columns: number): string {
  if (!line.startsWith(escapeChar)) return line.slice(0, columns).trimEnd();
  const from = line.indexOf("m") + 1;
  const to = line.lastIndexOf(escapeChar);
  return line.slice(0, from) + line.slice(from, to).slice(0, columns).trimEnd() + line.slice(to);
}

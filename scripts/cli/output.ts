// Command output: JSON lines or tables on stdout, notes on stderr.

import { once } from "node:events";
import Table from "cli-table3";
import { toJson } from "../../src/data/query/json.js";
import { escaped, visible } from "./terminal.js";

/** Exits successfully on EPIPE, which is normal when the output is piped to `head`. */
export function exitOnClosedPipe(): void {
  for (const stream of [process.stdout, process.stderr]) {
    stream.on("error", (error: NodeJS.ErrnoException) => {
      process.exit(error.code === "EPIPE" ? 0 : 1);
    });
  }
}

/** Writes to stdout with backpressure. */
export async function write(text: string): Promise<void> {
  if (!process.stdout.write(text)) await once(process.stdout, "drain");
}

export function jsonText(value: unknown): string {
  return escaped(JSON.stringify(toJson(value)));
}

export async function writeJson(value: unknown): Promise<void> {
  await write(`${jsonText(value)}\n`);
}

export function note(text: string): void {
  process.stderr.write(`${text}\n`);
}

/** Writes a table without borders. */
export async function writeTable(heads: readonly string[], rows: readonly (readonly unknown[])[]): Promise<void> {
  const bare = {
    top: "",
    "top-mid": "",
    "top-left": "",
    "top-right": "",
    bottom: "",
    "bottom-mid": "",
    "bottom-left": "",
    "bottom-right": "",
    left: "",
    "left-mid": "",
    mid: "",
    "mid-mid": "",
    right: "",
    "right-mid": "",
    middle: "  ",
  };
  const table = new Table({
    head: [...heads],
    chars: bare,
    style: { "padding-left": 0, "padding-right": 0, head: [], border: [] },
  });
  for (const row of rows) table.push(row.map((cell) => cellText(cell)));
  await write(`${table.toString()}\n`);
}

/** Writes a list as JSON or a table, or prints `nothing` if it is empty. `columns` maps headings to cell getters. */
export async function writeList<T>(
  { json }: { readonly json?: boolean },
  [name, found]: readonly [string, readonly T[]],
  nothing: string,
  columns: Readonly<Record<string, (one: T) => unknown>>,
): Promise<void> {
  if (json === true) return writeJson({ [name]: found });
  if (found.length === 0) return note(nothing);
  const cells = Object.values(columns);
  const rows = found.map((one) => cells.map((cell) => cell(one)));
  await writeTable(Object.keys(columns), rows);
}

export function cellText(value: unknown): string {
  if (typeof value === "string") return visible(value);
  if (value === undefined || value === null) return "";
  if (typeof value === "number" && !Number.isInteger(value)) return shortNumber(value);
  return jsonText(value);
}

/** Rounds to six decimal places, or to six significant digits below 0.1. */
function shortNumber(value: number): string {
  return String(Math.abs(value) < 0.1 ? Number(value.toPrecision(6)) : Math.round(value * 1e6) / 1e6);
}

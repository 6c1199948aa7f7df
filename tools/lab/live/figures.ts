// Summary statistics and table or JSON output for measurements.

import { appendFileSync } from "node:fs";
import Table from "cli-table3";

/** Undefined for an empty list. */
export function median(numbers: readonly number[]): number | undefined {
  const sorted = [...numbers].sort((a, b) => a - b);
  const high = sorted[sorted.length >> 1];
  const low = sorted[(sorted.length - 1) >> 1];
  return high === undefined || low === undefined ? undefined : (low + high) / 2;
}

/** The quantile at level `share`, or undefined for an empty list. */
export function quantile(values: readonly number[], share: number): number | undefined {
  const sorted = Float64Array.from(values).sort();
  return sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))];
}

export function secondsText(ms: number | undefined): string {
  return ms === undefined ? "never" : `${(ms / 1000).toFixed(2)} s`;
}

/** Formats durations with their median, as in `median 1.20 s (0.90, 1.20, 2.10)`. */
export function spreadText(numbersMs: readonly (number | undefined)[]): string {
  const known = numbersMs.flatMap((number) => number ?? []);
  const all = numbersMs.map((number) => (number === undefined ? "never" : (number / 1000).toFixed(2))).join(", ");
  return `median ${secondsText(median(known))} (${all})`;
}

export function percent(share: number): string {
  return `${(100 * share).toFixed(0)} %`;
}

export function mebibytes(bytes: number): string {
  return `${(bytes / 1024 / 1024).toFixed(0)} MiB`;
}

/** Set by `bench record` to a file that receives each printed table as a line of JSON. */
export const tablesFileVariable = "LAB_TABLES_FILE";

export function printTable(head: readonly string[], rows: readonly (readonly (string | number)[])[]): void {
  const table = new Table({ head: [...head], style: { head: [], border: [] }, wordWrap: true });
  const cells = rows.map((row) => row.map(String));
  table.push(...cells);
  process.stdout.write(`${table.toString()}\n`);
  const file = process.env[tablesFileVariable];
  if (file !== undefined) appendFileSync(file, `${JSON.stringify({ head, rows: cells })}\n`);
}

/** Prints `rows` as a table, or `facts` as JSON. */
export function printResults(
  isJson: boolean,
  head: readonly string[],
  rows: readonly (readonly (string | number)[])[],
  facts: object,
): void {
  if (isJson) process.stdout.write(`${JSON.stringify(facts, null, 2)}\n`);
  else printTable(head, rows);
}

export type CheckedLine = readonly [what: string, measured: string, isKept: boolean];

/** Prints measurements and whether each meets its target. Returns true if all do. */
export function printChecked(isJson: boolean, lines: readonly CheckedLine[], facts: object): boolean {
  const head = ["", "measured", "passed"];
  printResults(
    isJson,
    head,
    lines.map(([what, measured, meetsTarget]) => [what, measured, meetsTarget ? "yes" : "NO"]),
    facts,
  );
  return lines.every(([, , meetsTarget]) => meetsTarget);
}

/** Progress goes to stderr, so that figures can be piped. */
export function printProgress(line: string): void {
  process.stderr.write(`${line}\n`);
}

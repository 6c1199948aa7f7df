// The parts that the reports of all saved results share.

import * as z from "zod";

export const originSchema = z.object({
  command: z.string(),
  version: z.string(),
  commit: z.string(),
  date: z.string(),
  hardware: z.string(),
});

export type Origin = z.infer<typeof originSchema>;
type Row = readonly string[];

export function originText({ command, version, hardware }: Origin): string {
  return `\`${command}\` on Foreshard ${version}: ${hardware}.`;
}

export function count(value: number): string {
  return Math.round(value).toLocaleString("en-US");
}

export function table(head: Row, rows: readonly Row[]): string {
  const widths = head.map((_, at) => Math.max(...[head, ...rows].map((row) => row[at]?.length ?? 0)));
  const line = (row: Row): string => `| ${row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join(" | ")} |`;
  return [line(head), `|${widths.map((width) => "-".repeat(width + 2)).join("|")}|`, ...rows.map(line)].join("\n");
}

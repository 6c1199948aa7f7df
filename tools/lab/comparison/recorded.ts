// The tables that a benchmark or check printed, as saved by `bench record`.

import * as z from "zod";
import { originSchema, originText, table } from "./markdown.js";

export const printedTableSchema = z.object({ head: z.array(z.string()), rows: z.array(z.array(z.string())) });

export const recordedSchema = originSchema.extend({
  /** The npm script, followed by its arguments. */
  args: z.array(z.string()),
  passed: z.boolean(),
  tables: z.array(printedTableSchema),
});

export type Recorded = z.infer<typeof recordedSchema>;

export function recordedReportOf(recorded: Recorded): string {
  const cells = (row: readonly string[]): string[] =>
    row.map((cell) => cell.replaceAll("|", "\\|").replaceAll("\n", " "));
  return [
    `${originText(recorded)}${recorded.passed ? "" : " **It failed.**"}`,
    ...recorded.tables.map(({ head, rows }) => table(cells(head), rows.map(cells))),
  ].join("\n\n");
}

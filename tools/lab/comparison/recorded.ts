// The tables that a benchmark or check printed, as saved by `bench record`.

import * as z from "zod";
import { originSchema } from "./markdown.js";

export const printedTableSchema = z.object({ head: z.array(z.string()), rows: z.array(z.array(z.string())) });

export const recordedSchema = originSchema.extend({
  /** The npm script, followed by its arguments. */
  args: z.array(z.string()),
  passed: z.boolean(),
  tables: z.array(printedTableSchema),
});

export type Recorded = z.infer<typeof recordedSchema>;

// Declares the operations by which a continuous backup reads the journal (`src/fragment/journal.ts`).

import * as z from "zod";
import { limits } from "../config/limits.js";
import { journalDetails } from "../fragment/journal.js";
import { at } from "./operation.js";

export const journalOperations = {
  journalTables: at("router", {
    description: "list the tables that a continuous backup follows, including those of unique indexes",
    command: "backup",
    body: z.strictObject({ after: z.string().optional() }),
    answer: "{tables, clusterCreatedMs}",
  }),
  journal: at("router", {
    description: "read a table's log for a continuous backup",
    command: "backup",
    body: z.strictObject({
      table: z.string(),
      id: z.int().min(0),
      detail: z.enum(journalDetails),
      /** `start`, `now`, or the cursor of an earlier reply. */
      from: z.string().max(limits.documentBytes),
    }),
    answer: "{pages, cursor, more}",
  }),
} as const;

// Declares the operations by which a backup reads the journal (`src/data/fragment/journal.ts`), and by which it saves and
// restores the progress of range updates.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import { journalDetails } from "../../data/fragment/journal.js";
import { savedUpdateSchema } from "../../data/query/restored-progress.js";
import { at } from "./operation.js";

export const updatesPerImport = 50;

export const journalOperations = {
  journalTables: at("router", {
    description: "list the tables that a backup follows, including those of unique indexes",
    command: "backup",
    body: z.strictObject({ after: z.string().optional() }),
    answer: "{tables, clusterCreatedMs, clusterVersion}",
  }),
  journal: at("router", {
    description: "read a table's log for a backup",
    command: "backup",
    body: z.strictObject({
      table: z.string(),
      id: z.int().min(0),
      detail: z.enum(journalDetails),
      /** `start`, `now`, or the cursor of an earlier reply. */
      from: z.string().max(limits.documentBytes),
      /** Puts record hashes in the cursor, as a watch does. Release 0.3 cannot read such a cursor. */
      hashes: z.boolean().optional(),
    }),
    answer: "{pages, cursor, more}",
  }),
  exportUpdates: at("router", {
    description: "read the progress of a table's range updates for a backup",
    command: "backup",
    body: z.strictObject({ table: z.string(), cursor: z.string().optional() }),
    answer: "{rows, cursor}",
  }),
  importUpdates: at("router", {
    description: "store the progress of range updates from a backup",
    command: "restore",
    body: z.strictObject({ table: z.string(), updates: z.array(savedUpdateSchema).min(1).max(updatesPerImport) }),
    answer: "{done}",
    audited: ["table"],
  }),
} as const;

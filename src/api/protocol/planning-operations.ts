// Declares the operations by which backups carry what the planner knows to another cluster. See `operations.ts`.

import * as z from "zod";
import { at, atLeaders } from "./operation.js";

export const planningOperations = {
  exportPlanning: at("router", {
    description: "read the policy, the profiles and recent splits and merges for a backup",
    command: "backup",
    body: z.strictObject({ skip: z.int().min(0).default(0) }),
    answer: "{policy?, items, next}",
  }),
  importProfile: at("router", {
    description: "store a profile from a backup",
    command: "restore",
    body: z.strictObject({ profile: z.unknown() }),
    answer: "{profile}",
    audited: [],
  }),
  exportLoadHistory: at("supervisor", {
    description: "read the hourly load history for a backup",
    command: "backup",
    body: z.strictObject({ after: z.strictObject({ created: z.string(), seq: z.int().min(0) }).optional() }),
    answer: "{rollups, position, more}",
  }),
  importLoadHistory: at("supervisor", {
    description: "add hours from a backup to the load history",
    command: "restore",
    body: z.strictObject({ rollups: z.array(z.base64()) }),
    answer: "{done}",
    audited: [],
  }),
  rereadLoadHistory: atLeaders({
    description: "make the forecasters start again from the stored load history",
    command: "restore",
    body: z.strictObject({}),
    answer: "{done}",
    audited: [],
    leaders: "first",
  }),
} as const;

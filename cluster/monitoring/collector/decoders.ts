// Decoders for moves, incidents, locks and profiles. They tolerate fields and enum values of newer versions.

import * as z from "zod";
import { moveLine as told } from "../../../src/api/protocol/admin.js";
import { incidentSchema } from "../../../src/control/ledger/event.js";

const count = z.number();

export const moveLine = told.extend({
  strategy: z.string(),
  phase: z.string(),
  phases: z.array(z.object({ phase: z.string(), atMs: count, note: z.string() })),
  outcome: z.string().nullish(),
});
export type MoveLine = z.output<typeof moveLine>;

export const incidentLine = incidentSchema.extend({ what: z.string(), outcome: z.string() });
export type IncidentLine = z.output<typeof incidentLine>;

export const profileLine = z.object({
  name: z.string(),
  group: z.string(),
  schedule: z.string(),
  timeZone: z.string(),
  durationMs: count,
  nextMs: count.nullish(),
});
export type ProfileLine = z.output<typeof profileLine>;

export const lockLine = z.object({ table: z.string(), fragment: count, heldMs: count });
export type LockLine = z.output<typeof lockLine>;

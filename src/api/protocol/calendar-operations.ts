// Declares the cluster operations on the calendar of special days. See `operations.ts`.

import * as z from "zod";
import { maxPeriods } from "../../prediction/forecast/calendar.js";
import { at, atLeadersAs } from "./operation.js";

const day = z.union(
  [z.string(), z.strictObject({ from: z.string(), to: z.string().optional(), kind: z.string().optional() })],
  { error: "must be a date such as 2026-12-25, or {from, to?, kind?}" },
);

export const calendarOperations = {
  calendar: at("router", {
    description: "show the calendar of special days",
    command: "calendar show",
    body: z.strictObject({}),
    answer: "{calendar}",
  }),
  setCalendar: at("router", {
    description: "replace the calendar of special days, such as holidays and sales",
    command: "calendar set",
    body: z.strictObject({
      days: z.array(day).max(maxPeriods, { error: `at most ${maxPeriods} are allowed; remove past or distant ones` }),
      timeZone: z.string().optional(),
    }),
    answer: "{timeZone, days}",
    audited: ["timeZone"],
  }),
  clearCalendar: atLeadersAs({
    description: "remove the calendar of special days",
    command: "calendar clear",
    body: z.strictObject({}),
    answer: "{done}",
    audited: [],
    leaders: "first",
    asks: () => ({ kind: "setCalendar" }),
  }),
} as const;

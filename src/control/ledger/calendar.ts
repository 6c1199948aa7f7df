// The stored form of the calendar of special days. Decoding puts its fields in a fixed order.

import * as z from "zod";
import { maxKindLength, maxPeriods, type SpecialCalendar } from "../../prediction/forecast/calendar.js";

/** Within the range of dates. */
const instant = z.number().min(-1e15).max(1e15);

export const calendarSchema = z.object({
  timeZone: z.string().max(64),
  periods: z.array(z.object({ kind: z.string().max(maxKindLength), fromMs: instant, toMs: instant })).max(maxPeriods),
}) satisfies z.ZodType<SpecialCalendar>;

// The segments of a fragment's log, for a log that has moved to another stream or is moving.

import * as z from "zod";
import type { Immutable } from "../../base/kernel/immutable.js";
import { bytesSchema } from "./event.js";

const count = z.int().min(0);

export const logHistorySchema = z.object({
  fragment: count,
  segment: count,
  earlier: z.array(count),
  /** The `redirect` record after which the current segment continues. */
  start: z.object({ lsn: count, hash: bytesSchema }).optional(),
  /** The group to which the log is moving. */
  next: count.optional(),
});
export type LogHistory = Immutable<z.output<typeof logHistorySchema>>;

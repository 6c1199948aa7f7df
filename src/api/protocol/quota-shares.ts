// The quota fields of heartbeats and their replies.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import type { Immutable } from "../../base/kernel/immutable.js";
import type { GroupReport, GroupShare } from "../../control/quota/report.js";
import { amount, count } from "./fields.js";

const group = z.string().min(1).max(limits.nameLength);
/** Storage amounts may be negative, because usage can fall below the last reported amount. */
const stored = { rows: z.number(), bytes: z.number() };
const amounts = z.object(stored).optional();
const parts = z.array(z.object({ ...stored, transaction: z.string(), fragment: count })).optional();

const groupReport: z.ZodType<GroupReport> = z.object({
  group,
  ...stored,
  number: count.optional(),
  heard: count.optional(),
  grown: amounts,
  asked: count,
  room: amounts,
  needs: amounts,
  freeing: parts,
  waiting: parts,
});
const groupShare: z.ZodType<GroupShare> = z.object({
  group,
  perSecond: amount.optional(),
  room: amounts,
  used: amounts,
  isEstimate: z.boolean().optional(),
  freeing: amounts,
  granted: parts,
});

/** `isCounted`: the node has counted all rows of its primaries. `layout`: see `ledger/layout.ts`; absent in 0.2. */
export const quotaReport = z.object({
  isCounted: z.boolean(),
  layout: z.string().optional(),
  groups: z.array(groupReport).max(limits.quotas),
});
export type QuotaReport = Immutable<z.output<typeof quotaReport>>;
export const quotaShares = z.array(groupShare).max(limits.quotas);

// The operation `reserve`, which gives a transaction priority: other writers of the rows wait while it reads them and
// commits. It is only an aid, because the commit still checks what was read.

import * as z from "zod";
import { afterBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import { each, positionAt, type Target } from "../../../src/data/query/decode-parts.js";
import { reservationShape } from "../../../src/data/query/decode-transaction.js";
import { newTransactionId } from "../../../src/data/query/phase.js";
import { decodeScanBody, rangeShape } from "../../../src/data/query/range-check.js";
import { type Fields, once, readFields } from "../../../src/data/query/request.js";
import { type FilteredRange, maxHoldMs, maxReservedRanges } from "../../../src/data/query/reservation-phase.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import type { Transactions } from "./coordinator.js";
import { ReservedRanges } from "./reserved-ranges.js";
import { ownScan } from "./scan-page.js";
import { rangeTuning } from "./tuning.js";

const holdRule = { error: `must be a whole number of milliseconds from 0 to ${maxHoldMs}` };

export const reserveShape = z.strictObject({
  keys: z.array(z.unknown(), { error: "must be an array of keys" }).default([]),
  ranges: z.array(rangeShape, { error: "must be an array of ranges" }).default([]),
  reservation: reservationShape,
  exclusive: z.boolean({ error: "must be true or false" }).default(false),
  holdMs: z.int(holdRule).min(0, holdRule).max(maxHoldMs, holdRule).default(rangeTuning.defaultHoldMs),
  deadlineMs: once.deadlineMs,
});

export function startReserve(
  { services }: Transactions,
  pending: PendingRequest,
  table: Located,
  body: unknown,
  context: Context,
): Effects {
  const { tracker, hash } = services;
  const request = readFields(reserveShape, body, "a reserve request");
  if (!request.ok) return tracker.reject(pending, request.fault);
  const ranges = rangesOf(request.value, { table: table.def, hash }, (range) => ownScan(pending, table, range));
  if (!ranges.ok) return tracker.reject(pending, ranges.fault);
  const { exclusive: isExclusive, holdMs, deadlineMs } = request.value;
  const { reservation = newTransactionId(context.wallMs, (bytes) => context.random.hex(bytes)) } = request.value;
  tracker.setDeadline(pending, deadlineMs, context);
  const wanted = ranges.value.map((range) => ({ table, range, isExclusive }));
  const reserved = new ReservedRanges(services, pending, reservation, wanted);
  const reply = (): Effects => tracker.reply(pending, { reservation });
  if (holdMs === 0) return [...reserved.release(context), ...reply()];
  pending.waitingFor = "older transactions have reserved the same rows";
  return reserved.reserve(holdMs, (why) => (why === undefined ? reply() : tracker.reject(pending, why)), context);
}

function rangesOf(
  { keys, ranges }: Fields<typeof reserveShape>,
  target: Target,
  restrict: (range: unknown) => Result<unknown>,
): Result<readonly FilteredRange[]> {
  const count = keys.length + ranges.length;
  if (count === 0 || count > maxReservedRanges)
    return fail("BAD_REQUEST", `a reserve request needs 1 to ${maxReservedRanges} keys and ranges, not ${count}`);
  const positions = each(keys, "keys", (key) => positionAt(target, key));
  if (!positions.ok) return positions;
  const scans = each(ranges, "ranges", (range) => {
    const own = restrict(range);
    return own.ok ? decodeScanBody(own.value, target) : own;
  });
  if (!scans.ok) return scans;
  return ok([
    ...positions.value.map((from) => ({ from, to: afterBytes(from), filter: undefined })),
    ...scans.value.map(({ from, to, filter }) => ({ from, to, filter })),
  ]);
}

// Admits transactions: decodes a `transact` request and reserves its memory.

import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { digestOf } from "../../../src/data/fragment/request-digest.js";
import { decodeTransaction } from "../../../src/data/query/decode-transaction.js";
import type { Located } from "../locations.js";
import { memoryLimitReached, type PendingRequest } from "../request-tracker.js";
import type { Services } from "../services.js";
import { createMaintenance, predictInsertClaims } from "./claims.js";
import { bytesOf } from "./parts.js";
import type { Callback } from "./read-rows.js";
import type { TransactionSpec } from "./request.js";
import { withOwnRanges } from "./scan-page.js";

export function beginTransaction(
  services: Services,
  pending: PendingRequest,
  body: unknown,
  run: Callback<TransactionSpec>,
  context: Context,
): Effects {
  const { tracker } = services;
  const own = withOwnRanges(services.locations, pending, body);
  const decoded = own.ok ? decodeTransaction(own.value, (name) => userTable(services, name), services.hash) : own;
  if (!decoded.ok) return tracker.reject(pending, decoded.fault);
  const {
    steps,
    opIndexes,
    ranges,
    reservation: age,
    deadlineMs,
    requestId = services.requestId(context),
  } = decoded.value;
  tracker.setDeadline(pending, deadlineMs, context);
  pending.requestId = requestId;
  const all = steps.map(({ step }) => step);
  if (!tracker.reserveBytes(pending, 2 * bytesOf(all))) return tracker.reject(pending, memoryLimitReached);
  const writes = all.filter(({ act }) => act !== "check").length;
  const once = { requestId, digest: digestOf(requestId, all), writes };
  const maintenance = createMaintenance();
  predictInsertClaims(maintenance, steps);
  return run({ purpose: "steps", pending, steps, opIndexes, ranges, age, once, maintenance }, context);
}

export function userTable({ locations }: Services, name: string): Located | undefined {
  const located = locations.table(name);
  return located?.def.valuesOf === undefined ? located : undefined;
}

// Decodes and admits a `transact` request.

import { digestOf } from "../../../src/fragment/request-digest.js";
import type { Context } from "../../../src/kernel/context.js";
import type { Effects } from "../../../src/kernel/effect.js";
import { decodeTransaction } from "../../../src/query/decode-transaction.js";
import type { Located } from "../locations.js";
import { memoryLimitReached, type PendingRequest } from "../request-tracker.js";
import type { Services } from "../services.js";
import { createMaintenance, predictInsertClaims } from "./claims.js";
import { olderNode } from "./older-node.js";
import { withOwnRanges } from "./own-ranges.js";
import { bytesOf } from "./parts.js";
import type { Callback } from "./read-rows.js";
import type { TransactionSpec } from "./request.js";
import { whenUpgraded } from "./upgraded.js";

export function beginTransaction(
  services: Services,
  pending: PendingRequest,
  body: unknown,
  run: Callback<TransactionSpec>,
  context: Context,
): Effects {
  const { tracker } = services;
  const old = olderNode(services);
  if (old !== undefined) return tracker.reject(pending, old);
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
  const execute = (now: Context) =>
    run({ purpose: "steps", pending, steps, opIndexes, ranges, age, once, maintenance }, now);
  const table = ranges[0]?.table;
  if (table === undefined) return execute(context);
  return whenUpgraded(services, { pending, table, what: "a transaction that scans and writes" }, execute, context);
}

export function userTable({ locations }: Services, name: string): Located | undefined {
  const located = locations.table(name);
  return located?.def.valuesOf === undefined ? located : undefined;
}

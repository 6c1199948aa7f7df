// Admits transactions: decodes a `transact` request, and checks that the cluster is new enough.

import { featureVersions, supports } from "../../../src/base/config/versions.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import type { Fault } from "../../../src/base/kernel/fault.js";
import { fault } from "../../../src/base/kernel/fault.js";
import { unsupportedByNodes } from "../../../src/control/ledger/node-versions.js";
import { digestOf } from "../../../src/data/fragment/request-digest.js";
import { decodeTransaction } from "../../../src/data/query/decode-transaction.js";
import type { Located } from "../locations.js";
import { memoryLimitReached, type PendingRequest } from "../request-tracker.js";
import type { Services } from "../services.js";
import { createMaintenance, predictInsertClaims } from "./claims.js";
import { bytesOf } from "./parts.js";
import type { Resume } from "./pauses.js";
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

/** Rejects reservations and `updateFirst` until the cluster version is raised. `what` names the feature. */
export function whenUpgraded(
  { locations, barrier, tracker }: Services,
  { pending, table, what }: { readonly pending: PendingRequest; readonly table: Located; readonly what: string },
  resume: Resume,
  context: Context,
): Effects {
  const isUpgraded = (): boolean => locations.views().some((view) => supports(view, "fullTransactions"));
  if (isUpgraded()) return resume(context);
  const note = `${what} needs cluster version ${featureVersions.fullTransactions}; finish the upgrade of all processes`;
  return barrier.wait(pending, table.partition, (later) =>
    isUpgraded() ? resume(later) : tracker.reject(pending, fault("NOT_POSSIBLE", note)),
  );
}

/** A node of release 0.1 would ignore locks. */
export function olderNode({ locations }: Services): Fault | undefined {
  return unsupportedByNodes(locations.views(), "transactions", "transactions");
}

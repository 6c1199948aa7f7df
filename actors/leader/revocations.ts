// Turns requests to revoke tenant credentials, or to import revocations, into ledger events.

import type { AdminRequest } from "../../src/api/protocol/admin-codec.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import {
  clockMarginMs,
  expiredRevocations,
  maxCredentialLifetimeMs,
  maxRevocations,
  maxRevocationsById,
} from "../../src/control/ledger/revocations.js";
import type { ClusterView } from "../../src/control/ledger/view.js";

const keptMs = maxCredentialLifetimeMs + clockMarginMs;

/** `timeMs` is the cluster time. */
export function revokeCredentials(
  view: ClusterView,
  { key, isById }: Extract<AdminRequest, { kind: "revokeCredentials" }>,
  timeMs: number,
): Result<readonly LedgerEvent[]> {
  const atMs = Math.max(Math.ceil(timeMs), (view.revocations.get(key)?.atMs ?? 0) + 1);
  const stored = view.revocations.size - expiredRevocations(view.revocations, atMs).length;
  const limit = isById ? maxRevocationsById : maxRevocations;
  if (stored >= limit && !view.revocations.has(key)) {
    const remedy = isById
      ? "omit id to revoke all credentials of the tenant"
      : "each is kept for 367 days, and until then only tenants that were revoked before can be revoked";
    return fail("NOT_POSSIBLE", `the cluster already stores ${stored} revocations; ${remedy}`, { limit });
  }
  return ok([{ kind: "credentialsRevoked", key, atMs, untilMs: atMs + keptMs }]);
}

/** Keeps the later of two revocations of the same key. */
export function importRevocations(
  view: ClusterView,
  { revocations }: Extract<AdminRequest, { kind: "importRevocations" }>,
  timeMs: number,
): Result<readonly LedgerEvent[]> {
  const latest = new Map<string, number>();
  for (const [key, atMs] of revocations) {
    const knownMs = latest.get(key) ?? view.revocations.get(key)?.atMs ?? 0;
    if (atMs > knownMs && atMs + keptMs >= timeMs) latest.set(key, atMs);
  }
  // Adding a revocation discards those that have expired by its time.
  if ([...latest.values()].some((atMs) => atMs > timeMs + clockMarginMs))
    return fail("BAD_REQUEST", "a revocation is dated more than a day ahead; check this cluster's clock");
  const stored = view.revocations.size - expiredRevocations(view.revocations, timeMs).length;
  if (stored + [...latest.keys()].filter((key) => !view.revocations.has(key)).length > maxRevocations)
    return fail("NOT_POSSIBLE", `the cluster would store over ${maxRevocations} revocations; import into a new one`);
  return ok(Array.from(latest, ([key, atMs]) => ({ kind: "credentialsRevoked", key, atMs, untilMs: atMs + keptMs })));
}

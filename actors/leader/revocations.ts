// Turns a request to revoke tenant credentials into a ledger event.

import { fail, ok, type Result } from "../../src/kernel/fault.js";
import type { LedgerEvent } from "../../src/ledger/event.js";
import { unsupportedByCluster } from "../../src/ledger/node-versions.js";
import {
  expiredRevocations,
  maxCredentialLifetimeMs,
  maxRevocations,
  maxRevocationsById,
} from "../../src/ledger/revocations.js";
import type { ClusterView } from "../../src/ledger/view.js";
import type { AdminRequest } from "../../src/protocol/admin-codec.js";

/** Allows for an issuer or a node whose clock differs from the leader's. */
const clockMarginMs = 86_400_000;

/** `timeMs` is the cluster time. */
export function revokeCredentials(
  view: ClusterView,
  { key, isById }: Extract<AdminRequest, { kind: "revokeCredentials" }>,
  timeMs: number,
): Result<readonly LedgerEvent[]> {
  const unsupported = unsupportedByCluster(view, "tenantCredentials", "revoking tenant credentials");
  if (unsupported !== undefined) return unsupported;
  const atMs = Math.max(Math.ceil(timeMs), (view.revocations.get(key)?.atMs ?? 0) + 1);
  const stored = view.revocations.size - expiredRevocations(view.revocations, atMs).length;
  const limit = isById ? maxRevocationsById : maxRevocations;
  if (stored >= limit && !view.revocations.has(key)) {
    const remedy = isById
      ? "omit id to revoke all credentials of the tenant"
      : "each is kept for 367 days, and until then only tenants that were revoked before can be revoked";
    return fail("NOT_POSSIBLE", `the cluster already stores ${stored} revocations; ${remedy}`, { limit });
  }
  return ok([{ kind: "credentialsRevoked", key, atMs, untilMs: atMs + maxCredentialLifetimeMs + clockMarginMs }]);
}

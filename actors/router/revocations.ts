// Reports revocations of tenant credentials, from a view that includes all that were completed before the request.

import type { BodyOf } from "../../src/api/protocol/operations.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { fault } from "../../src/base/kernel/fault.js";
import { revocationKey, revokedAtMs } from "../../src/control/ledger/revocations.js";
import type { PendingRequest } from "./request-tracker.js";
import type { Services } from "./services.js";

const revocationsPerPage = 10_000;
const notLoaded = fault("UNAVAILABLE", "the router has not read the ledger yet; try again");

export function reportRevocation(
  { barrier, locations, tracker }: Services,
  pending: PendingRequest,
  { tenant, id }: BodyOf<"tenantRevocation">,
): Effects {
  return barrier.wait(pending, 0, () => {
    const [view] = locations.views();
    if (view === undefined) return tracker.reject(pending, notLoaded);
    const isIdRevoked = id !== undefined && view.revocations.has(revocationKey(tenant, id));
    return tracker.reply(pending, { revokedAtMs: revokedAtMs(view, tenant), isIdRevoked });
  });
}

/** Pages are ordered by key, so a revocation that is added meanwhile cannot hide another. */
export function exportRevocations(
  { barrier, locations, tracker }: Services,
  pending: PendingRequest,
  { after = "", unless }: BodyOf<"exportRevocations">,
): Effects {
  return barrier.wait(pending, 0, () => {
    const all = [...(locations.views()[0]?.revocations ?? [])].map(([key, { atMs }]) => [key, atMs] as const);
    // Every change moves an entry to the end.
    const revision = [all.length, ...(all.at(-1) ?? [])].join(":");
    if (revision === unless) return tracker.reply(pending, { revision });
    const rest = all.filter(([key]) => key > after).sort(([a], [b]) => (a < b ? -1 : 1));
    const next = rest.length > revocationsPerPage ? rest[revocationsPerPage - 1]?.[0] : null;
    return tracker.reply(pending, { revision, revocations: rest.slice(0, revocationsPerPage), next });
  });
}

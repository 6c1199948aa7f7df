// Reports the revocations of a tenant, from a view that includes every revocation completed before the request.

import { supports } from "../../src/config/versions.js";
import type { Effects } from "../../src/kernel/effect.js";
import { fault } from "../../src/kernel/fault.js";
import { revocationKey, revokedAtMs } from "../../src/ledger/revocations.js";
import type { BodyOf } from "../../src/protocol/operations.js";
import type { PendingRequest } from "./request-tracker.js";
import type { Services } from "./services.js";

const tooEarly = fault("NOT_POSSIBLE", "tenant credentials need cluster version 3; complete the upgrade first");

export function reportRevocation(
  { barrier, locations, tracker }: Services,
  pending: PendingRequest,
  { tenant, id }: BodyOf<"tenantRevocation">,
): Effects {
  return barrier.wait(pending, 0, () => {
    const [view] = locations.views();
    if (view === undefined || !supports(view, "tenantCredentials")) return tracker.reject(pending, tooEarly);
    const isIdRevoked = id !== undefined && view.revocations.has(revocationKey(tenant, id));
    return tracker.reply(pending, { revokedAtMs: revokedAtMs(view, tenant), isIdRevoked });
  });
}

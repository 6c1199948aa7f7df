// Decides on the login of a tenant credential. A valid one gets its own request subjects and inbox, and nothing else.

import { faultIn } from "../../actors/router/faults.js";
import type { BodyOf } from "../../src/api/protocol/operations.js";
import { credentialOf, tenantSubjects } from "../../src/api/tenant/credential.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { fieldsOf } from "../../src/base/kernel/fields.js";
import { askCluster } from "../runtime/ask-cluster.js";
import { tenantAccount } from "../runtime/client-subjects.js";
import type { Inbox } from "../runtime/inbox.js";
import type { Admission } from "./callout.js";

/** The server waits two seconds for the answer to a login. */
const checkMs = 1000;

/** For a user whose password is correct. If the cluster does not answer in time, its hosts check each request anyway. */
export async function admitTenant(inbox: Inbox, user: string): Promise<Admission | string> {
  const credential = credentialOf(user);
  if (credential === undefined || credential.expiresAtMs <= Date.now()) return "the tenant credential has expired";
  const { tenant, id, issuedAtMs, expiresAtMs } = credential;
  const known = await revocationOf(inbox, { tenant, id }, checkMs);
  if (known.ok && (known.value.isIdRevoked || issuedAtMs <= known.value.revokedAtMs))
    return "the tenant credential was revoked";
  return {
    account: tenantAccount,
    name: user,
    publish: [`${tenantSubjects.requestPrefix(user)}.*.*`],
    subscribe: [`${tenantSubjects.inboxPrefix(user)}.>`],
    expiresAtMs,
  };
}

export async function revocationOf(
  inbox: Inbox,
  request: BodyOf<"tenantRevocation">,
  timeoutMs: number,
): Promise<Result<{ readonly revokedAtMs: number; readonly isIdRevoked: boolean }>> {
  const reply = await askCluster(inbox, "tenantRevocation", request, timeoutMs);
  const why = faultIn(reply);
  if (why !== undefined) return { ok: false, fault: why };
  const { revokedAtMs, isIdRevoked } = fieldsOf(reply);
  if (typeof revokedAtMs !== "number") return fail("UNAVAILABLE", "no router replied to the supervisor; try again");
  return ok({ revokedAtMs, isIdRevoked: isIdRevoked === true });
}

// Issues tenant credentials. Nothing is stored: the password proves the user name, which holds the claims.

import { randomBytes } from "node:crypto";
import { type TenantCredential, tenantSubjects, tenantUserOf } from "../../../src/api/tenant/credential.js";
import { limits } from "../../../src/base/config/limits.js";
import { fail, ok } from "../../../src/base/kernel/fault.js";
import type { TenantLogin } from "../../client/tenant-credentials.js";
import type { Logins } from "../../logins/logins.js";
import { revocationOf } from "../../logins/tenants.js";
import type { EngineAccess } from "../../nats-server/access.js";
import { openConnection } from "../../runtime/connection.js";
import type { Inbox } from "../../runtime/inbox.js";
import type { SupervisorHandlers } from "./service.js";

const unsupported = fail(
  "NOT_POSSIBLE",
  "tenant credentials need NATS servers that Foreshard starts, or whose nats.conf this version of foreshard machines generated",
);

export function tenantIssuer(
  logins: Logins | undefined,
  access: EngineAccess,
  inbox: Inbox,
): SupervisorHandlers["addTenantCredential"] {
  let isSupported = access.source !== "external";
  return async ({ tenant, role, tables = [], ttlMs }, timeoutMs) => {
    if (logins === undefined) return unsupported;
    const known = await revocationOf(inbox, { tenant }, timeoutMs);
    if (!known.ok) return known;
    // Comparing this machine's clock with the leader's could let the credential outlive a later revocation.
    const issuedAtMs = known.value.revokedAtMs + 1;
    const id = randomBytes(8).toString("hex");
    const credential = { tenant, id, issuedAtMs, expiresAtMs: Date.now() + ttlMs, role, tables };
    const login = loginOf(credential, logins, access.client.servers);
    if (login.user.length > limits.tenantUserLength)
      return fail("TOO_LARGE", "the names of the tenant and the tables exceed about 480 bytes; name fewer tables");
    isSupported ||= await canLogIn(access, loginOf({ ...credential, expiresAtMs: Date.now() + timeoutMs }, logins, []));
    return isSupported ? ok(login) : unsupported;
  };
}

function loginOf(credential: TenantCredential, { tenantKeys }: Logins, servers: readonly string[]): TenantLogin {
  const user = tenantUserOf(credential);
  return {
    user,
    pass: tenantKeys.signedPassword(user),
    id: credential.id,
    tenant: credential.tenant,
    expiresAt: new Date(credential.expiresAtMs),
    subjectPrefix: tenantSubjects.requestPrefix(user),
    inboxPrefix: tenantSubjects.inboxPrefix(user),
    servers,
  };
}

async function canLogIn({ client }: EngineAccess, { user, pass, inboxPrefix }: TenantLogin): Promise<boolean> {
  const { creds: _creds, ...servers } = client;
  const address = { ...servers, user, pass, inboxPrefix };
  const opened = await openConnection({ address, name: "foreshard-tenant-check", waitOnFirstConnect: false });
  if (opened.ok) await opened.value.close();
  return opened.ok;
}

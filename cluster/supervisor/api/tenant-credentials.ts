// Issues tenant credentials. Nothing is stored: the password is a keyed hash of the user name, which holds the claims.

import { randomBytes } from "node:crypto";
import { faultIn } from "../../../actors/router/faults.js";
import { limits } from "../../../src/config/limits.js";
import { fail, ok, type Result } from "../../../src/kernel/fault.js";
import { fieldsOf } from "../../../src/kernel/fields.js";
import type { BodyOf } from "../../../src/protocol/operations.js";
import { type TenantCredential, tenantSubjects, tenantUserOf } from "../../../src/tenant/credential.js";
import type { TenantLogin } from "../../client/tenant-credentials.js";
import type { EngineAccess } from "../../nats-server/access.js";
import { tenantPassword } from "../../nats-server/tenant-keys.js";
import type { Log } from "../../platform/log.js";
import { askCluster } from "../../runtime/ask-cluster.js";
import { type Connection, openConnection } from "../../runtime/connection.js";
import type { Inbox } from "../../runtime/inbox.js";
import { serveTenantLogins } from "./tenant-logins.js";

export interface TenantCredentialPorts {
  readonly access: EngineAccess;
  readonly connection: Connection;
  readonly inbox: Inbox;
  /** Whether `foreshard machines` may have configured the external NATS servers. */
  readonly isOneOfSeveral: boolean;
  readonly log: Log;
}

export interface TenantCredentials {
  issue(request: BodyOf<"addTenantCredential">, timeoutMs: number): Promise<Result<TenantLogin>>;
  close(): void;
}

/** The server waits two seconds for the answer to a login. */
const loginCheckMs = 1000;
const unsupported = fail(
  "NOT_POSSIBLE",
  "tenant credentials need NATS servers that Foreshard starts, or whose nats.conf this version of foreshard machines generated",
);

export function openTenantCredentials(ports: TenantCredentialPorts): TenantCredentials {
  const { access, connection, inbox, isOneOfSeveral, log } = ports;
  const secret = access.inner.keeper.pass;
  let isSupported = access.source !== "external";
  // Someone else's servers may have an auth callout of their own, whose requests contain their users' passwords.
  if (secret === undefined || !(isSupported || isOneOfSeveral))
    return { issue: async () => unsupported, close: () => undefined };

  async function isRevoked({ tenant, id, issuedAtMs }: TenantCredential): Promise<boolean> {
    const known = await revocationOf(inbox, { tenant, id }, loginCheckMs);
    return known.ok && (known.value.isIdRevoked || issuedAtMs <= known.value.revokedAtMs);
  }

  return {
    async issue({ tenant, role, tables = [], ttlMs }, timeoutMs) {
      const known = await revocationOf(inbox, { tenant }, timeoutMs);
      if (!known.ok) return known;
      // Comparing this machine's clock with the leader's could let the credential outlive a later revocation.
      const issuedAtMs = known.value.revokedAtMs + 1;
      const id = randomBytes(8).toString("hex");
      const credential = { tenant, id, issuedAtMs, expiresAtMs: Date.now() + ttlMs, role, tables };
      const login = loginOf(credential, secret, access.client.servers);
      if (login.user.length > limits.tenantUserLength)
        return fail("TOO_LARGE", "the names of the tenant and the tables exceed about 480 bytes; name fewer tables");
      isSupported ||= await canLogIn(
        access,
        loginOf({ ...credential, expiresAtMs: Date.now() + timeoutMs }, secret, []),
      );
      return isSupported ? ok(login) : unsupported;
    },
    close: serveTenantLogins({ connection, secret, isRevoked, log }),
  };
}

function loginOf(credential: TenantCredential, secret: string, servers: readonly string[]): TenantLogin {
  const user = tenantUserOf(credential);
  return {
    user,
    pass: tenantPassword(secret, user),
    id: credential.id,
    tenant: credential.tenant,
    expiresAt: new Date(credential.expiresAtMs),
    subjectPrefix: tenantSubjects.requestPrefix(user),
    inboxPrefix: tenantSubjects.inboxPrefix(user),
    servers,
  };
}

async function revocationOf(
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

async function canLogIn({ client }: EngineAccess, { user, pass, inboxPrefix }: TenantLogin): Promise<boolean> {
  const { creds: _creds, ...servers } = client;
  const address = { ...servers, user, pass, inboxPrefix };
  const opened = await openConnection({ address, name: "foreshard-tenant-check", waitOnFirstConnect: false });
  if (opened.ok) await opened.value.close();
  return opened.ok;
}

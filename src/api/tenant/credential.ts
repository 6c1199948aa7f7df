// A tenant credential, and its encoding as a NATS user name.
// The name is not secret and carries no signature. It can be trusted because the NATS server accepts it only with the
// matching password, and then lets that connection publish only on subjects that contain it.

import { limits } from "../../base/config/limits.js";
import { pack, unpack } from "../../base/kernel/msgpack.js";
import { isName } from "../../base/names/subjects.js";
import { isTenantUser, tenantUserPrefix } from "../../base/names/users.js";
import { fromBase64Url, toBase64Url } from "../../data/query/base64.js";

export interface TenantCredential {
  readonly tenant: string;
  /** Identifies the credential, to revoke it. */
  readonly id: string;
  /** Later than every revocation of the tenant that preceded the credential. It is not the time of issue. */
  readonly issuedAtMs: number;
  readonly expiresAtMs: number;
  readonly role: "reader" | "writer";
  /** Empty for all tables that have a tenant key. */
  readonly tables: readonly string[];
}

export function tenantUserOf({ tenant, id, issuedAtMs, expiresAtMs, role, tables }: TenantCredential): string {
  return tenantUserPrefix + toBase64Url(pack([tenant, id, issuedAtMs, expiresAtMs, role === "writer", tables]));
}

/** Returns undefined unless `user` is the name of a tenant credential. */
export function credentialOf(user: string): TenantCredential | undefined {
  if (!isTenantUser(user) || user.length > limits.tenantUserLength) return undefined;
  const bytes = fromBase64Url(user.slice(tenantUserPrefix.length));
  const claims = bytes && unpack(bytes);
  if (claims?.ok !== true || !Array.isArray(claims.value) || claims.value.length !== 6) return undefined;
  const [tenant, id, issuedAtMs, expiresAtMs, mayWrite, tables]: readonly unknown[] = claims.value;
  if (typeof tenant !== "string" || tenant === "" || typeof id !== "string") return undefined;
  if (typeof issuedAtMs !== "number" || typeof expiresAtMs !== "number") return undefined;
  if (!Array.isArray(tables) || !tables.every(isName)) return undefined;
  return { tenant, id, issuedAtMs, expiresAtMs, role: mayWrite === true ? "writer" : "reader", tables };
}

/** The subjects that a tenant credential uses. */
export const tenantSubjects = {
  /** Replaces `foreshard.query` in the subjects of requests. */
  requestPrefix: (user: string) => `foreshard.tenant.${user}`,
  inboxPrefix: (user: string) => `_INBOX_tenant.${user}`,
} as const;

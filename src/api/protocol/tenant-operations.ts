// Declares the cluster operations on tenant credentials. See `operations.ts`.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import { isName } from "../../base/names/subjects.js";
import { maxCredentialLifetimeMs, revocationKey, savedRevocations } from "../../control/ledger/revocations.js";
import { at, atLeaders, atLeadersAs } from "./operation.js";

/** A tenant with a binary key is named in hexadecimal, after `0x`. */
export const tenantName = z
  .string()
  .min(1)
  .max(2 * limits.keyBytes + 2);

const credentialId = z.string().min(1).max(256);
const defaultLifetimeMs = 30 * 86_400_000;

export const tenantOperations = {
  addTenantCredential: at("supervisor", {
    description: "issue a login that is limited to one tenant's rows; the password is shown only once",
    command: "tenant grant",
    body: z.strictObject({
      tenant: tenantName,
      role: z.enum(["reader", "writer"]).default("writer"),
      tables: z
        .array(z.string().refine(isName, { error: "must be the name of a table" }))
        .min(1)
        .max(limits.grantedTables)
        .optional(),
      ttlMs: z.int().min(1).max(maxCredentialLifetimeMs).default(defaultLifetimeMs),
    }),
    answer: "{user, pass, id, tenant, expiresAt, subjectPrefix, inboxPrefix, servers}",
    audited: ["tenant", "role", "tables", "ttlMs"],
  }),
  tenantRevocation: at("router", {
    description: "whether a tenant's credentials, or one of them, were revoked",
    body: z.strictObject({ tenant: tenantName, id: credentialId.optional() }),
    answer: "{revokedAtMs, isIdRevoked}",
  }),
  revokeTenantCredentials: atLeadersAs({
    description: "revoke one credential of a tenant, or all that were issued so far",
    command: "tenant revoke",
    body: z.strictObject({ tenant: tenantName, id: credentialId.optional() }),
    answer: "{done}",
    audited: ["tenant", "id"],
    leaders: "first",
    awaitsNodes: true,
    asks: ({ tenant, id }) => ({ kind: "revokeCredentials", key: revocationKey(tenant, id), isById: id !== undefined }),
  }),
  exportRevocations: at("router", {
    description: "list the revocations of tenant credentials as digests, in pages",
    body: z.strictObject({ after: z.string().optional(), unless: z.string().optional() }),
    answer: "{revision, revocations, next} | {revision}",
  }),
  importRevocations: atLeaders({
    description: "merge exported revocations into this cluster's",
    body: z.strictObject({ revocations: savedRevocations }),
    answer: "{done}",
    audited: [],
    leaders: "first",
    awaitsNodes: true,
  }),
} as const;

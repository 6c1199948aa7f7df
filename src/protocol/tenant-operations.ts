// Declares the cluster operations on tenant credentials. See `operations.ts`.

import * as z from "zod";
import { limits } from "../config/limits.js";
import { revocationKey } from "../ledger/revocations.js";
import { atLeadersAs } from "./operation.js";

/** A tenant with a binary key is named in hexadecimal, after `0x`. */
export const tenantName = z
  .string()
  .min(1)
  .max(2 * limits.keyBytes + 2);

export const tenantOperations = {
  revokeTenantCredentials: atLeadersAs({
    description: "revoke one credential of a tenant, or all that were issued so far",
    body: z.strictObject({ tenant: tenantName, id: z.string().min(1).max(256).optional() }),
    answer: "{done}",
    audited: ["tenant", "id"],
    leaders: "first",
    requires: "tenantCredentials",
    awaitsNodes: true,
    asks: ({ tenant, id }) => ({ kind: "revokeCredentials", key: revocationKey(tenant, id), isById: id !== undefined }),
  }),
} as const;

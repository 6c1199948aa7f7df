// The public types of tenant credentials.

import type { UserLogin } from "./cluster-types.js";
import type { Deadline } from "./table-types.js";

export interface TenantCredentialOptions extends Deadline {
  /** The tenant's name, as it appears in its keys. */
  readonly tenant: string;
  /** Default: `writer`. */
  readonly role?: "reader" | "writer";
  /** Default: all tables that have a tenant key, including future ones. */
  readonly tables?: readonly string[];
  /** The lifetime, of at most 366 days. Default: 30 days. */
  readonly ttlMs?: number;
}

/** A login that is limited to one tenant's rows. It can be passed to `connect` as it is. */
export interface TenantLogin extends UserLogin {
  readonly tenant: string;
  /** Identifies the credential for `revokeTenantCredentials`. */
  readonly id: string;
  readonly expiresAt: Date;
  /** A plain NATS client sends its requests to `<subjectPrefix>.<table>.<op>`. */
  readonly subjectPrefix: string;
}

// User names reserved for the cluster.

/** One NATS user for each kind of process. */
export const innerUsers = ["core", "keeper", "node", "router", "control", "forecaster"] as const;
export type InnerUser = (typeof innerUsers)[number];
/** Publishes table changes from a separate account. The dot prevents a collision with added users. */
export const publisherUser = "changes.publisher";
/** `client`: applications. `sys`: the server's system account. `route`: connections between servers. */
export const reservedUsers = [...innerUsers, "client", "sys", "route"] as const;

/** Begins the user name of a tenant credential. No other user name can contain its last character. */
export const tenantUserPrefix = "tenant~";

export function isTenantUser(user: string): boolean {
  return user.startsWith(tenantUserPrefix);
}

// User names reserved for the cluster.

/** One NATS user for each kind of process. */
export const innerUsers = ["core", "keeper", "node", "router", "control", "forecaster"] as const;
export type InnerUser = (typeof innerUsers)[number];
/** Publishes table changes from a separate account. The dot prevents a collision with added users. */
export const publisherUser = "changes.publisher";
/** The supervisors' user in the system account, which may list and close connections. */
export const monitorUser = "keeper.monitor";
/** `client`: applications. `sys`: the server's system account. `route`: connections between servers. */
export const reservedUsers = [...innerUsers, "client", "sys", "route"] as const;

/** Begins the user name of a tenant credential. No other user name can contain its last character. */
export const tenantUserPrefix = "tenant~";

export function isTenantUser(user: string): boolean {
  return user.startsWith(tenantUserPrefix);
}

/** The NATS server knows a connection of an added user by this name, which tells its password from earlier ones. */
export function sessionName(user: string, rotatedMs: number): string {
  return `${user}@${rotatedMs}`;
}

export function userOfSession(name: string): string {
  return name.replace(/@\d+$/, "");
}

// Maps a user to a client group: the configured group, or else the user name.
// - The group depends only on the server-supplied `Request.user` and the configuration, never on client input.
// - Group names are displayed and stored, but never used as subject tokens.

import { limits } from "../../base/config/limits.js";
import { isTenantUser } from "../../base/names/users.js";

/** Pools the groups beyond the tracking limit. */
export const otherGroup = "other";
/** Group for requests without a user: internal ones, or those from a NATS server that supplies none. */
export const unnamedGroup = "unnamed";

/** Group of all tenant credentials. Their load is attributed to tenants by key, like any other. */
export const tenantCredentialsGroup = "tenants";

/** What a backup's client sends as its only group. Its reads are no client load, but its user's rates still apply. */
export const backupGroup = "(backup)";

/** Maps user names to client groups. */
export type ClientGroups = Readonly<Record<string, string>>;

export function groupOf(user: string, groups: ClientGroups): string {
  if (user === "") return unnamedGroup;
  if (isTenantUser(user)) return tenantCredentialsGroup;
  const given = Object.hasOwn(groups, user) ? groups[user] : undefined;
  return given ?? user.slice(0, limits.nameLength);
}

export function isGroup(given: unknown): given is string {
  return typeof given === "string" && given.length > 0 && given.length <= limits.nameLength;
}

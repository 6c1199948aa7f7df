// The directory of a cluster's logins, and the pure functions that change it.
// - It holds no secret. Passwords are random, so a plain hash protects them.
// - A user keeps its seat until it is removed. The seat is reused only when no connection, pending reply or cached
//   name of that user can remain.
// - Merging is idempotent, and never undoes a removal or a rotation.

import { createHash } from "node:crypto";
import * as z from "zod";
import type { BodyOf } from "../../src/api/protocol/operations.js";
import { savedLogins } from "../../src/api/protocol/user-operations.js";
import { limits } from "../../src/base/config/limits.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { reservedUsers } from "../../src/base/names/users.js";
import { clockMarginMs, maxCredentialLifetimeMs } from "../../src/control/ledger/revocations.js";
import { defaultUserLimits, maxUsers, seatLimits, seatNumbers, type UserLimits } from "../nats-server/accounts.js";
import { permissionsOfUser } from "../nats-server/users.js";

export const directorySchema = z.object({
  /** Tells the copy in a data folder from that of another cluster. */
  id: z.string(),
  /** Increases with each change; 0 if nothing was ever stored. */
  revision: z.number(),
  users: z.array(savedLogins.shape.users.element.extend({ seat: z.int() })),
  removed: savedLogins.shape.removed,
  /** When each seat that had a user was last vacated. */
  vacatedMs: z.record(z.string(), z.number()),
  /** Imported keys. `trustedBy` is this cluster's own, so replacing that ends imported credentials too. */
  tenantKeys: z.array(z.object({ key: z.string(), untilMs: z.number(), trustedBy: z.string() })),
});
export type Directory = Readonly<z.output<typeof directorySchema>>;
export type User = Directory["users"][number];
export type Saved = BodyOf<"importLogins">;
export type SavedUser = Saved["users"][number];

export const emptyDirectory: Directory = { id: "", revision: 0, users: [], removed: [], vacatedMs: {}, tenantKeys: [] };

export interface Circumstances {
  readonly nowMs: number;
  /** The users of the start options. */
  readonly configured: readonly string[];
  /** Vacated seats that every NATS server has reported empty. */
  readonly emptySeats: ReadonlySet<number>;
}

export interface Skipped {
  readonly user: string;
  readonly why: string;
}

/** Longer than any request can be pending, and than hosts cache a name. */
export const seatRestMs = limits.deadlineMs + limits.watchWaitMs + 30_000;
const removalsKept = 1000;
const maxTenantKeys = 16;
/** The reply to a login encodes the permissions in base 64 twice, and must fit in one message. */
const maxPermissionBytes = 560_000;

export function hashOf(pass: string): string {
  return createHash("sha256").update(pass).digest("base64url");
}

export function limitsOf({ limits }: Pick<User, "limits">): UserLimits {
  return {
    maxConnections: limits.maxConnections ?? defaultUserLimits.maxConnections,
    maxSubscriptions: limits.maxSubscriptions ?? defaultUserLimits.maxSubscriptions,
    maxPayloadBytes: limits.maxPayloadBytes ?? defaultUserLimits.maxPayloadBytes,
  };
}

export function isSameUser(a: Pick<User, "user" | "sinceMs">, b: Pick<User, "user" | "sinceMs">): boolean {
  return a.user === b.user && a.sinceMs === b.sinceMs;
}

export function findUser(directory: Directory, name: string, configured: readonly string[]): Result<User> {
  const found = directory.users.find(({ user }) => user === name);
  if (found !== undefined) return ok(found);
  if (configured.includes(name))
    return fail("NOT_POSSIBLE", `${name} is defined in the start options: change it there and restart`);
  const remedy = reservedUsers.some((user) => user === name)
    ? "to change a built-in password, see docs/operate/security.md"
    : "run foreshard user list to see all users";
  return fail("NOT_FOUND", `there is no added user ${name}; ${remedy}`);
}

export function withUser(directory: Directory, user: SavedUser, given: Circumstances): Result<Directory> {
  const { users } = directory;
  if (given.configured.includes(user.user) || users.some((other) => other.user === user.user))
    return fail("EXISTS", `user ${user.user} already exists: remove it first, or choose another name`);
  if (users.length >= maxUsers)
    return fail("NOT_POSSIBLE", `the limit of ${maxUsers} users is reached: remove one first`);
  if (JSON.stringify(permissionsOfUser(user)).length > maxPermissionBytes)
    return fail("TOO_LARGE", `the table names of ${user.user} are too long in total: name fewer tables, or all with *`);
  const seat = freeSeat(directory, user, given);
  return seat.ok ? ok({ ...directory, users: [...users, { ...user, seat: seat.value }] }) : seat;
}

function freeSeat({ users, vacatedMs }: Directory, user: SavedUser, given: Circumstances): Result<number> {
  const { maxConnections, maxSubscriptions } = limitsOf(user);
  const isLarge =
    maxConnections > defaultUserLimits.maxConnections || maxSubscriptions > defaultUserLimits.maxSubscriptions;
  const free = seatNumbers.filter(
    (seat) => isLarge === (seatLimits(seat) !== defaultUserLimits) && !users.some((other) => other.seat === seat),
  );
  const isRested = (seat: number): boolean =>
    given.emptySeats.has(seat) && (vacatedMs[seat] ?? 0) + seatRestMs <= given.nowMs;
  const seat = free.find((one) => vacatedMs[one] === undefined) ?? free.find(isRested);
  if (seat !== undefined) return ok(seat);
  return fail(
    "NOT_POSSIBLE",
    free.length === 0
      ? `no further user can have limits above the default: lower those of ${user.user}, or remove another user`
      : `the place of a removed user is reused only after ${seatRestMs / 1000} s, and while all NATS servers are up; try again then`,
  );
}

/** Removes the users, if they exist, and remembers that. */
export function withRemovals(directory: Directory, removals: Saved["removed"], nowMs: number): Directory {
  const isRemoved = (user: User): boolean => removals.some((removal) => isSameUser(removal, user));
  const vacated = directory.users.filter(isRemoved).map(({ seat }) => [seat, nowMs]);
  const added = removals.filter((removal) => !directory.removed.some((known) => isSameUser(known, removal)));
  return {
    ...directory,
    users: directory.users.filter((user) => !isRemoved(user)),
    removed: [...added, ...directory.removed].sort((a, b) => a.atMs - b.atMs).slice(-removalsKept),
    vacatedMs: { ...directory.vacatedMs, ...Object.fromEntries(vacated) },
  };
}

export function withPassword(directory: Directory, user: User, hash: string, atMs: number): Directory {
  const rotated = { ...user, hash, rotatedMs: Math.max(atMs, user.rotatedMs + 1) };
  return { ...directory, users: directory.users.map((other) => (other === user ? rotated : other)) };
}

export function mergeUsers(
  first: Directory,
  { users, removed }: Pick<Saved, "users" | "removed">,
  given: Circumstances,
): { readonly directory: Directory; readonly skipped: readonly Skipped[] } {
  let directory = withRemovals(first, removed, given.nowMs);
  const skipped: Skipped[] = [];
  for (const user of users) {
    const isRemoved = [...first.removed, ...removed].some((removal) => isSameUser(removal, user));
    const next = isRemoved ? fail("CONFLICT", "it was removed") : mergeUser(directory, user, given);
    if (next.ok) directory = next.value;
    else skipped.push({ user: user.user, why: next.fault.message });
  }
  return { directory, skipped };
}

function mergeUser(directory: Directory, user: SavedUser, given: Circumstances): Result<Directory> {
  const known = directory.users.find((other) => isSameUser(other, user));
  if (known === undefined) return withUser(directory, user, given);
  if (known.hash === user.hash) return ok(directory);
  if (known.rotatedMs >= user.rotatedMs) return fail("CONFLICT", "it has a newer password");
  return ok(withPassword(directory, known, user.hash, user.rotatedMs));
}

/** The keys of other clusters whose tenant credentials may still be valid. */
export function importedKeys({ tenantKeys }: Directory, ownKey: string, nowMs: number): Directory["tenantKeys"] {
  return tenantKeys.filter(({ untilMs, trustedBy }) => trustedBy === ownKey && untilMs > nowMs);
}

export function mergeKeys(
  directory: Directory,
  keys: Saved["tenantKeys"],
  ownKey: string,
  nowMs: number,
): Result<Directory> {
  const latestMs = nowMs + maxCredentialLifetimeMs + clockMarginMs;
  const tenantKeys = [...importedKeys(directory, ownKey, nowMs)];
  for (const { key, untilMs = latestMs } of keys)
    if (key !== ownKey && untilMs > nowMs && !tenantKeys.some((known) => known.key === key))
      tenantKeys.push({ key, untilMs: Math.min(untilMs, latestMs), trustedBy: ownKey });
  if (tenantKeys.length <= maxTenantKeys) return ok({ ...directory, tenantKeys });
  return fail("NOT_POSSIBLE", `a cluster accepts the tenant credentials of at most ${maxTenantKeys} others`);
}

export function savedOf(directory: Directory, ownKey: string, nowMs: number): Saved {
  const imported = importedKeys(directory, ownKey, nowMs).map(({ key, untilMs }) => ({ key, untilMs }));
  return {
    users: directory.users.map(({ seat: _seat, ...user }) => user),
    removed: directory.removed,
    tenantKeys: [{ key: ownKey }, ...imported],
  };
}

// Declares the cluster operations on users, and those that copy logins to another cluster. See `operations.ts`.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import { reservedUsers } from "../../base/names/users.js";
import { name } from "./fields.js";
import { at } from "./operation.js";

const tableNames = (least: number) =>
  z
    .array(z.union([z.literal("*"), name]))
    .min(least)
    .max(limits.grantedTables);
const from1to = (most: number, least = 1) => z.int().min(least).max(most).optional();

/** The highest limits that a user can have. */
export const maxUserLimits = { maxConnections: 10_000, maxSubscriptions: 100_000, maxPayloadBytes: 1024 * 1024 };

const newUser = z.strictObject({
  user: name.refine((word) => !reservedUsers.some((taken) => taken === word), { error: "is reserved for the cluster" }),
  /** A `follower` may only read published changes. */
  role: z.enum(["reader", "writer", "operator", "follower"]),
  /** Tables of the role; `*`: all. */
  tables: tableNames(1).default(["*"]),
  /** More tables that a writer may only read. */
  reads: tableNames(0).default([]),
  limits: z
    .strictObject({
      maxConnections: from1to(maxUserLimits.maxConnections),
      maxSubscriptions: from1to(maxUserLimits.maxSubscriptions, 2),
      maxPayloadBytes: from1to(maxUserLimits.maxPayloadBytes, 1024),
    })
    .default({}),
});

/** Lets a caller know the password even if the reply is lost. */
const pass = z
  .string()
  .regex(/^[\w-]{24}$/, { error: "must be 18 random bytes in URL-safe base 64" })
  .optional();

const timeMs = z.int().min(0);
const bytes32 = z.string().regex(/^[\w-]{43}$/, { error: "must be 32 bytes in URL-safe base 64" });

/** Nothing in it is secret, and it does not depend on the cluster that holds it. */
export const savedLogins = z.strictObject({
  /** The name and `sinceMs` together identify a user. `hash` is the SHA-256 of its random password. */
  users: z.array(newUser.extend({ hash: bytes32, sinceMs: timeMs, rotatedMs: timeMs })),
  removed: z.array(z.strictObject({ user: name, sinceMs: timeMs, atMs: timeMs })),
  /** Public keys that verify tenant credentials. The cluster's own key has no `untilMs`. */
  tenantKeys: z.array(z.strictObject({ key: bytes32, untilMs: timeMs.optional() })),
});

export const userOperations = {
  users: at("supervisor", {
    description: "list client users",
    command: "user list",
    body: z.object({}),
    answer: "{users}",
  }),
  addUser: at("supervisor", {
    description: "add a user with a role on tables; the password is shown only once",
    command: "user add",
    body: newUser.extend({ pass }),
    answer: "{user, pass, inboxPrefix, servers}",
    audited: ["user", "role", "tables", "reads"],
  }),
  removeUser: at("supervisor", {
    description: "remove a user and close their connections",
    command: "user remove",
    body: z.strictObject({ user: z.string() }),
    answer: "{removed}",
    audited: ["user"],
  }),
  rotateUser: at("supervisor", {
    description: "replace a user's password and close connections that use the old one",
    command: "user rotate",
    body: z.strictObject({ user: z.string(), pass }),
    answer: "{user, pass, inboxPrefix, servers}",
    audited: ["user"],
  }),
  exportLogins: at("supervisor", {
    description: "the users with their password hashes, and the public keys of tenant credentials",
    body: z.strictObject({ unless: z.string().optional() }),
    answer: "{revision, users, removed, tenantKeys} | {revision}",
  }),
  importLogins: at("supervisor", {
    description: "merge the exported logins of a cluster into this one; import its revocations first",
    body: savedLogins,
    answer: "{users, skipped: [{user, why}]}",
    audited: [],
  }),
} as const;

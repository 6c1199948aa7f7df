// The accounts of a managed nats-server: their users, and what they import from each other.
// - Clients have separate accounts: EDGE for the client user, and one account slot ("seat") for each other user. Only
//   queries, their replies, service discovery and events pass between those and CORE.
// - Queries and replies are stream imports (`client-subjects.ts`). Hosts of 0.2 need a service import instead, with
//   `share`, so that the server overwrites `Nats-Request-Info` on each request.
// - The imports of CORE are independent of the users, because a reload that changes them rebuilds the subscriptions of
//   all hosts. Subject mappings name the users instead (`seat-users.ts`).
// - All slots exist from the start, and users never change slots. A reload only fills or empties them, because
//   clustered nats-server 2.14.0 may lose the imports of an account added by a reload (nats-server#8560).
// - Tenant credentials share the account TENANTS. It has no configured users: a supervisor admits each connection and
//   limits it to subjects that contain its user name (`supervisor/api/tenant-logins.ts`).
// - Published changes are stored in the account CHANGES, which clients reach as the JetStream domain `changes`. They
//   can read only the streams in their permissions, and cannot create, update or delete streams.

import { type InnerUser, innerUsers } from "../../src/names/users.js";
import { tenantSubjects } from "../../src/tenant/credential.js";
import { clientSubjects, seatUser, tenantAccount } from "../runtime/client-subjects.js";
import { type Credentials, publisherOf, type UserCredentials } from "./credentials.js";
import { changesApi, changesService, discovery, events, permissionsOf, queryService } from "./roles.js";
import { issuerOf } from "./tenant-keys.js";

/** Another user for clients, limited to the subjects named (e.g. `foreshard.query.orders.get`). */
export interface EdgeUser {
  readonly user: string;
  readonly pass: string;
  readonly publish: readonly string[];
  /** Subjects allowed in addition to the user's inbox. */
  readonly subscribe?: readonly string[];
  /** Subjects that the server rewrites before it checks `publish`. */
  readonly mappings?: Readonly<Record<string, string>>;
  readonly limits?: Partial<AccountLimits>;
}

/** Limits on a user's connections to all servers, the subscriptions of each connection, and message size. */
export interface AccountLimits {
  readonly maxConnections: number;
  readonly maxSubscriptions: number;
  readonly maxPayloadBytes: number;
}

/** Maximum number of users in addition to the built-in client user. */
export const accountSlots = 64;

/** The accounts whose queries are stream imports; `client` is only EDGE. The others use a service import. */
export type StreamImports = "all" | "client" | "none";

export interface AccountsSpec {
  readonly credentials: Credentials;
  /** Users by account slot; undefined marks a free slot. */
  readonly seats: readonly (EdgeUser | undefined)[];
  readonly streamImports: StreamImports;
}

const defaultSeatLimits: AccountLimits = { maxConnections: 256, maxSubscriptions: 4096, maxPayloadBytes: 1024 * 1024 };

export function seatAccount(seat: number): string {
  return `CLIENT_${seat}`;
}

export function accountsOf({ credentials, seats, streamImports }: AccountsSpec): object {
  const { client, sys } = credentials;
  const slots = Array.from({ length: accountSlots }, (_, seat) => ({ account: seatAccount(seat), held: seats[seat] }));
  const streamed = streamImports === "all" ? slots : [];
  return {
    CORE: {
      jetstream: "enabled",
      users: innerUsers.map((name) => innerUser(name, credentials[name])),
      exports: [
        { service: queryService },
        { service: discovery, response_type: "stream" },
        { stream: events },
        { stream: clientSubjects.replies },
      ],
      imports: [
        ...(streamImports === "none" ? [] : [requestImport("EDGE", client.user)]),
        ...streamed.map(({ account }) => requestImport(account, seatUser)),
        {
          stream: { account: tenantAccount, subject: tenantRequests },
          to: `${clientSubjects.requestPrefix(tenantAccount, "$1")}.foreshard.query.$2.$3`,
        },
      ],
      mappings: Object.fromEntries(streamed.flatMap(({ account, held }) => seatMapping(account, held))),
    },
    CHANGES: {
      jetstream: "enabled",
      users: [publisher(credentials)],
      exports: changesService.map((service) => ({ service, response_type: "stream" })),
    },
    EDGE: { users: [clientUser(client)], ...(streamImports === "none" ? serviceLinks : streamLinks("EDGE", client)) },
    ...Object.fromEntries(
      slots.map(({ account, held }) => [
        account,
        { ...seatOf(held), ...(streamImports === "all" ? streamLinks(account, held) : serviceLinks) },
      ]),
    ),
    [tenantAccount]: {
      exports: [{ stream: tenantRequests, accounts: ["CORE"] }],
      imports: [
        {
          stream: { account: "CORE", subject: clientSubjects.replyPrefix(tenantAccount, ">") },
          to: tenantSubjects.inboxPrefix(">"),
        },
      ],
      limits: { max_connections: maxTenantConnections, max_subscriptions: maxTenantSubscriptions },
    },
    SYS: { users: [{ user: sys.user, password: sys.pass }] },
  };
}

/** Logins of configured users are never delegated, so they do not depend on a supervisor. */
export function authorizationOf({ keeper }: Credentials): object {
  const issuer = issuerOf(keeper.pass).publicKey;
  return { auth_callout: { issuer, account: "CORE", auth_users: [keeper.user], allowed_accounts: [tenantAccount] } };
}

/** For all servers and tenant credentials together. */
export const maxTenantConnections = 20_000;
/** Per connection. It is set on the account, because the server ignores the limits in the reply to an auth callout. */
export const maxTenantSubscriptions = 256;
const tenantRequests = `${tenantSubjects.requestPrefix("*")}.*.*`;

const followAny = changesService.map(changesApi);

const commonImports = [
  { service: { account: "CORE", subject: discovery } },
  { stream: { account: "CORE", subject: events } },
  // For calls that a supervisor handles, `share` makes the server add the caller's user name.
  ...changesService.map((subject) => ({
    service: { account: "CHANGES", subject },
    to: changesApi(subject),
    share: !subject.startsWith("$JS."),
  })),
];

const serviceLinks = {
  imports: [{ service: { account: "CORE", subject: queryService }, share: true }, ...commonImports],
};

/** Reply subjects name the user, so a late reply cannot reach the next user of a seat. */
function streamLinks(account: string, login: { readonly user: string; readonly inboxPrefix?: string } | undefined) {
  const exports = [{ stream: queryService, accounts: ["CORE"] }];
  if (login === undefined) return { exports, imports: commonImports };
  const { user, inboxPrefix = `_INBOX_${user}` } = login;
  const replies = [...new Set([inboxPrefix, "_INBOX"])].map((prefix) => ({
    stream: { account: "CORE", subject: `${clientSubjects.replyPrefix(account, user)}.${prefix}.>` },
    to: `${prefix}.>`,
  }));
  return { exports, imports: [...replies, ...commonImports] };
}

function requestImport(account: string, user: string) {
  return { stream: { account, subject: queryService }, prefix: clientSubjects.requestPrefix(account, user) };
}

function seatMapping(account: string, held: EdgeUser | undefined): [from: string, to: string][] {
  const subject = clientSubjects.seat(account);
  return held === undefined ? [] : [[subject, `${subject}.${held.user}`]];
}

function publisher(credentials: Credentials) {
  const { user, pass } = publisherOf(credentials);
  return { user, password: pass };
}

function innerUser(name: InnerUser, { user, pass, inboxPrefix }: UserCredentials) {
  const { publish, subscribe } = permissionsOf[name];
  const inbox = `${inboxPrefix}.>`;
  return { user, password: pass, permissions: { publish: [...publish, inbox], subscribe: [...subscribe, inbox] } };
}

/**
 * The client user may also subscribe to the default `_INBOX.>`, so that any NATS client works with just the URL. This
 * exposes nothing: the account has no other user, and the password also gives access to the private prefix.
 */
function clientUser({ user, pass, inboxPrefix }: UserCredentials) {
  return {
    user,
    password: pass,
    permissions: {
      publish: [queryService, discovery, ...followAny],
      subscribe: [`${inboxPrefix}.>`, "_INBOX.>", events],
    },
  };
}

function seatOf(held: EdgeUser | undefined) {
  const limits = { ...defaultSeatLimits, ...held?.limits };
  return {
    users: held === undefined ? [] : [edgeUser(held)],
    mappings: held?.mappings ?? {},
    limits: {
      max_connections: limits.maxConnections,
      max_subscriptions: limits.maxSubscriptions,
      max_payload: limits.maxPayloadBytes,
    },
  };
}

function edgeUser({ user, pass, publish, subscribe = [] }: EdgeUser) {
  return {
    user,
    password: pass,
    // The default inbox is private here too, because the account has no other user.
    permissions: { publish: [...publish], subscribe: [`_INBOX_${user}.>`, "_INBOX.>", ...subscribe] },
  };
}

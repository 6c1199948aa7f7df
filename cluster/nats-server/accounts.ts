// The accounts of a managed nats-server: their users, and what they import from each other.
// - Clients have separate accounts: EDGE for the client user, CLIENT_n for those of the start options, and a seat for
//   each added user. Only queries, their replies, service discovery and events pass between those and CORE.
// - Queries and replies are stream imports (`client-subjects.ts`). Hosts of 0.2 need a service import instead, with
//   `share`, so that the server overwrites `Nats-Request-Info` on each request.
// - Seats and the account TENANTS have no configured users: a supervisor admits each connection (`logins/callout.ts`).
//   The configuration therefore does not depend on added users.
// - Tenant credentials share TENANTS, where each is limited to subjects that contain its user name.
// - Published changes are stored in the account CHANGES, which clients reach as the JetStream domain `changes`. They
//   can read only the streams in their permissions, and cannot create, update or delete streams.

import { maxUserLimits } from "../../src/api/protocol/user-operations.js";
import { tenantSubjects } from "../../src/api/tenant/credential.js";
import { type InnerUser, innerUsers } from "../../src/base/names/users.js";
import { clientSubjects, seatAccount, seatUser, tenantAccount } from "../runtime/client-subjects.js";
import { type Credentials, monitorOf, publisherOf, type UserCredentials } from "./credentials.js";
import { changesApi, changesService, discovery, events, permissionsOf, queryService, systemApi } from "./roles.js";
import { issuerOf } from "./tenant-keys.js";

/** Another user for clients, limited to the subjects named (e.g. `foreshard.query.orders.get`). */
export interface EdgeUser {
  readonly user: string;
  readonly pass: string;
  readonly publish: readonly string[];
}

/** The accounts of configured users whose queries are stream imports. The others use a service import. */
export type StreamImports = "all" | "none";

export interface AccountsSpec {
  readonly credentials: Credentials;
  /** The users of the start options. */
  readonly seats: readonly EdgeUser[];
  readonly streamImports: StreamImports;
}

/** Limits on a user's connections to all servers, the subscriptions of each connection, and message size. */
export const defaultUserLimits = { maxConnections: 256, maxSubscriptions: 4096, maxPayloadBytes: 1024 * 1024 };
export type UserLimits = Readonly<typeof defaultUserLimits>;

/** Maximum number of added users. There are more seats, because one cannot be used again at once. */
export const maxUsers = 64;
const ordinarySeats = 72;
/** The last seats are for users whose limits exceed the default. */
export const seatNumbers: readonly number[] = Array.from({ length: ordinarySeats + 12 }, (_, seat) => seat);

/** What the server enforces. It ignores the limits in the reply to an auth callout. */
export function seatLimits(seat: number): UserLimits {
  return seat < ordinarySeats ? defaultUserLimits : maxUserLimits;
}

export function accountsOf({ credentials, seats, streamImports }: AccountsSpec): object {
  const { client, sys } = credentials;
  const configured = seats.map((user, at) => ({ account: `CLIENT_${at}`, ...user }));
  const streamed = streamImports === "all" ? [{ account: "EDGE", ...client }, ...configured] : [];
  const links = (account: string, user: string) =>
    streamImports === "all" ? streamLinks(inboxImports(account, user)) : serviceLinks;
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
        ...streamed.map(({ account, user }) => requestImport(account, user)),
        ...seatNumbers.flatMap((seat) =>
          seatRequests.map((subject) => requestImport(seatAccount(seat), seatUser, subject)),
        ),
        {
          stream: { account: tenantAccount, subject: tenantRequests },
          to: `${clientSubjects.requestPrefix(tenantAccount, "$1")}.foreshard.query.$2.$3`,
        },
      ],
    },
    CHANGES: {
      jetstream: "enabled",
      users: [publisher(credentials)],
      exports: changesService.map((service) => ({ service, response_type: "stream" })),
    },
    EDGE: {
      users: [clientUser(client)],
      ...(streamImports === "all" ? streamLinks(inboxImports("EDGE", client.user, client.inboxPrefix)) : serviceLinks),
    },
    ...Object.fromEntries(
      configured.map(({ account, ...user }) => [
        account,
        { users: [edgeUser(user)], limits: limitsOf(defaultUserLimits), ...links(account, user.user) },
      ]),
    ),
    ...Object.fromEntries(seatNumbers.map((seat) => [seatAccount(seat), seatOf(seat)])),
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
    SYS: { users: [{ user: sys.user, password: sys.pass }, monitor(credentials)] },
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

/**
 * The first token of a seat's private inbox is not known in advance. The server takes an import that could match an
 * exported subject for a cycle, so such inboxes must have fewer tokens than requests.
 */
const seatRequests = ["foreshard.query.*.*", "foreshard.query.*.*.*"];
const seatInboxes = ["*.*", "*.*.*", "_INBOX.*.*.>"];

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

function streamLinks(replies: readonly object[]) {
  return { exports: [{ stream: queryService, accounts: ["CORE"] }], imports: [...replies, ...commonImports] };
}

function inboxImports(account: string, user: string, inboxPrefix = `_INBOX_${user}`) {
  return [...new Set([inboxPrefix, "_INBOX"])].map((prefix) => ({
    stream: { account: "CORE", subject: `${clientSubjects.replyPrefix(account, user)}.${prefix}.>` },
    to: `${prefix}.>`,
  }));
}

function requestImport(account: string, user: string, subject = queryService) {
  return { stream: { account, subject }, prefix: clientSubjects.requestPrefix(account, user) };
}

function monitor({ keeper }: Credentials) {
  const { user, pass, inboxPrefix } = monitorOf(keeper.pass);
  const publish = [systemApi.connections, systemApi.jetStream, systemApi.kick("*"), systemApi.stepDown];
  return { user, password: pass, permissions: { publish, subscribe: [`${inboxPrefix}.>`] } };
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

function seatOf(seat: number) {
  const prefix = clientSubjects.replyPrefix(seatAccount(seat), seatUser);
  const replies = seatInboxes.map((to) => ({ stream: { account: "CORE", subject: `${prefix}.${to}` }, to }));
  return { limits: limitsOf(seatLimits(seat)), ...streamLinks(replies) };
}

function limitsOf({ maxConnections, maxSubscriptions, maxPayloadBytes }: UserLimits) {
  return { max_connections: maxConnections, max_subscriptions: maxSubscriptions, max_payload: maxPayloadBytes };
}

/** The default inbox is private here too, because the account has no other user. */
function edgeUser({ user, pass, publish }: EdgeUser) {
  return { user, password: pass, permissions: { publish: [...publish], subscribe: [`_INBOX_${user}.>`, "_INBOX.>"] } };
}

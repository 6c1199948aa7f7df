// Generates the configuration of a managed nats-server: addresses, limits, JetStream, accounts and permissions.
// The output is JSON, which is a subset of the configuration language and quotes all strings safely.
//
// - Servers listen on loopback unless `address` is set. Every user has a password, and no internal user may publish or
//   subscribe to `>` (`roles.ts`).
// - Clients have separate accounts: EDGE for the client user, and one account slot ("seat") for each other user. CORE
//   exports only the query service, service discovery and events. The server therefore rewrites a client's reply
//   subject, which can neither name an internal subject nor reach another user.
// - The query service is imported with `share`, so the server overwrites `Nats-Request-Info` on each request.
// - All slots exist from the start, and users never change slots. A reload only fills or empties them, because
//   clustered nats-server 2.14.0 may lose the imports of an account added by a reload (nats-server#8560).
// - Published changes are stored in the account CHANGES, which clients reach as the JetStream domain `changes`. They
//   can read only the streams in their permissions, and cannot create, update or delete streams.
// - Messages are synced before they are acknowledged (`sync_interval: always`), unless the operator has relaxed this.

import { type InnerUser, innerUsers } from "../../src/names/users.js";
import type { TlsPaths } from "../runtime/nats-address.js";
import { type Credentials, publisherOf, type UserCredentials } from "./credentials.js";
import { changesApi, changesService, discovery, events, permissionsOf, queryService } from "./roles.js";

export type Durability = "always" | "interval";

/** Another user for clients, limited to the subjects named (e.g. `foreshard.query.orders.get`). */
export interface EdgeUser {
  readonly user: string;
  readonly pass: string;
  readonly publish: readonly string[];
  /** Subjects allowed in addition to the user's inbox. */
  readonly subscribe?: readonly string[];
  readonly limits?: Partial<AccountLimits>;
}

/** Per-user limits on total connections, total subscriptions and message size. */
export interface AccountLimits {
  readonly maxConnections: number;
  readonly maxSubscriptions: number;
  readonly maxPayloadBytes: number;
}

/** Maximum number of users in addition to the built-in client user. */
export const accountSlots = 64;

export interface ServerSpec {
  readonly name: string;
  readonly port: number;
  readonly monitorPort: number;
  /** Listen address for clients and routes. Default: loopback. */
  readonly address?: string;
  /** Address advertised to clients, for access through a proxy or tunnel. */
  readonly advertise?: string;
  /** Absent for a single server. */
  readonly cluster?: ClusterSpec;
  /** Folder for the server's stores, and by default for its log and pid file. */
  readonly folder: string;
  /** Folder for the log and pid file. It must exist, because nats-server creates only its store folder. */
  readonly logFolder?: string;
  readonly durability: Durability;
  readonly maxFileBytes: number;
  readonly credentials: Credentials;
  /** Absent: no TLS. */
  readonly tls?: TlsPaths;
  /** Users by account slot; undefined marks a free slot. */
  readonly seats: readonly (EdgeUser | undefined)[];
}

export interface ClusterSpec {
  readonly port: number;
  /** Route address advertised to the other servers. */
  readonly advertise?: string;
  /** Route addresses of the other servers. */
  readonly routes: readonly string[];
}

export const loopback = "127.0.0.1";
/** With `--durability interval`: the window of acknowledged writes that one machine may lose on power failure. */
const relaxedSync = "1s";

const MiB = 1024 * 1024;
const defaultSeatLimits: AccountLimits = { maxConnections: 256, maxSubscriptions: 4096, maxPayloadBytes: MiB };

export function configText(spec: ServerSpec): string {
  return `${JSON.stringify(configOf(spec), null, 2)}\n`;
}

function configOf(spec: ServerSpec) {
  return {
    server_name: spec.name,
    listen: `${spec.address ?? loopback}:${spec.port}`,
    ...(spec.advertise === undefined ? {} : { client_advertise: spec.advertise }),
    http: `${loopback}:${spec.monitorPort}`,
    pid_file: `${spec.logFolder ?? spec.folder}/nats-server.pid`,
    log_file: `${spec.logFolder ?? spec.folder}/nats-server.log`,
    logfile_size_limit: 16 * MiB,
    logfile_max_num: 3,
    max_payload: MiB,
    max_control_line: 4096,
    max_connections: 10_000,
    max_subscriptions: 100_000,
    max_pending: 64 * MiB,
    write_deadline: "5s",
    ping_interval: "5s",
    ping_max: 2,
    ...(spec.tls === undefined ? {} : { tls: tlsOf(spec.tls) }),
    jetstream: {
      store_dir: `${spec.folder}/jetstream`,
      sync_interval: spec.durability === "always" ? "always" : relaxedSync,
      max_file_store: spec.maxFileBytes,
      max_memory_store: 256 * MiB,
    },
    ...(spec.cluster === undefined ? {} : { cluster: clusterOf(spec.cluster, spec) }),
    accounts: {
      CORE: {
        jetstream: "enabled",
        users: innerUsers.map((name) => innerUser(name, spec.credentials[name])),
        exports: [{ service: queryService }, { service: discovery, response_type: "stream" }, { stream: events }],
      },
      CHANGES: {
        jetstream: "enabled",
        users: [publisher(spec.credentials)],
        exports: changesService.map((service) => ({ service, response_type: "stream" })),
      },
      EDGE: { users: [clientUser(spec.credentials.client)], imports },
      ...Object.fromEntries(
        Array.from({ length: accountSlots }, (_, seat) => [`CLIENT_${seat}`, seatOf(spec.seats[seat])]),
      ),
      SYS: { users: [{ user: spec.credentials.sys.user, password: spec.credentials.sys.pass }] },
    },
    system_account: "SYS",
  };
}

/** With a CA, every peer must present a certificate issued by it. */
function tlsOf({ cert, key, ca }: TlsPaths) {
  return {
    cert_file: cert,
    key_file: key,
    min_version: "1.2",
    timeout: tlsTimeoutS,
    ...(ca === undefined ? {} : { ca_file: ca, verify: true }),
  };
}

const tlsTimeoutS = 5;

function clusterOf(cluster: ClusterSpec, { address, credentials: { route }, tls }: ServerSpec) {
  return {
    name: "foreshard",
    listen: `${address ?? loopback}:${cluster.port}`,
    ...(cluster.advertise === undefined ? {} : { advertise: cluster.advertise }),
    authorization: { user: route.user, password: route.pass },
    // Without a CA the servers cannot verify each other; routes then stay on loopback.
    ...(tls?.ca === undefined ? {} : { tls: tlsOf(tls) }),
    routes: cluster.routes.map((address) => `nats-route://${route.user}:${route.pass}@${address}`),
  };
}

const followAny = changesService.map(changesApi);

const imports = [
  { service: { account: "CORE", subject: queryService }, share: true },
  { service: { account: "CORE", subject: discovery } },
  { stream: { account: "CORE", subject: events } },
  // For calls that a supervisor handles, `share` makes the server add the caller's user name.
  ...changesService.map((subject) => ({
    service: { account: "CHANGES", subject },
    to: changesApi(subject),
    share: !subject.startsWith("$JS."),
  })),
];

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
    limits: {
      max_connections: limits.maxConnections,
      max_subscriptions: limits.maxSubscriptions,
      max_payload: limits.maxPayloadBytes,
    },
    imports,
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

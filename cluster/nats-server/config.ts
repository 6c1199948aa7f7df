// Generates the configuration of a managed nats-server: addresses, limits, JetStream and accounts (`accounts.ts`).
// The output is JSON, which is a subset of the configuration language and quotes all strings safely.
//
// - Servers listen on loopback unless `address` is set. Every user has a password, and no internal user may publish or
//   subscribe to `>` (`roles.ts`).
// - Messages are synced before they are acknowledged (`sync_interval: always`), unless the operator has relaxed this.

import type { TlsPaths } from "../runtime/nats-address.js";
import { type AccountsSpec, accountsOf, authorizationOf, maxTenantConnections } from "./accounts.js";

export type Durability = "always" | "interval";

export interface ServerSpec extends AccountsSpec {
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
  /** Absent: no TLS. */
  readonly tls?: TlsPaths;
  /** Tags for the placement of streams. */
  readonly tags?: readonly string[];
  /** The other servers may be down for long, so this one is ready as soon as it accepts connections. */
  readonly hasRemotePeers?: boolean;
}

export interface ClusterSpec {
  /** Default: `foreshard`. Servers accept routes only within their cluster. */
  readonly name?: string;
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
export const maxClosedConnections = 32;

export function configText(spec: ServerSpec): string {
  return `${JSON.stringify(configOf(spec), null, 2)}\n`;
}

function configOf(spec: ServerSpec) {
  return {
    server_name: spec.name,
    ...(spec.tags?.length ? { server_tags: spec.tags } : {}),
    listen: `${spec.address ?? loopback}:${spec.port}`,
    ...(spec.advertise === undefined ? {} : { client_advertise: spec.advertise }),
    http: `${loopback}:${spec.monitorPort}`,
    pid_file: `${spec.logFolder ?? spec.folder}/nats-server.pid`,
    log_file: `${spec.logFolder ?? spec.folder}/nats-server.log`,
    logfile_size_limit: 16 * MiB,
    logfile_max_num: 3,
    max_payload: MiB,
    // Every reply has a new subject, so this cache would mostly be filled and pruned.
    disable_sublist_cache: true,
    max_control_line: 4096,
    max_connections: 10_000 + maxTenantConnections,
    max_subscriptions: 100_000,
    // The record of a closed connection retains the text of the configuration under which it logged in. By default
    // there are 10,000, so nearly every reload would leak a copy.
    max_closed_clients: maxClosedConnections,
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
    authorization: authorizationOf(spec.credentials),
    accounts: accountsOf(spec),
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
    name: cluster.name ?? "foreshard",
    listen: `${address ?? loopback}:${cluster.port}`,
    ...(cluster.advertise === undefined ? {} : { advertise: cluster.advertise }),
    authorization: { user: route.user, password: route.pass },
    // Until its route is closed, a lost server is still sent its share of the requests to routers. This takes at most
    // as long as the shortest election.
    ping_interval: "1s",
    ping_max: 3,
    // A new inbox is announced in CORE, but the request travels in the client's account. With separate connections for
    // the two, the reply could be sent before the inbox is known, and be discarded.
    pool_size: 1,
    // Without a CA the servers cannot verify each other; routes then stay on loopback.
    ...(tls?.ca === undefined ? {} : { tls: tlsOf(tls) }),
    routes: cluster.routes.map((address) => `nats-route://${route.user}:${route.pass}@${address}`),
  };
}

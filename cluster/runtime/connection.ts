// A host's NATS connection: its settings, and notifications of disconnects and reconnects.
// - It reconnects indefinitely, even after authentication errors. Nothing is sent while it is down, because the library
//   may silently drop what it buffers.
// - An unresponsive server is abandoned after pingMs * (pingsMissed + 1), or sooner for another (`server-watch.ts`).
// - All inboxes use the host's own prefix, so that other users cannot read its replies.
// - All messages arrive through `subscribe`, which catches exceptions; they would stop the library's read loop.

import {
  type Authenticator,
  type ConnectionOptions,
  credsAuthenticator,
  DebugEvents,
  ErrorCode,
  Events,
  type NatsConnection,
  NatsError,
  type Status,
} from "nats";
import { type Fault, fault, ok, type Result } from "../../src/base/kernel/fault.js";
import { isName } from "../../src/base/names/subjects.js";
import { isTenantUser, reservedUsers } from "../../src/base/names/users.js";
import { type Boundary, createBoundary } from "../platform/boundary.js";
import { headerOptionsOf } from "./header-lines.js";
import { type NatsAddress, tlsOptionsOf } from "./nats-address.js";
import { ClientCertificateError, connectNats, type ReadOptions } from "./nats-client.js";
import type { Denied, Transport } from "./transport.js";

export interface OpenConnectionOptions extends Pick<ReadOptions, "isDataProofOfLife" | "reusesBuffers"> {
  readonly address: NatsAddress;
  /** Shown by the server in its list of connections. */
  readonly name: string;
  /** Keep trying when no server answers yet, instead of failing. */
  readonly waitOnFirstConnect: boolean;
  /** How long a first connection that times out is retried. A busy machine can delay a login for seconds. */
  readonly retryTimeoutsMs?: number;
  /** Logs errors thrown by callbacks. Without it they are only counted. */
  readonly boundary?: Boundary;
}

export interface Connection extends Transport {
  readonly nats: Omit<NatsConnection, "subscribe">;
  /**
   * Defined if the connection is down because a server rejected the last login. The code is FORBIDDEN if the login was
   * refused repeatedly, and UNAVAILABLE if the server may just have got no answer from a supervisor.
   */
  rejection(): Fault | undefined;
  /** Resolves when the connection is permanently closed, with the reason if that was unintended. */
  readonly closed: Promise<string | undefined>;
  close(): Promise<void>;
}

const pingMs = 2000;
const pingsMissed = 2;
const reconnectMs = 250;
/** Maximum backoff after authentication failures; every attempt costs the server work. */
const maxBackoffMs = 5000;
const headerRoomBytes = 1024;
const connectTimeoutMs = 3000;
const defaultRetryTimeoutsMs = 30_000;
/** A server that reloads its configuration rejects the logins that are in progress. */
export const maxRejectedLogins = 3;
/** A server rejects a login that no supervisor has answered in this time. */
export const loginTimeoutMs = 2000;
/** The server gives the same answer in both cases. */
const tenantCauses =
  "either it is wrong, expired or revoked, or no supervisor answered in time, as while the cluster starts; get a new credential, or try again (connect does so until waitMs)";

export async function openConnection(options: OpenConnectionOptions): Promise<Result<Connection>> {
  try {
    const { address, boundary = createBoundary(), isDataProofOfLife, reusesBuffers } = options;
    const backoff = createBackoff();
    const onMalformed = (error: unknown): void => boundary.report("reading from NATS", error);
    const nats = await connectRetrying(
      natsOptionsOf(options, backoff),
      { onMalformed, isDataProofOfLife, reusesBuffers },
      options.retryTimeoutsMs ?? defaultRetryTimeoutsMs,
    );
    // From now on, keep retrying: the server may reject the user only temporarily.
    Object.assign((nats as { options?: object }).options ?? {}, { ignoreAuthErrorAbort: true });
    return ok(watch(nats, address, boundary, backoff));
  } catch (error) {
    return { ok: false, fault: refusalOf(error, options.address) };
  }
}

/**
 * Opens a router's second connection, for the requests of clients. A flood then fills only that connection's buffer in
 * the server, so it cannot hold up or drop the replies of nodes. It prefers the server of the first connection, because
 * the router needs both.
 */
export function openClientsConnection(
  first: Connection,
  address: NatsAddress,
  id: string,
): Promise<Result<Connection>> {
  const rank = (server: string): number => (server.endsWith(first.nats.getServer()) ? 0 : 1);
  return openConnection({
    address: { ...address, servers: address.servers.toSorted((a, b) => rank(a) - rank(b)), isNearestFirst: true },
    name: `${id}-clients`,
    waitOnFirstConnect: false,
    boundary: first.boundary,
    isDataProofOfLife: true,
  });
}

async function connectRetrying(
  options: ConnectionOptions,
  reading: ReadOptions,
  retryMs: number,
): Promise<NatsConnection> {
  const endMs = performance.now() + retryMs;
  for (let rejections = 0; ;) {
    try {
      return await connectNats(options, reading);
    } catch (error) {
      if (!(error instanceof NatsError)) throw error;
      if (error.code === ErrorCode.AuthorizationViolation && ++rejections < maxRejectedLogins) continue;
      const isTimeout = error.code === ErrorCode.Timeout || error.isAuthTimeout();
      if (!isTimeout || performance.now() >= endMs) throw error;
    }
  }
}

/** Distinguishes an unreachable server, which may be transient, from a rejected connection. */
function refusalOf(error: unknown, address: NatsAddress): Fault {
  const { servers, tls } = address;
  const where = servers.join(", ");
  const why = messageOf(error);
  if (error instanceof NatsError && error.isAuthError()) return rejectedLogin(address, why);
  if (error instanceof ClientCertificateError) return fault("CONFIG", `the NATS server at ${where} ${why}`);
  if (tls !== undefined && error instanceof NatsError && error.code === ErrorCode.ServerOptionNotAvailable)
    return fault("CONFIG", `the NATS server at ${where} offers no TLS, but TLS is required: nothing was sent to it`);
  return fault("ENGINE", `no NATS server could be reached at ${where}: ${why}`, { retry: "yes" });
}

function rejectedLogin({ servers, user, creds }: NatsAddress, why: string): Fault {
  const rejected = `the NATS server at ${servers.join(", ")} rejected`;
  if (user !== undefined && isTenantUser(user))
    return fault("FORBIDDEN", `${rejected} this tenant credential: ${tenantCauses}`);
  const isAdded = user !== undefined && isName(user) && !reservedUsers.some((reserved) => reserved === user);
  const hint = isAdded ? "; an added user is also rejected while no supervisor runs" : "";
  const nobody = creds === undefined ? "an anonymous connection" : "these credentials";
  return fault(
    "FORBIDDEN",
    `${rejected} ${user === undefined ? nobody : `the user ${user} with this password`}: ${why}${hint}`,
  );
}

/** Computes the delay before the next reconnection attempt. */
interface Backoff {
  nextMs(): number;
  refused(): void;
  connected(): void;
}

function createBackoff(): Backoff {
  let refusals = 0;
  return {
    nextMs: () => Math.min(maxBackoffMs, reconnectMs * 2 ** refusals) + Math.random() * reconnectMs,
    refused: () => void refusals++,
    connected() {
      refusals = 0;
    },
  };
}

function natsOptionsOf(options: OpenConnectionOptions, backoff: Backoff): ConnectionOptions {
  const { address } = options;
  return {
    servers: [...address.servers],
    name: options.name,
    inboxPrefix: address.inboxPrefix,
    waitOnFirstConnect: options.waitOnFirstConnect,
    maxReconnectAttempts: -1,
    reconnectDelayHandler: backoff.nextMs,
    pingInterval: pingMs,
    maxPingOut: pingsMissed,
    timeout: connectTimeoutMs,
    noAsyncTraces: true,
    noRandomize: address.isNearestFirst ?? false,
    // Each server of a cluster announces the others, so a rejected first login would otherwise be repeated forever.
    ignoreAuthErrorAbort: options.waitOnFirstConnect,
    ...tlsOptionsOf(address.tls, address.servers),
    ...identity(address),
  };
}

function identity(address: NatsAddress): { authenticator?: Authenticator; user?: string; pass?: string } {
  if (address.creds !== undefined)
    return { authenticator: credsAuthenticator(new TextEncoder().encode(address.creds)) };
  return {
    ...(address.user === undefined ? {} : { user: address.user }),
    ...(address.pass === undefined ? {} : { pass: address.pass }),
  };
}

function watch(nats: NatsConnection, address: NatsAddress, boundary: Boundary, backoff: Backoff): Connection {
  let up = true;
  /** Includes the attempt in progress. */
  let attemptsSinceRejection = Number.POSITIVE_INFINITY;
  let attemptBegunMs = 0;
  /** Consecutive rejections that came too early to be the server's timeout. */
  let earlyRejections = 0;
  /** Rejections and JSON replies repeat their headers. */
  let last = { headers: "", options: headerOptionsOf("") };
  const changes = new Set<(up: boolean) => void>();
  const errors = new Set<(what: string, denied: Denied | undefined) => void>();
  const turn = (now: boolean): void => {
    if (up === now) return;
    up = now;
    for (const listener of [...changes]) listener(now);
  };
  const onStatus = (status: Status): void => {
    if (status.type === Events.Reconnect) {
      backoff.connected();
      attemptsSinceRejection = Number.POSITIVE_INFINITY;
      earlyRejections = 0;
    }
    if (status.type === DebugEvents.Reconnecting) {
      attemptsSinceRejection++;
      attemptBegunMs = performance.now();
    }
    if (status.type === Events.Error && status.data === ErrorCode.AuthorizationViolation) {
      backoff.refused();
      attemptsSinceRejection = 0;
      earlyRejections = performance.now() - attemptBegunMs < 0.9 * loginTimeoutMs ? earlyRejections + 1 : 0;
    }
    if (status.type === Events.Disconnect) turn(false);
    else if (status.type === Events.Reconnect) turn(true);
    else if (status.type === Events.Error)
      for (const listener of [...errors]) listener(String(status.data), deniedIn(status));
  };
  void listen(nats, boundary.around("a connection status event", onStatus)).finally(() => turn(false));
  return {
    nats,
    boundary,
    inboxPrefix: address.inboxPrefix,
    subscribe(subject, take, queue) {
      const heard = boundary.around(`a message on ${subject.split(".", 2).join(".")}`, take);
      return nats.subscribe(subject, {
        ...(queue === undefined ? {} : { queue }),
        callback: (error, msg) => {
          if (error === null) heard(msg);
        },
      });
    },
    publish(subject, payload, reply = "", headers = "") {
      if (headers !== last.headers) last = { headers, options: headerOptionsOf(headers) };
      nats.publish(subject, payload, { reply, ...last.options });
    },
    maxBodyBytes: () => (nats.info?.max_payload ?? 1024 * 1024) - headerRoomBytes,
    isUp: () => up && !nats.isClosed(),
    rejection() {
      if (up || attemptsSinceRejection > address.servers.length) return undefined;
      const why = rejectedLogin(address, "it was accepted earlier, so check whether it was removed or changed");
      return earlyRejections >= maxRejectedLogins ? why : fault("UNAVAILABLE", why.message);
    },
    onChange: (listener) => subscribe(changes, listener),
    onError: (listener) => subscribe(errors, listener),
    closed: nats.closed().then((error) => (error instanceof Error ? messageOf(error) : undefined)),
    close: () => nats.close().catch(() => undefined),
  };
}

/** The status data holds only an error code; the details are in `permissionContext`. */
function deniedIn({ permissionContext }: Status): Denied | undefined {
  return permissionContext === undefined
    ? undefined
    : { operation: permissionContext.operation, subject: permissionContext.subject };
}

async function listen(nats: NatsConnection, onStatus: (status: Status) => void): Promise<void> {
  for await (const status of nats.status()) onStatus(status);
}

function subscribe<T>(listeners: Set<T>, listener: T): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

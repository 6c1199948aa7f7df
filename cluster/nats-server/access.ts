// A common interface to the NATS servers, whether managed by Foreshard or external.

import { type Fault, fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { openConnection } from "../runtime/connection.js";
import { type Login, readCredentials } from "../runtime/credentials-file.js";
import { openInbox } from "../runtime/inbox.js";
import { callApiLater } from "../runtime/jetstream.js";
import type { NatsAddress, TlsPaths } from "../runtime/nats-address.js";
import { addressOfUrl } from "../runtime/nats-url.js";
import { countServers } from "./census.js";
import { publisherOf } from "./credentials.js";
import type { Engine } from "./nats-server.js";
import { isNewEnough, tooOld } from "./server-version.js";
import { until } from "./until.js";

export interface EngineAccess {
  /** `external`: joined with `--nats`. */
  readonly source: "bundled" | "installed" | "external";
  /** NATS addresses and credentials for each process role, including the supervisor. */
  readonly inner: Readonly<Record<InternalRole, NatsAddress>>;
  /** NATS address and credentials for clients. */
  readonly client: NatsAddress;
  /** NATS address and credentials for the publisher of table changes. */
  readonly publisher: NatsAddress;
  /** The client address as a URL that any NATS client accepts. */
  readonly natsUrl: string;
  /** Replica count of each stream. */
  readonly copies: number;
  /**
   * True if JetStream runs on servers that cannot be counted, for example behind a leaf node. `copies` is then only a
   * lower bound.
   */
  readonly hasHiddenServers: boolean;
  servers(): readonly { readonly name: string; readonly pid: number; readonly port: number }[];
  restartServer(index: number): Promise<Result<void>>;
  stop(): Promise<void>;
}

/** All hosts prefer the server that clients are given, so that their messages pass through one server instead of two. */
export function accessToEngine(engine: Engine): EngineAccess {
  const addressOf = (who: keyof Engine["credentials"]): NatsAddress => ({
    servers: engine.coreServers,
    isNearestFirst: true,
    ...(engine.tls === undefined ? {} : { tls: engine.tls }),
    ...engine.credentials[who],
  });
  return {
    source: engine.isBundled ? "bundled" : "installed",
    inner: innerOf(addressOf),
    client: addressOf("client"),
    publisher: { ...addressOf("core"), ...publisherOf(engine.credentials) },
    natsUrl: engine.clientUrl,
    copies: Math.min(severalServers, engine.coreServers.length),
    hasHiddenServers: false,
    servers: () => engine.servers(),
    restartServer: (index) => engine.restartServer(index),
    stop: () => engine.stop(),
  };
}

/** Internal users of long-running processes. */
const innerRoles = ["keeper", "node", "router", "control", "forecaster"] as const;
export type InternalRole = (typeof innerRoles)[number];

function innerOf(addressOf: (role: InternalRole) => NatsAddress): Readonly<Record<InternalRole, NatsAddress>> {
  const [keeper, node, router, control, forecaster] = innerRoles;
  return {
    keeper: addressOf(keeper),
    node: addressOf(node),
    router: addressOf(router),
    control: addressOf(control),
    forecaster: addressOf(forecaster),
  };
}

/** Number of servers that a multi-machine cluster waits for before creating streams with that many replicas. */
export const severalServers = 3;
const clusteringTimeoutMs = 60_000;
const electionMs = 20_000;
/** A log record and its headers must fit in one NATS message. */
const messageBytes = 1024 * 1024;

/** Whether the servers may just be starting. Configuration errors and old versions are not retried. */
function isTransient({ code, detail }: Fault): boolean {
  return code === "UNAVAILABLE" || (code === "ENGINE" && detail?.version === undefined && detail?.retry !== "no");
}

export interface ExternalServerOptions {
  readonly url: string;
  /** A file with `{user, pass}` as JSON, or a NATS credentials file. */
  readonly creds?: string | undefined;
  readonly tls?: TlsPaths | undefined;
  /** Stream replica count. Default: 3 if there are that many servers, otherwise 1. */
  readonly copies?: number | undefined;
  /** The first address is this machine's own. */
  readonly isNearestFirst?: boolean;
  /** Return true to stop waiting for the servers. */
  readonly isCancelled?: () => boolean;
}

/** Connects one of several machines, waiting until the NATS servers have formed a cluster. */
export async function accessToFormingCluster(options: ExternalServerOptions): Promise<Result<EngineAccess>> {
  let access: Result<EngineAccess> | undefined;
  let isFormed = false;
  await until(
    async () => {
      access = await accessToExternal({ ...options, isNearestFirst: true });
      // Servers behind a leaf node cannot be counted, so assume there are enough. If not, creating the streams fails.
      if (access.ok && access.value.hasHiddenServers) access = ok({ ...access.value, copies: severalServers });
      isFormed = access.ok && access.value.copies >= (options.copies ?? severalServers);
      return isFormed || (!access.ok && !isTransient(access.fault)) || options.isCancelled?.() === true;
    },
    clusteringTimeoutMs,
    500,
  );
  if (access !== undefined && (isFormed || !access.ok)) return access;
  if (options.isCancelled?.() === true) return fail("UNAVAILABLE", "startup was cancelled");
  return fail(
    "ENGINE",
    `fewer than ${severalServers} of the listed NATS servers are up after ${clusteringTimeoutMs / 1000} s, so new streams would not be replicated; start the other servers first, or set --stream-copies`,
  );
}

/**
 * Connects to an external NATS cluster. JSON credentials may give a user for each role (`client`, `keeper`, `node`,
 * `router`, `control`, `forecaster`); other roles use the top-level user.
 */
export async function accessToExternal(options: ExternalServerOptions): Promise<Result<EngineAccess>> {
  const { url, creds, copies } = options;
  const named = addressOfUrl(url);
  if (!named.ok) return named;
  const tls = options.tls ?? named.value.tls;
  const isNearestFirst = options.isNearestFirst ?? false;
  const address = { ...named.value, isNearestFirst, ...(tls === undefined ? {} : { tls }) };
  const logins = await loginsOf(address, creds);
  if (!logins.ok) return logins;
  const inspected = await inspectWithRetry(logins.value.inner.keeper, options);
  if (!inspected.ok) return inspected;
  const hasHiddenServers = copies === undefined && !inspected.value.hasJetStream;
  const servers =
    copies === undefined && !hasHiddenServers ? await countServers(named.value.servers, severalServers) : 0;
  return ok({
    ...logins.value,
    source: "external",
    natsUrl: urlOf(logins.value.client),
    copies: copies ?? (servers >= severalServers ? severalServers : 1),
    hasHiddenServers,
    servers: () => [],
    restartServer: async () => fail("NOT_POSSIBLE", "these NATS servers were not started by this cluster"),
    stop: async () => undefined,
  });
}

async function loginsOf(
  named: NatsAddress,
  creds: string | undefined,
): Promise<Result<Pick<EngineAccess, "inner" | "client" | "publisher">>> {
  const same = (address: NatsAddress) => ok({ inner: innerOf(() => address), client: address, publisher: address });
  if (creds === undefined) return same(named);
  const read = await readCredentials(creds);
  if (!read.ok) return read;
  const { user: _user, pass: _pass, ...anybody } = named;
  if (read.value.kind === "text") return same({ ...anybody, creds: read.value.text });
  const { client, publisher, ...own } = read.value.logins;
  const address = (one: Login): NatsAddress => ({
    ...anybody,
    user: one.user,
    pass: one.pass,
    inboxPrefix: one.inboxPrefix ?? anybody.inboxPrefix,
  });
  return ok({
    inner: innerOf((role) => address(own[role] ?? own)),
    client: address(client ?? own),
    publisher: address(publisher ?? own),
  });
}

interface ReachedServer {
  readonly hasJetStream: boolean;
}

/**
 * Retries `inspect`, because newly started servers have no JetStream leader for a few seconds. Other failures must
 * occur twice: while a server reloads its configuration, it may drop or reject a login, or not route to JetStream.
 */
async function inspectWithRetry(
  address: NatsAddress,
  { isCancelled }: ExternalServerOptions,
): Promise<Result<ReachedServer>> {
  let found: Result<ReachedServer> = fail("UNAVAILABLE", "no connection was attempted");
  let failures = 0;
  await until(
    async () => {
      found = await inspect(address);
      if (found.ok || found.fault.code === "CONFIG" || isCancelled?.() === true) return true;
      return found.fault.code !== "UNAVAILABLE" && ++failures === 2;
    },
    electionMs,
    500,
  );
  return found;
}

/** Checks the server's version, maximum payload and JetStream access. */
async function inspect(address: NatsAddress): Promise<Result<ReachedServer>> {
  const where = address.servers.join(", ");
  const opened = await openConnection({ address, name: "foreshard-start", waitOnFirstConnect: false });
  if (!opened.ok) return opened;
  const inbox = openInbox(opened.value);
  try {
    const info = opened.value.nats.info;
    if (info !== undefined && !isNewEnough(info.version)) return tooOld(where, info.version, "upgrade it");
    if (info !== undefined && info.max_payload < messageBytes)
      return fail("CONFIG", payloadError(where, info.max_payload));
    const account = callApiLater(inbox, "INFO", undefined, 5_000).then((answer) =>
      answer.kind === "error" && answer.error.code === 503 ? "unknown" : answer.kind,
    );
    // A denied publish gets no reply, only an asynchronous server error.
    const denied = new Promise<"error">((resolve) => opened.value.onError(() => resolve("error")));
    const outcome = await Promise.race([account, denied]);
    if (outcome === "ok") return ok({ hasJetStream: info?.jetstream === true });
    if (outcome === "unknown")
      return fail(
        "UNAVAILABLE",
        `JetStream does not answer at ${where}: a majority of its servers must be running and connected`,
      );
    const note = `the NATS servers at ${where} do not offer JetStream to this user`;
    if (address.user !== "client") return fail("ENGINE", `${note}: enable it for the account`);
    const remedy = "after foreshard grow --machines, start with --join; after foreshard machines, use --creds";
    return fail("ENGINE", `${note}, which is for applications: ${remedy}`, { retry: "no" });
  } finally {
    inbox.close();
    await opened.value.close();
  }
}

function payloadError(where: string, bytes: number): string {
  return `the NATS servers at ${where} limit messages to ${bytes} bytes, which is too small for log records: set max_payload: ${messageBytes} in their configuration`;
}

function urlOf({ servers, user, pass, tls }: NatsAddress): string {
  const who = user === undefined ? "" : `${encodeURIComponent(user)}:${encodeURIComponent(pass ?? "")}@`;
  return `${tls === undefined ? "nats" : "tls"}://${who}${servers[0] ?? ""}`;
}

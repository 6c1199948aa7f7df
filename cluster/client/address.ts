// Validates the options of `connect` and converts them to a NATS address.

import { readFile } from "node:fs/promises";
import { tenantSubjects } from "../../src/api/tenant/credential.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { isTenantUser } from "../../src/base/names/users.js";
import { readCredentials } from "../runtime/credentials-file.js";
import { isOnThisMachine, type NatsAddress } from "../runtime/nats-address.js";
import { addressOfUrl } from "../runtime/nats-url.js";

export interface ConnectOptions {
  /** `nats://user:password@host:port`, as printed by `npm start`, or several URLs with the same user. */
  readonly servers: string | readonly string[];
  readonly user?: string;
  readonly pass?: string;
  /** Path of a `.creds` file, or of JSON `{user, pass}`, instead of user and password. */
  readonly creds?: string;
  /** Paths of PEM files: the CA of the server certificates and, for mutual TLS, a client certificate and key. */
  readonly tls?: { readonly ca?: string; readonly cert?: string; readonly key?: string };
  /** Prefix of reply subjects. Default: `_INBOX_<user>`, which no other user can read. */
  readonly inboxPrefix?: string;
  /** Shown by the server in its list of connections. */
  readonly name?: string;
  /** How long `connect` waits for a starting cluster, in milliseconds. Default 0: the first attempt must succeed. */
  readonly waitMs?: number;
  /**
   * The `deadlineMs` of calls that give none; default 5,000, at most 60,000. It applies to each step of a long operation,
   * but not to watches. It can lengthen the deadline of `admin` and `cluster` calls, but does not shorten it.
   */
  readonly deadlineMs?: number;
  /** @internal Used by `foreshard backup`, whose scans and watches do not count as load. */
  readonly isBackup?: boolean;
}

/** A credentials file takes precedence over a user and password in the options or the URL. */
export async function addressOf(input: unknown): Promise<Result<NatsAddress>> {
  const options = optionsOf(input);
  if (!options.ok) return options;
  const { servers, creds, inboxPrefix, ...who } = options.value;
  const named = addressOfUrl(typeof servers === "string" ? servers : servers.join(","));
  if (!named.ok) return named;
  const { user = named.value.user, pass = named.value.pass, tls = named.value.tls } = who;
  const problem = await tlsError(tls);
  if (problem !== undefined) return fail("CONFIG", problem);
  const address = {
    servers: named.value.servers,
    ...(areNeighbours(named.value.servers) && { isNearestFirst: true }),
    ...(tls === undefined ? {} : { tls }),
    inboxPrefix: inboxPrefix ?? inboxOf(user),
  };
  if (creds === undefined)
    return ok({ ...address, ...(user === undefined ? {} : { user }), ...(pass === undefined ? {} : { pass }) });
  const read = await readCredentials(creds);
  if (!read.ok) return read;
  if (read.value.kind === "text") return ok({ ...address, creds: read.value.text });
  // A credentials file for hosts lists the client user separately.
  const { client, ...own } = read.value.logins;
  const { user: name, pass: secret, inboxPrefix: inbox = inboxOf(name) } = client ?? own;
  return ok({ ...address, user: name, pass: secret, inboxPrefix: inboxPrefix ?? inbox });
}

/** The nodes of one machine all use the first of its servers. Through another, each message would pass two. */
function areNeighbours(servers: readonly string[]): boolean {
  return servers.length > 1 && servers.every(isOnThisMachine);
}

/** Checks the TLS files early, because the NATS library would only report that no server is reachable. */
async function tlsError(tls: ConnectOptions["tls"]): Promise<string | undefined> {
  for (const path of Object.values(tls ?? {})) {
    const text = await readFile(path, "latin1").catch(() => undefined);
    if (text === undefined) return `the TLS file ${path} cannot be read`;
    if (!text.includes("-----BEGIN ")) return `${path} is not a PEM file: convert it with openssl first`;
  }
  return undefined;
}

function inboxOf(user: string | undefined): string {
  if (user !== undefined && isTenantUser(user)) return tenantSubjects.inboxPrefix(user);
  return user === undefined ? "_INBOX" : `_INBOX_${user}`;
}

/** Plain JavaScript callers and unset variables can pass any value. */
function optionsOf(input: unknown): Result<ConnectOptions> {
  const given = typeof input === "string" ? { servers: input } : input;
  const servers = typeof given === "object" && given !== null && "servers" in given ? given.servers : undefined;
  const isGiven =
    typeof servers === "string" || (Array.isArray(servers) && servers.every((server) => typeof server === "string"));
  if (isGiven && servers.length > 0) return ok(given as ConnectOptions);
  const missing = "connect needs the address of a cluster, such as nats://user:password@127.0.0.1:4222, and got";
  return fail("CONFIG", `${missing} ${kindOf(input)}: is the variable that should hold it set?`);
}

function kindOf(input: unknown): string {
  if (typeof input === "object" && input !== null) return "options without servers";
  return input === "" ? "an empty string" : input === undefined || input === null ? String(input) : `a ${typeof input}`;
}

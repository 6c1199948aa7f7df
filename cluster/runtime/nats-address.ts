// Parameters of a NATS connection: servers, credentials, TLS and inbox prefix.

import { isIP } from "node:net";
import { checkServerIdentity, type PeerCertificate } from "node:tls";

export interface TlsPaths {
  /** The CA that must have issued the server certificates. */
  readonly ca?: string;
  /** Client certificate, if the servers require one. */
  readonly cert?: string;
  readonly key?: string;
}

export interface NatsAddress {
  readonly servers: readonly string[];
  /** Prefer the first server, which is the nearest. By default connections are spread over all servers. */
  readonly isNearestFirst?: boolean;
  readonly user?: string;
  readonly pass?: string;
  /** Certificate paths. An empty object requires TLS without any; if absent, TLS is used at the server's request. */
  readonly tls?: TlsPaths;
  /** Text of a `.creds` file, instead of user and password. */
  readonly creds?: string;
  /** Prefix of every inbox, e.g. `_INBOX_n1`. */
  readonly inboxPrefix: string;
}

const loopbackIps = ["127.0.0.1", "::1"];

export function isOnThisMachine(server: string): boolean {
  return [...loopbackIps, "localhost"].includes(hostIn(server));
}

interface TlsOptions {
  readonly certFile?: string;
  readonly keyFile?: string;
  readonly caFile?: string;
  readonly checkServerIdentity: (host: string, certificate: PeerCertificate) => Error | undefined;
}

/** Converts to the NATS client's TLS options. If they are set, a server without TLS is rejected. */
export function tlsOptionsOf(files: TlsPaths | undefined, servers: readonly string[]): { tls?: TlsOptions } {
  if (files === undefined) return {};
  const { cert, key, ca } = files;
  return {
    tls: {
      ...(cert === undefined ? {} : { certFile: cert }),
      ...(key === undefined ? {} : { keyFile: key }),
      ...(ca === undefined ? {} : { caFile: ca }),
      checkServerIdentity: identityCheck(servers.map(hostIn).filter((host) => isIP(host) !== 0)),
    },
  };
}

/**
 * A server given by IP address may have a certificate for any configured address, since all of them are intended
 * servers. On this machine, it may also have one for `localhost`.
 */
function identityCheck(ips: readonly string[]): TlsOptions["checkServerIdentity"] {
  return (host, certificate) => {
    const problem = checkServerIdentity(host, certificate);
    if (problem === undefined || isIP(host) === 0) return problem;
    const names = loopbackIps.includes(host) ? [...ips, "localhost"] : ips;
    return names.some((name) => checkServerIdentity(name, certificate) === undefined) ? undefined : problem;
  };
}

/** Redacts the password in an address for error messages, including a possible password with no host after it. */
export function withoutPassword(text: string): string {
  return text.replace(/^(\w+:\/\/)?.*@/s, "$1…@").replace(/^((?:\w+:\/\/)?[^:/@]*):(?!\d+(?:\/|$)|\/\/).*$/s, "$1:…");
}

/** `host` of `[scheme://]host[:port]`. */
function hostIn(server: string): string {
  const text = `nats://${server.replace(/^\w+:\/\//, "")}`;
  return URL.canParse(text) ? new URL(text).hostname.replace(/^\[|\]$/g, "") : server;
}

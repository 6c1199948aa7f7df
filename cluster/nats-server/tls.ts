// Resolves and validates a cluster's certificate files.
// - With a CA, all connections use mutual TLS, including those between servers. Otherwise only servers present a
//   certificate.
// - An unreadable, invalid or expired certificate, or one that does not match its key, is reported before start-up.

import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import type { TlsPaths } from "../runtime/nats-address.js";

export interface TlsFileOptions {
  readonly tlsCert?: string | undefined;
  readonly tlsKey?: string | undefined;
  readonly tlsCa?: string | undefined;
}

/** The value is undefined if TLS is not configured. */
export async function tlsFilesOf({ tlsCert, tlsKey, tlsCa }: TlsFileOptions): Promise<Result<TlsPaths | undefined>> {
  if (tlsCert === undefined && tlsKey === undefined && tlsCa === undefined) return ok(undefined);
  const files: TlsPaths = {
    ...(tlsCert === undefined ? {} : { cert: resolve(tlsCert) }),
    ...(tlsKey === undefined ? {} : { key: resolve(tlsKey) }),
    ...(tlsCa === undefined ? {} : { ca: resolve(tlsCa) }),
  };
  const problem = await validationError(files);
  return problem === undefined ? ok(files) : fail("CONFIG", problem);
}

async function validationError({ cert, key, ca }: TlsPaths): Promise<string | undefined> {
  if ((cert === undefined) !== (key === undefined)) return "tlsCert and tlsKey must be set together";
  const authority = ca === undefined ? undefined : await certificateIn(ca);
  if (typeof authority === "string") return authority;
  if (cert === undefined || key === undefined) return undefined;
  const own = await certificateIn(cert);
  if (typeof own === "string") return own;
  const text = await readFile(key).catch(() => undefined);
  if (text === undefined) return `the key ${key} cannot be read`;
  try {
    if (!own.checkPrivateKey(createPrivateKey(text))) return `the key ${key} does not match the certificate ${cert}`;
  } catch {
    return `${key} is not a PEM private key`;
  }
  if (authority !== undefined && !own.checkIssued(authority))
    return `the certificate ${cert} was not issued by the authority in ${ca}`;
  return undefined;
}

async function certificateIn(path: string): Promise<X509Certificate | string> {
  const text = await readFile(path).catch(() => undefined);
  if (text === undefined) return `the certificate ${path} cannot be read`;
  try {
    const found = new X509Certificate(text);
    if (Date.parse(found.validTo) < Date.now()) return `the certificate ${path} expired on ${found.validTo}`;
    return found;
  } catch {
    return `${path} is not a PEM certificate`;
  }
}

// The secrets behind tenant credentials. They are derived from the supervisors' NATS password, so every supervisor and
// the server configuration agree on them without another file, and no other kind of host can compute them.

import { createHmac, createPrivateKey, createPublicKey, type KeyObject, timingSafeEqual } from "node:crypto";
import { Prefix } from "@nats-io/nkeys";
import { Codec } from "@nats-io/nkeys/lib/codec.js";

/** The key with which a supervisor signs its answers to the server's authentication requests. */
export interface Issuer {
  /** In the NKey encoding. */
  readonly publicKey: string;
  readonly seed: Uint8Array;
  readonly privateKey: KeyObject;
}

/** The PKCS #8 header of an Ed25519 private key (RFC 8410). */
const pkcs8Header = Buffer.from("302e020100300506032b657004220420", "hex");
const keyBytes = 32;

export function issuerOf(secret: string): Issuer {
  const raw = derive(secret, "issuer");
  const privateKey = createPrivateKey({ key: Buffer.concat([pkcs8Header, raw]), format: "der", type: "pkcs8" });
  const rawPublic = createPublicKey(privateKey).export({ format: "der", type: "spki" }).subarray(-keyBytes);
  const publicKey = Buffer.from(Codec.encode(Prefix.Account, rawPublic)).toString();
  return { publicKey, seed: Codec.encodeSeed(Prefix.Account, raw), privateKey };
}

export function tenantPassword(secret: string, user: string): string {
  return derive(secret, `password ${user}`).toString("base64url");
}

export function isTenantPassword(secret: string, user: string, pass: string): boolean {
  const [given, expected] = [Buffer.from(pass), Buffer.from(tenantPassword(secret, user))];
  return given.length === expected.length && timingSafeEqual(given, expected);
}

function derive(secret: string, purpose: string): Buffer {
  return createHmac("sha256", secret).update(`foreshard tenant ${purpose}`).digest();
}

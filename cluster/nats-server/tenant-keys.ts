// The secrets behind tenant credentials. They are derived from the supervisors' NATS password, so every supervisor and
// the server configuration agree on them without another file, and no other kind of host can compute them.
// A password is a signature of the user name, so a backup needs only the public key to keep credentials valid. Those
// issued below cluster version 4 are keyed hashes, and are still accepted.

import {
  createHmac,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  sign,
  timingSafeEqual,
  verify,
} from "node:crypto";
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
  const { raw, rawPublic, privateKey } = keyPairOf(secret, "issuer");
  const publicKey = Buffer.from(Codec.encode(Prefix.Account, rawPublic)).toString();
  return { publicKey, seed: Codec.encodeSeed(Prefix.Account, raw), privateKey };
}

export interface TenantKeys {
  /** Verifies signed passwords. In URL-safe base 64. */
  readonly publicKey: string;
  signedPassword(user: string): string;
  hashedPassword(user: string): string;
  /** `imported` are the public keys of other clusters. */
  accepts(user: string, pass: string, imported: readonly string[]): boolean;
}

export function tenantKeysOf(secret: string): TenantKeys {
  const { rawPublic, privateKey } = keyPairOf(secret, "signer");
  const publicKey = rawPublic.toString("base64url");
  const hashedPassword = (user: string): string => derive(secret, `password ${user}`).toString("base64url");
  return {
    publicKey,
    signedPassword: (user) => sign(null, Buffer.from(user), privateKey).toString("base64url"),
    hashedPassword,
    accepts(user, pass, imported) {
      const [given, hashed] = [Buffer.from(pass), Buffer.from(hashedPassword(user))];
      if (given.length === hashed.length) return timingSafeEqual(given, hashed);
      const signature = Buffer.from(pass, "base64url");
      if (signature.toString("base64url") !== pass) return false;
      return [publicKey, ...imported].some((x) => {
        const key = createPublicKey({ key: { kty: "OKP", crv: "Ed25519", x }, format: "jwk" });
        return verify(null, Buffer.from(user), key, signature);
      });
    },
  };
}

function keyPairOf(secret: string, purpose: string) {
  const raw = derive(secret, purpose);
  const privateKey = createPrivateKey({ key: Buffer.concat([pkcs8Header, raw]), format: "der", type: "pkcs8" });
  const rawPublic = createPublicKey(privateKey).export({ format: "der", type: "spki" }).subarray(-keyBytes);
  return { raw, rawPublic, privateKey };
}

function derive(secret: string, purpose: string): Buffer {
  return createHmac("sha256", secret).update(`foreshard tenant ${purpose}`).digest();
}

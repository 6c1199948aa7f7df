// Encrypts each object of a backup with AES-256-GCM, under a key of its own that HKDF derives from the user's.
// An encrypted object is: magic (8 bytes), key id (8), salt (32), ciphertext, tag (16).
// The manifest or catalog binds every other object to its name and its backup, by holding its SHA-256. A location is
// not bound, so that a whole backup can be copied to another bucket.

import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from "node:crypto";
import { damaged, refusal } from "../faults.js";
import { isInBucket } from "./location.js";

export const keyVariable = "FORESHARD_BACKUP_KEY";
/** The key is not stretched, so it must be random rather than a passphrase. */
const minKeyLength = 32;
const magic = Buffer.from("\xffFSENC1\n", "latin1");
const [idBytes, saltBytes, keyBytes, nonceBytes, tagBytes] = [8, 32, 32, 12, 16];
const headerBytes = magic.length + idBytes + saltBytes;
const algorithm = "aes-256-gcm";

const tooShort = `${keyVariable} must have at least ${minKeyLength} characters: use openssl rand -base64 32`;

/** Why no backup can be written to `location` with this key. */
export function keyError(key: string | undefined, location: string): string | undefined {
  if (key === undefined) return undefined;
  if (!isInBucket(location)) return `only backups to S3 are encrypted: unset ${keyVariable}, or use s3://BUCKET/PREFIX`;
  return key.trim().length < minKeyLength ? tooShort : undefined;
}

export class Encryption {
  private readonly secret: string | undefined;

  /** Without a key, objects stay as they are. */
  constructor(key: string | undefined) {
    this.secret = key?.trim();
    if (this.secret !== undefined && this.secret.length < minKeyLength) throw refusal(tooShort);
  }

  get overheadBytes(): number {
    return this.secret === undefined ? 0 : headerBytes + tagBytes;
  }

  encrypt(plain: Buffer): Buffer {
    if (this.secret === undefined) return plain;
    const salt = randomBytes(saltBytes);
    const cipher = createCipheriv(algorithm, ...keyAndNonce(this.secret, salt));
    return Buffer.concat([magic, idOf(this.secret), salt, cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
  }

  decrypt(path: string, stored: Buffer): Buffer {
    const isEncrypted = stored.subarray(0, magic.length).equals(magic);
    if (this.secret === undefined) {
      if (isEncrypted) throw refusal(`${path} is encrypted: set ${keyVariable} to the key of this backup`);
      return stored;
    }
    if (!isEncrypted) throw refusal(`${path} is not encrypted, or is damaged: unset ${keyVariable} for a plain backup`);
    if (stored.length < this.overheadBytes) throw damaged(path, "it is truncated");
    if (!stored.subarray(magic.length, magic.length + idBytes).equals(idOf(this.secret)))
      throw refusal(`${path} was encrypted with another key: correct ${keyVariable}`);
    const salt = stored.subarray(headerBytes - saltBytes, headerBytes);
    const decipher = createDecipheriv(algorithm, ...keyAndNonce(this.secret, salt), { authTagLength: tagBytes });
    const plain = decipher.setAuthTag(stored.subarray(-tagBytes)).update(stored.subarray(headerBytes, -tagBytes));
    try {
      decipher.final();
    } catch {
      throw damaged(path, "its authentication tag does not match");
    }
    return plain;
  }
}

function idOf(secret: string): Buffer {
  return Buffer.from(hkdfSync("sha256", secret, "", "foreshard backup key id", idBytes));
}

function keyAndNonce(secret: string, salt: Buffer): [key: Buffer, nonce: Buffer] {
  const derived = Buffer.from(hkdfSync("sha256", secret, salt, "foreshard backup object", keyBytes + nonceBytes));
  return [derived.subarray(0, keyBytes), derived.subarray(keyBytes)];
}

// The record hashes in watch cursors. A record's hash covers all records before it, so it identifies a log's history.

import type { Bytes } from "../../base/kernel/bytes.js";

/** The first 32 bits of a record's hash. A cursor has one for each fragment, and must fit into a reply. */
export type ShortHash = number;

export function shortHash(hash: Bytes): ShortHash {
  return new DataView(hash.buffer, hash.byteOffset).getUint32(0);
}

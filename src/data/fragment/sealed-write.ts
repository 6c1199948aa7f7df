// A store write of a row that another node has already laid out and checksummed. The store refers to its memory, which
// must not change, instead of copying it.

import type { Bytes } from "../../base/kernel/bytes.js";
import type { StoreWrite } from "../../base/kernel/effect.js";

/** Size of the checksum that follows the value. */
export const sealBytes = 4;

/** Writes the store's checksum of `entry` (key, then value) into the last `sealBytes` of `sealed`. */
export type Seal = (entry: Bytes, sealed: Bytes) => void;

export class SealedWrite implements StoreWrite {
  readonly key: Bytes;
  readonly value: Bytes;

  /** Key, value and checksum are contiguous in `memory`, from `offset`. */
  constructor(
    readonly memory: ArrayBufferLike,
    readonly offset: number,
    keyLength: number,
    valueLength: number,
  ) {
    this.key = new Uint8Array(memory, offset, keyLength);
    this.value = new Uint8Array(memory, offset + keyLength, valueLength);
  }
}

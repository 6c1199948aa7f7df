// Hashes any number of byte strings in bounded memory, by chaining XXH64 over blocks.

import type { Bytes } from "../../base/kernel/bytes.js";
import type { Hash } from "../../base/kernel/hash.js";

const blockBytes = 16 * 1024;
const headBytes = 8;
const utf8 = new TextEncoder();

export interface IncrementalHash {
  update(bytes: Bytes): void;
  text(text: string): void;
  /** Returns the digest as 16 hexadecimal digits and resets the state. */
  digest(): string;
}

export function createIncrementalHash(hash: Hash): IncrementalHash {
  const block = new Uint8Array(headBytes + blockBytes);
  const view = new DataView(block.buffer);
  let at = headBytes;

  function fold(): bigint {
    const digest = hash.h64(block.subarray(0, at));
    view.setBigUint64(0, digest);
    at = headBytes;
    return digest;
  }
  function update(bytes: Bytes): void {
    if (at + 4 > block.length) fold();
    view.setUint32(at, bytes.length);
    at += 4;
    for (let taken = 0; taken < bytes.length; ) {
      if (at === block.length) fold();
      const more = Math.min(bytes.length - taken, block.length - at);
      block.set(more === bytes.length ? bytes : bytes.subarray(taken, taken + more), at);
      taken += more;
      at += more;
    }
  }
  return {
    update,
    text: (text) => update(utf8.encode(text)),
    digest() {
      const digest = fold();
      view.setBigUint64(0, 0n);
      return digest.toString(16).padStart(16, "0");
    },
  };
}

// Implements the core's `Hash` interface with xxHash in WebAssembly.

import xxhash from "xxhash-wasm";
import type { Hash } from "../../src/base/kernel/hash.js";

export async function loadHash(): Promise<Hash> {
  // Hashing a large input grows the WebAssembly memory, which detaches its buffer. At the first detach, V8 discards all
  // optimized code that uses typed arrays. That would stall a host at its first load peak, so it is done now.
  const buffer = new ArrayBuffer(1);
  structuredClone(buffer, { transfer: [buffer] });
  const { h32Raw, h64Raw } = await xxhash();
  return { h32: (bytes) => h32Raw(bytes) >>> 0, h64: (bytes) => h64Raw(bytes) };
}

// Zstandard (RFC 8878) as WebAssembly. Node 20 has none built in.

import { createRequire } from "node:module";
import { type Bytes, emptyBytes } from "../../src/base/kernel/bytes.js";

export interface Zstd {
  compress(bytes: Bytes): Bytes;
  /** Undefined if the frame is invalid. Only rows in LMDB have a dictionary. */
  expand(frame: Bytes, dictionary?: Bytes): Bytes | undefined;
}

const level = 1;

/** Initialising the package again would invalidate its contexts, and a thread may load this module more than once. */
const loading = Symbol.for("foreshard.zstd");

export function loadZstd(): Promise<Zstd> {
  const thread: typeof globalThis & { [loading]?: Promise<Zstd> } = globalThis;
  thread[loading] ??= load();
  return thread[loading];
}

async function load(): Promise<Zstd> {
  // The package reads an adjacent file, so it must not be bundled.
  const library: typeof import("@bokuweb/zstd-wasm") = createRequire(import.meta.url)("@bokuweb/zstd-wasm");
  await library.init();
  const [encoder, decoder] = [library.createCCtx(), library.createDCtx()];
  return {
    compress: (bytes) => library.compressUsingDict(encoder, bytes, emptyBytes, level),
    expand(frame, dictionary = emptyBytes) {
      try {
        return library.decompressUsingDict(decoder, frame, dictionary);
      } catch {
        return undefined;
      }
    },
  };
}

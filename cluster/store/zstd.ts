// Zstandard (RFC 8878) as WebAssembly. Node 20 has none built in, and its zlib takes twice as long for a row.

import { createRequire } from "node:module";
import { type Bytes, emptyBytes } from "../../src/base/kernel/bytes.js";
import { tuning } from "./tuning.js";

export interface Zstd {
  compress(bytes: Bytes, dictionary?: Bytes): Bytes;
  /** Undefined if the frame is invalid. */
  expand(frame: Bytes, dictionary?: Bytes): Bytes | undefined;
}

const frameMagic = 0xfd2fb528;
/** Frame header descriptors of a single segment whose size takes one and two bytes. */
const [oneByteSize, twoByteSize] = [0x20, 0x60];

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
    compress: (bytes, dictionary = emptyBytes) =>
      library.compressUsingDict(encoder, bytes, dictionary, tuning.compression.level),
    expand(frame, dictionary = emptyBytes) {
      try {
        return library.decompressUsingDict(decoder, frame, dictionary);
      } catch {
        return undefined;
      }
    },
  };
}

/** The size of the contents if the `length` bytes at `at` are a frame of up to 64 KiB, otherwise `length`. */
export function expandedBytes(bytes: Buffer, at: number, length: number): number {
  if (length < 8 || bytes.readUInt32LE(at) !== frameMagic) return length;
  if (bytes[at + 4] === oneByteSize) return bytes.readUInt8(at + 5);
  return bytes[at + 4] === twoByteSize ? 256 + bytes.readUInt16LE(at + 5) : length;
}

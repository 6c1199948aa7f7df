// Zstandard (RFC 8878), for copied blocks and the rows that release 0.4 stored.

import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import type { Bytes } from "../../src/base/kernel/bytes.js";

const params = { [constants.ZSTD_c_compressionLevel]: 1 };
/** A result keeps its whole output buffer alive, so that buffer is sized by the frame. */
const usualRatio = 4;

export const zstd = {
  /** The frame states its size, which nodes of release 0.4 need. */
  compress: (bytes: Bytes): Bytes => zstdCompressSync(bytes, { params, pledgedSrcSize: bytes.length }),

  /** Undefined if the frame is invalid. Only rows in LMDB have a dictionary. */
  expand(frame: Bytes, dictionary?: Bytes): Bytes | undefined {
    const chunkSize = Math.max(constants.Z_MIN_CHUNK, usualRatio * frame.length);
    try {
      return zstdDecompressSync(frame, { chunkSize, ...(dictionary && { dictionary }) });
    } catch {
      return undefined;
    }
  },
};

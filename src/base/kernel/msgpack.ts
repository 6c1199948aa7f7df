// Msgpack settings for all messages and stored data. Input may be untrusted, so records and shared structures are off
// and buffers are copied. The result of `unpack` must be validated by a decoder.

import type { Options, Unpackr } from "msgpackr";
import * as withoutAddon from "msgpackr/pack";
import type { Bytes } from "./bytes.js";
import { containsByteOrderMark, unpackExactly } from "./exact-strings.js";
import { fail, ok, type Result } from "./fault.js";

// This entry point does not load the native addon, but uses it if the process also imports "msgpackr", as hosts do.
const msgpackr = withoutAddon as typeof import("msgpackr");

// `int64AsType: "auto"` (a number where it is exact, else a bigint) is documented and missing from the package's types.
const settings = {
  useRecords: false,
  mapsAsObjects: true,
  int64AsType: "auto",
  copyBuffers: true,
  variableMapSize: true,
} as unknown as Options;
const packr = new msgpackr.Packr(settings);
const unpackr = new msgpackr.Unpackr(settings);
const viewer = new msgpackr.Unpackr({ ...settings, copyBuffers: false });

/** Encoded bytes; a private copy that nothing else writes to. */
export function pack(value: unknown): Bytes {
  const packed = packr.pack(value);
  return packed.byteLength === packed.buffer.byteLength ? packed : new Uint8Array(packed);
}

/**
 * Like `pack` without the copy, for messages sent at once. The view retains a larger block and is never overwritten.
 */
export function packMessage(value: unknown): Bytes {
  return packr.pack(value);
}

/** Like `packMessage`, but the next call of any of these functions overwrites the bytes. Reused memory is much cheaper. */
export function packLent(value: unknown): Bytes {
  return packr.pack(value, msgpackr.RESET_BUFFER_MODE);
}

/** Like `packMessage`, but returns a plain Uint8Array, for bytes that are soon copied into a record or the store. */
export function packTransient(value: unknown): Bytes {
  const { buffer, byteOffset, length } = packr.pack(value);
  return new Uint8Array(buffer, byteOffset, length);
}

export function unpack(bytes: Bytes): Result<unknown> {
  return unpackBy(unpackr, bytes);
}

/** Decodes without copying: byte strings are views of `bytes`, which must not be modified afterwards. */
export function unpackInPlace(bytes: Bytes): Result<unknown> {
  return unpackBy(viewer, bytes);
}

function unpackBy(decoder: Unpackr, bytes: Bytes): Result<unknown> {
  try {
    const value: unknown = decoder.unpack(bytes);
    // The addon does not read shared memory.
    const isNative = msgpackr.isNativeAccelerationEnabled && bytes.buffer instanceof ArrayBuffer;
    if (isNative || !containsByteOrderMark(bytes)) return ok(value);
    return ok(unpackExactly(bytes, (scalar) => decoder.unpack(scalar)));
  } catch (error) {
    if (error instanceof RangeError)
      return fail("UNDECODABLE", "the body is not msgpack: it ends too early, or nests too many levels deep");
    return fail("UNDECODABLE", `the body is not msgpack: ${error instanceof Error ? error.message : String(error)}`);
  }
}

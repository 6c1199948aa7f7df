// Builds decoders for external input. Invalid input yields a fault with the reason, never an exception.

import * as z from "zod";
import type { Bytes } from "./bytes.js";
import { fail, ok, type Result } from "./fault.js";
import { unpack } from "./msgpack.js";

/** Skips zod's code generation, which costs as much as dozens of parses, for the first uses of a schema. */
export const interpreted = { jitless: true } as const;
const interpretedUses = 50;

/** `what` names the expected input in error messages, for example "a load sample". */
export function decoderOf<T>(schema: z.ZodType<T>, what: string): (value: unknown) => Result<T> {
  let uses = 0;
  return (value) => {
    const checked = schema.safeParse(value, uses < interpretedUses ? interpreted : undefined);
    uses++;
    return checked.success ? ok(checked.data) : fail("UNDECODABLE", `not ${what}: ${z.prettifyError(checked.error)}`);
  };
}

/** Like `decoderOf`, for msgpack bytes. */
export function unpackerOf<T>(schema: z.ZodType<T>, what: string): (bytes: Bytes) => Result<T> {
  const decode = decoderOf(schema, what);
  return (bytes) => {
    const unpacked = unpack(bytes);
    return unpacked.ok ? decode(unpacked.value) : unpacked;
  };
}

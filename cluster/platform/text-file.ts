// Reads text with strict decoding: whole files up to a size limit, and streams, which may be gzip-compressed.

import { createReadStream } from "node:fs";
import { open } from "node:fs/promises";
import { pipeline, type Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { fail, fault, ok, type Result } from "../../src/base/kernel/fault.js";
import { createDecoder, decodeText } from "../../src/base/text/decode.js";
import { createLineSplitter } from "../../src/base/text/lines.js";
import type { Parsed } from "../../src/base/text/parsed.js";
import { FaultError } from "./fault-error.js";

/** Configurations, profiles and credentials take a few KiB. */
const wholeBytes = 16 * 1024 * 1024;

/** Reads a small file. Fails with CONFIG. */
export async function readWholeText(path: string, maxBytes = wholeBytes): Promise<Result<string>> {
  try {
    const file = await open(path);
    try {
      const { size } = await file.stat();
      if (size > maxBytes) return fail("CONFIG", `${path}: the file has ${size} bytes; the limit is ${maxBytes}`);
      const text = decodeText(await file.readFile(), path);
      return text.ok ? ok(text.value) : fail("CONFIG", `${path}: ${text.why}`);
    } finally {
      await file.close();
    }
  } catch (error) {
    return fail(
      "CONFIG",
      `${path}: the file cannot be read: ${error instanceof Error ? error.message : String(error)}`,
    );
  }
}

/** Yields the text of a file in chunks. Throws a `FaultError` (BAD_DOCUMENT) that names the file. */
export function textOfFile(path: string): AsyncGenerator<string> {
  return textOfStream(createReadStream(path), path);
}

/** Yields the text of a stream in chunks. `name` is used in error messages. */
export async function* textOfStream(source: Readable, name: string): AsyncGenerator<string> {
  const decoder = createDecoder(name);
  try {
    for await (const bytes of await unpacked(source)) yield textOr(decoder.push(bytes), name);
  } catch (error) {
    throw error instanceof FaultError ? error : unreadable(name, error);
  }
  yield textOr(decoder.end(), name);
}

/** Yields the lines that each chunk completes. */
export async function* linesOf(
  texts: AsyncIterable<string>,
  name: string,
  maxChars: number,
): AsyncGenerator<readonly string[]> {
  const splitter = createLineSplitter(maxChars);
  for await (const text of texts) yield textOr(splitter.push(text), name);
  yield splitter.end();
}

/** Returns the parsed value, or throws a `FaultError` (BAD_DOCUMENT) that names the file. */
export function textOr<T>(read: Parsed<T>, name: string): T {
  if (read.ok) return read.value;
  throw new FaultError(fault("BAD_DOCUMENT", `${name}: ${read.why}`));
}

function unreadable(name: string, error: unknown): FaultError {
  const why = error instanceof Error ? error.message : String(error);
  return new FaultError(fault("BAD_DOCUMENT", `${name}: the file cannot be read: ${why}`));
}

/** Decompresses the stream if it starts with the gzip magic number. */
async function unpacked(source: Readable): Promise<AsyncIterable<Uint8Array>> {
  const pieces: AsyncIterator<Uint8Array> = source[Symbol.asyncIterator]();
  const first = await pieces.next();
  if (first.done === true) return noPieces();
  const all = andThen(first.value, pieces);
  if (first.value[0] !== 0x1f || first.value[1] !== 0x8b) return all;
  return pipeline(all, createGunzip(), () => undefined);
}

async function* noPieces(): AsyncGenerator<Uint8Array> {}

async function* andThen(first: Uint8Array, rest: AsyncIterator<Uint8Array>): AsyncGenerator<Uint8Array> {
  try {
    yield first;
    for (let next = await rest.next(); next.done !== true; next = await rest.next()) yield next.value;
  } finally {
    // Close the file if the consumer stops early.
    await rest.return?.();
  }
}

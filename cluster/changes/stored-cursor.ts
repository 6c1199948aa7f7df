// Fits a publication's cursor into the 128 KiB that NATS allows for a stream's metadata. Only the cursor of a table with
// thousands of fragments needs to be compressed.

import { deflateRawSync, inflateRawSync } from "node:zlib";
import { labels, type Metadata } from "./change-stream.js";

const maxPlainLength = 120 * 1024;
/** Not a character of base64url. */
const compressedPrefix = "~";

export function compressCursor(metadata: Metadata): Metadata {
  const cursor = metadata[labels.cursor] ?? "";
  if (cursor.length <= maxPlainLength) return metadata;
  const compressed = deflateRawSync(Buffer.from(cursor, "base64url")).toString("base64url");
  return { ...metadata, [labels.cursor]: compressedPrefix + compressed };
}

export function expandCursor(metadata: Metadata): Metadata {
  const stored = metadata[labels.cursor] ?? "";
  if (!stored.startsWith(compressedPrefix)) return metadata;
  const cursor = inflateRawSync(Buffer.from(stored.slice(compressedPrefix.length), "base64url"));
  return { ...metadata, [labels.cursor]: cursor.toString("base64url") };
}

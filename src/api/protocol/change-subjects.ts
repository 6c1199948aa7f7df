// Names the stream and the per-key subjects on which a table's changes are published.
// - Characters other than ASCII letters, digits, `-` and `_` are percent-encoded as UTF-8.
// - A composite key has one token per part. Keys that differ only in type, such as 1 and "1", share a subject.

import { toBase64 } from "../../data/query/base64.js";

export const changeStreamPrefix = "CHANGES_";

export function changeStreamOf(table: string): string {
  return `${changeStreamPrefix}${table}`;
}

export function changeSubjects(table: string): string {
  return `foreshard.changes.${table}.>`;
}

/**
 * Subjects for table events (no key has a `$`). `$begin` and `$ready` enclose all rows; `$lost` means that the message
 * with this number is sent again.
 */
export function changeNote(table: string, note: "begin" | "ready" | "lost"): string {
  return `foreshard.changes.${table}.$${note}`;
}

export function changeSubject(table: string, key: unknown): string {
  const parts = Array.isArray(key) ? key : [key];
  const tokens = parts.map(tokenOf).join(".");
  const isValid = tokens !== "" && tokens.length <= maxKeyLength;
  return `foreshard.changes.${table}.${isValid ? tokens : `${tokens.slice(0, maxKeyLength)}%`}`;
}

/** The server closes a connection that sends a protocol line of more than 4,096 bytes. */
const maxKeyLength = 3500;
const utf8 = new TextEncoder();

function tokenOf(part: unknown): string {
  // A subject token cannot be empty. A lone % stands for the empty string, since escaping never produces it.
  const text = textOf(part);
  if (text === "") return "%";
  return text.replace(/[^A-Za-z0-9_-]/gu, (letter) =>
    Array.from(utf8.encode(letter), (byte) => `%${byte.toString(16).toUpperCase().padStart(2, "0")}`).join(""),
  );
}

function textOf(part: unknown): string {
  if (part instanceof Date) return part.toISOString();
  return part instanceof Uint8Array ? toBase64(part) : String(part);
}

// Compares keys without knowing the key types of their table.

import { toHex } from "../../src/base/kernel/bytes.js";
import { parseInstant } from "../../src/data/table/instant.js";
import type { Key } from "./table-types.js";

/** Keys with the same text name the same row. */
export function keyText(key: Key): string {
  return partText(partsOf(key));
}

/** Keys that may name the same row have the same text: a table with date keys also accepts them as ISO strings. */
export function looseKeyText(key: Key): string {
  return partText(partsOf(key).map((part) => (typeof part === "string" ? (parseInstant(part) ?? part) : part)));
}

/** Formats a key for error messages. */
export function shownKey(key: Key): string {
  const shown = (part: unknown): string => (part instanceof Uint8Array ? `0x${toHex(part)}` : JSON.stringify(part));
  return partsOf(key).map(shown).join(" ");
}

function partsOf(key: Key): readonly unknown[] {
  return Array.isArray(key) ? key : [key];
}

function partText(part: unknown): string {
  if (Array.isArray(part)) return `[${part.map(partText).join()}]`;
  if (part instanceof Date) return `date(${part.getTime()})`;
  if (part instanceof Uint8Array) return `bytes(${part.join()})`;
  return typeof part === "string" ? JSON.stringify(part) : String(part);
}

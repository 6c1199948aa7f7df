// Documents that verify their own contents. The field `checksum` covers the table, the key, `head` and `tail`, so a
// damaged or misplaced document is recognized without a model. Other fields may change freely.

import { createHash } from "node:crypto";
import type { Key } from "../../../cluster/client/index.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import type { Random } from "../../../src/base/kernel/random.js";
import { pick } from "../workload/scenario.js";

export type Doc = Readonly<Record<string, unknown>>;

/** Contents have two parts, so that a document can also reach its size in two writes. */
export interface Contents {
  readonly head: unknown;
  readonly tail: readonly unknown[];
}

export const noContents: Contents = { head: "", tail: [] };

export function documentOf(table: string, key: Key, { head, tail }: Contents): Doc {
  return { checksum: checksumOf([table, key, head, tail]), head, tail };
}

export function isIntact(table: string, key: Key, { checksum, head, tail }: Doc): boolean {
  return checksum === checksumOf([table, key, head, tail]);
}

/** Contents whose document takes exactly `bytes` bytes, at least 100. */
export function contentsOfSize(random: Random, bytes: number): Contents {
  const head = unicodeText(random, bytes - 80);
  // The padding has under 32 bytes, so its header does not grow.
  const missing = bytes - pack(documentOf("", "", { head, tail: [""] })).length;
  return { head, tail: [unicodeText(random, missing)] };
}

/** Equal for equal values, whatever the order of their fields. It does not use the codecs under test. */
export function canonical(value: unknown): string {
  if (value instanceof Date) return `date(${value.getTime()})`;
  if (value instanceof Uint8Array) return `bytes(${Buffer.from(value).toString("hex")})`;
  if (Array.isArray(value)) return `[${value.map(canonical).join()}]`;
  if (typeof value !== "object" || value === null) return String(JSON.stringify(value));
  const fields = Object.entries(value).map(([name, field]) => `${JSON.stringify(name)}:${canonical(field)}`);
  return `{${fields.sort().join()}}`;
}

/** The beginning of a value in printable ASCII. */
export function excerpt(value: unknown): string {
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return canonical(value)
    .slice(0, 80)
    .replace(/[^ -~]/g, escaped)
    .slice(0, 80);
}

function checksumOf(value: unknown): string {
  return createHash("sha256").update(canonical(value)).digest("hex").slice(0, 32);
}

/** Characters that decoders, case folding, normalization or line-based formats treat specially. */
export const specialCharacters: readonly string[] = [
  0xfeff, 0xfffd, 0xfffe, 0xffff, 0x10ffff, 0xd7ff, 0xe000, 0x10000, 0x0, 0xa, 0xd, 0x20, 0x22, 0x5c, 0x7f, 0x80, 0x85,
  0xa0, 0xb5, 0xdf, 0xff, 0x130, 0x131, 0x301, 0x3c2, 0x1e9e, 0x200d, 0x2028, 0x202e, 0x212a, 0xfb03,
].map((point) => String.fromCodePoint(point));

/** The first code point that needs 1, 2, 3 and 4 bytes, and the end of Unicode. */
const widthStarts = [0, 0x80, 0x800, 0x10000, 0x110000];

/** Well-formed text of exactly `bytes` bytes that contains none of the characters in `excluded`. */
export function unicodeText(random: Random, bytes: number, excluded = ""): string {
  let text = "";
  for (let left = bytes; left > 0;) {
    const character = random.below(8) === 0 ? pick(random, specialCharacters) : anyCharacter(random);
    const size = Buffer.byteLength(character);
    if (size > left || !character.isWellFormed() || excluded.includes(character)) continue;
    text += character;
    left -= size;
  }
  return text;
}

/** A string key that takes `bytes` bytes when encoded, which adds a type and a terminator, and would escape a NUL. */
export function keyText(random: Random, bytes: number): string {
  return unicodeText(random, bytes - 2, "\0");
}

function anyCharacter(random: Random): string {
  const [from = 0, to = 0] = widthStarts.slice(random.below(4));
  return String.fromCodePoint(from + random.below(to - from));
}

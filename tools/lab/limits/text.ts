// Seeded text from all of Unicode, with an exact size in UTF-8.

import type { Random } from "../../../src/base/kernel/random.js";
import { pick } from "../workload/scenario.js";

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
  for (let left = bytes; left > 0; ) {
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

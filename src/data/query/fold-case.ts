// Case folding for filters, indexes and ordering. The result is stored in indexes, so a change requires a rebuild.
// - Strings are equal exactly when they are a canonical caseless match (The Unicode Standard, section 3.13): `ß` equals
//   `SS`, a composed accent equals a combining one, and `ı` is not `i`. Folding ignores the locale.
// - The result is composed (NFC), so `e` is not a prefix of `é` in either form.

import type { Value } from "./query.js";

const nonAscii = /[^\p{ASCII}]/u;
const withoutDotlessI = /[^ı]+/g;
/** Sorting combining marks takes quadratic time, so a run of this length is compared as it is. */
const longRunLength = 512;
const longRun = new RegExp(`((?<!\\p{M})\\p{M}{${longRunLength},})`, "u");
const rememberedCharacters = 1024 * 1024;
const entryOverhead = 16;
const lastCharacter = /\P{M}?\p{M}*$/u;

export const foldCase = remembering(foldWhole);

/** The work of `foldCase`; see `budget.ts`. */
export function foldSteps(text: string): number {
  return nonAscii.test(text) ? 10 + 3 * text.length : 1 + (text.length >> 5);
}

/** Each index of a table folds the same row, before and after a write, so the results for the latest rows are kept. */
export function remembering(fold: (text: string) => string): (text: string) => string {
  const known = new Map<string, string>();
  let size = 0;
  return (text) => {
    if (!nonAscii.test(text)) return fold(text);
    const found = known.get(text);
    if (found !== undefined) return found;
    if (size > rememberedCharacters) {
      known.clear();
      size = 0;
    }
    size += text.length + entryOverhead;
    const result = fold(text);
    known.set(text, result);
    return result;
  };
}

function foldWhole(text: string): string {
  if (!nonAscii.test(text)) return text.toLowerCase();
  if (text.length < longRunLength) return foldCanonically(text);
  return text
    .split(longRun)
    .map((piece, at) => (at % 2 === 0 ? foldCanonically(piece) : piece))
    .join("");
}

function foldCanonically(text: string): string {
  return foldLetters(text.normalize("NFD")).normalize("NFC");
}

/** Unicode's full case folding, without normalization. */
export function foldLetters(text: string): string {
  return text
    .toLowerCase()
    .replace(withoutDotlessI, (run) => run.toUpperCase().toLowerCase())
    .replaceAll("ς", "σ");
}

/** A prefix of the folded form of every string that satisfies the condition. */
export function foldedPrefix({ op, value }: { readonly op: string; readonly value: string }): string {
  if (op !== "prefix") return foldCase(value);
  // The last character may combine with what follows the prefix.
  const start = [...value.slice(0, longRunLength)].slice(0, longRunLength / 4).join("");
  return foldCase(start.normalize("NFC").replace(lastCharacter, ""));
}

/** The value as an index or an order compares it. */
export function comparedAs<V extends Value | undefined>(
  { caseInsensitive }: { readonly caseInsensitive?: boolean | undefined },
  value: V,
): V | Value {
  return caseInsensitive === true ? mapStrings(value, foldCase) : value;
}

/** Converts a string, or the strings in a list. */
export function mapStrings<V extends Value | undefined>(value: V, convert: (text: string) => string): V | Value {
  if (typeof value === "string") return convert(value);
  return Array.isArray(value) ? value.map((one) => (typeof one === "string" ? convert(one) : one)) : value;
}

// Case folding for filters, indexes and ordering. The result is stored in indexes, so it must not change.
// - Strings are equal exactly when they are under Unicode's full case folding: `ß` equals `SS`, and `ı` is not `i`.
// - Folding ignores locale and context, so the folded form of a prefix is a prefix of the folded string.

import type { Value } from "./query.js";

const nonAscii = /[^\p{ASCII}]/u;
const withoutDotlessI = /[^ı]+/g;

export function foldCase(text: string): string {
  const lower = text.toLowerCase();
  if (!nonAscii.test(lower)) return lower;
  return lower.replace(withoutDotlessI, (run) => run.toUpperCase().toLowerCase()).replaceAll("ς", "σ");
}

/** The value as an index or an order compares it. Folds a string, or the strings in a list. */
export function comparedAs<V extends Value | undefined>(
  { caseInsensitive }: { readonly caseInsensitive?: boolean | undefined },
  value: V,
): V | Value {
  if (caseInsensitive !== true) return value;
  return Array.isArray(value) ? value.map(foldString) : typeof value === "string" ? foldCase(value) : value;
}

function foldString(value: Value): Value {
  return typeof value === "string" ? foldCase(value) : value;
}

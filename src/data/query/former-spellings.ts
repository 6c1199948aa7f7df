// How releases up to 0.3 put text into indexes and claims. They did not normalize accents, their programs (but not their
// library) folded `ı` to `i`, and they sometimes dropped a leading U+FEFF from a long string.
// Until an index is marked `unicode`, writes use these spellings besides the current one. A new row therefore conflicts
// with rows that the rebuild has not reached, and processes of 0.3 still find it.

import type { IndexDef } from "../table/table.js";
import { foldLetters, mapStrings, remembering } from "./fold-case.js";
import { valueAt } from "./path.js";
import type { Document, Filter, Value } from "./query.js";

/** A row's value for each field of an index, as that index compares it. */
export type FieldValues = readonly (Value | undefined)[];

const mark = "\uFEFF";
/** The shortest text, in bytes, before which the mark was dropped. */
const longTextBytes = 62;
const utf8 = new TextEncoder();
const nonAscii = /[^\p{ASCII}]/u;
/** Two Greek punctuation marks are canonically equivalent to ASCII characters. */
const hasEquivalents = /[^\p{ASCII}]|[;`]/u;

const foldAsLibrary = remembering(foldLetters);
const foldAsPrograms = remembering((text) => foldAsLibrary(text).replaceAll("ı", "i"));

/** Each way in which an earlier release may have indexed the row. Empty for most rows, which all releases index alike. */
export function formerSpellings(index: IndexDef, document: Document): readonly FieldValues[] {
  const { fields, caseInsensitive } = index;
  if (!hasString(index, document, caseInsensitive ? isNonAscii : losesMark)) return [];
  const folds = caseInsensitive ? [foldAsLibrary, foldAsPrograms] : [String];
  const decoders = hasString(index, document, losesMark) ? [String, withoutMark] : [String];
  return folds.flatMap((fold) =>
    decoders.map((decode) => fields.map((field) => mapStrings(valueAt(document, field), (text) => fold(decode(text))))),
  );
}

/** The spelling that a library of 0.3 looks up while its view predates the upgrade. */
function librarySpelling({ fields }: IndexDef, document: Document): FieldValues {
  return fields.map((field) => mapStrings(valueAt(document, field), foldAsLibrary));
}

/** The former spellings that a row claims even after the rebuild, because libraries of 0.3 may still be connected. */
export function lastingSpellings(index: IndexDef, document: Document): readonly FieldValues[] {
  return index.caseInsensitive && hasString(index, document, isNonAscii) ? [librarySpelling(index, document)] : [];
}

/** Whether a row with these values may lack its claims, or have a duplicate, until the index is rebuilt. */
export function needsRecheck(index: IndexDef, document: Document): boolean {
  if (index.unicode) return false;
  return hasMarkedName(index) || hasString(index, document, (text) => index.caseInsensitive === true || isLong(text));
}

/** Whether the entries of an earlier release lead to all rows that match the filter. */
export function findsAllBeforeRebuild(index: IndexDef, filter: Filter): boolean {
  if ("all" in filter) return filter.all.every((part) => findsAllBeforeRebuild(index, part));
  if (!("field" in filter) || !index.fields.some(([name]) => name === filter.field[0])) return true;
  if ("of" in filter) return false;
  const isEquality = filter.op === "eq" || filter.op === "ieq" || filter.op === "in";
  const isAffected = (text: string): boolean =>
    !isEquality || isLong(text) || (index.caseInsensitive === true && hasEquivalents.test(text));
  return !hasMarkedName(index) && !someString(filter.op === "in" ? filter.values : filter.value, isAffected);
}

function isNonAscii(text: string): boolean {
  return nonAscii.test(text);
}

function isLong(text: string): boolean {
  return text.length >= longTextBytes || (isNonAscii(text) && utf8.encode(text).length >= longTextBytes);
}

function losesMark(text: string): boolean {
  return text.startsWith(mark) && isLong(text.slice(1));
}

function withoutMark(text: string): string {
  return losesMark(text) ? text.slice(1) : text;
}

/** Whether a field name may have lost the mark, in the definition or in a row. */
function hasMarkedName({ fields }: IndexDef): boolean {
  return fields.some((path) => path.some(isLong));
}

function hasString({ fields }: IndexDef, document: Document, test: (text: string) => boolean): boolean {
  return fields.some((field) => someString(valueAt(document, field), test));
}

function someString(value: Value | undefined, test: (text: string) => boolean): boolean {
  if (typeof value === "string") return test(value);
  return Array.isArray(value) && value.some((one) => typeof one === "string" && test(one));
}

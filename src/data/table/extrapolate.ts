// Extrapolates a growing key linearly, in the first part in which two of its values differ.
// The result is a range bound: it keeps what precedes that part, and omits what follows.

import { toHex } from "../../base/kernel/bytes.js";
import type { KeyValue } from "./table.js";

const decimal = "0123456789";
const hex = `${decimal}abcdef`;
const letters = "abcdefghijklmnopqrstuvwxyz";
const crockford = decimal + letters.replace(/[ilou]/g, "");
/** Smallest first: hexadecimal, ULID, base 36 and KSUID. */
const alphabets = [
  ...[hex, crockford, decimal + letters].flatMap((digits) => [digits, digits.toUpperCase()]),
  decimal + letters.toUpperCase() + letters,
];

/** ISO 8601 from a day to milliseconds, with other separators or none. */
const timestamp =
  /(?<!\d)(?:19|20)\d\d[-/]?(?:0[1-9]|1[0-2])[-/]?(?:0[1-9]|[12]\d|3[01])(?:[-/T _]?(?:[01]\d|2[0-3])(?:[-:]?[0-5]\d(?:[-:]?[0-5]\d(?:\.?\d{3})?)?)?)?/g;
/** The unit of a timestamp by its number of digits. */
const unitsMs: Readonly<Record<number, number>> = { 8: 86_400_000, 10: 3_600_000, 12: 60_000, 14: 1000 };
/** The time in a UUID of version 7, or a word. */
const word = /[\da-f]{8}-[\da-f]{4}(?=-)|[\da-z]+/gi;

/** The bound that lies `factor` times the distance between the keys beyond `later`; undefined if there is none. */
export function extrapolateKey(
  earlier: readonly KeyValue[],
  later: readonly KeyValue[],
  factor: number,
): KeyValue[] | undefined {
  const at = later.findIndex((part, index) => JSON.stringify(part) !== JSON.stringify(earlier[index]));
  const next = extrapolateValue(earlier[at], later[at], factor);
  return next === undefined ? undefined : [...later.slice(0, at), next];
}

function extrapolateValue(a: KeyValue | undefined, b: KeyValue | undefined, factor: number): KeyValue | undefined {
  if (typeof a === "number" && typeof b === "number") return extrapolateNumber(a, b, factor);
  if (typeof a === "string" && typeof b === "string") return extrapolateText(a, b, factor);
  if (a instanceof Date && b instanceof Date) return extrapolateTime(a.getTime(), b.getTime(), factor, 1);
  if (Array.isArray(a) && Array.isArray(b)) return extrapolateKey(a, b, factor);
  if (!(a instanceof Uint8Array && b instanceof Uint8Array)) return undefined;
  const pairs = extrapolateDigits(toHex(a), toHex(b), factor, hex)?.match(/../g);
  return pairs ? Uint8Array.from(pairs, (pair) => Number.parseInt(pair, 16)) : undefined;
}

function extrapolateNumber(a: number, b: number, factor: number): number | undefined {
  const next = b + (b - a) * factor;
  if (!Number.isFinite(next) || next <= b) return undefined;
  return Number.isInteger(a) && Number.isInteger(b) ? Math.ceil(next) : next;
}

function extrapolateTime(aMs: number, bMs: number, factor: number, unitMs: number): Date | undefined {
  const next = new Date((extrapolateNumber(aMs / unitMs, bMs / unitMs, factor) ?? Number.NaN) * unitMs);
  return next.getUTCFullYear() <= 9999 ? next : undefined;
}

function extrapolateText(a: string, b: string, factor: number): string | undefined {
  let differsAt = 0;
  while (differsAt < b.length && a[differsAt] === b[differsAt]) differsAt++;
  for (const pattern of [timestamp, word]) {
    const [from, to] = [a, b].map((text) =>
      [...text.matchAll(pattern)].find(({ 0: found, index }) => index <= differsAt && differsAt < index + found.length),
    );
    if (from === undefined || to === undefined || from.index !== to.index) continue;
    const next = (pattern === timestamp ? extrapolateTimestamp : extrapolateWord)(from[0], to[0], factor);
    if (next !== undefined) return b.slice(0, to.index) + next;
  }
  return undefined;
}

function extrapolateTimestamp(a: string, b: string, factor: number): string | undefined {
  const digitsOf = (text: string): string => text.replace(/\D/g, "");
  const timeOf = (text: string): number => Date.parse(fill("0000-00-00T00:00:00.000Z", /0/g, digitsOf(text)));
  const next = extrapolateTime(timeOf(a), timeOf(b), factor, unitsMs[digitsOf(b).length] ?? 1);
  return next && fill(b, /\d/g, digitsOf(next.toISOString()));
}

function extrapolateWord(a: string, b: string, factor: number): string | undefined {
  const [label, otherLabel] = [a, b].map((text) => /^([a-z]*)\d+$/i.exec(text)?.[1]);
  if (label !== undefined && label === otherLabel) {
    const number = extrapolateDigits(a.slice(label.length), b.slice(label.length), factor, decimal);
    return number && label + number;
  }
  const [from, to] = [a.replace("-", ""), b.replace("-", "")];
  const alphabet = alphabets.find((digits) => [...from, ...to].every((digit) => digits.includes(digit)));
  const next = alphabet && extrapolateDigits(from, to, factor, alphabet);
  return next && fill(b, /[^-]/g, next);
}

/** Digits are aligned on the left, as in key order. Returns undefined if the result needs more of them than `b`. */
function extrapolateDigits(a: string, b: string, factor: number, alphabet: string): string | undefined {
  const base = BigInt(alphabet.length);
  const numberOf = (text: string): bigint =>
    [...b].reduce((sum, _, at) => sum * base + BigInt(alphabet.indexOf(text[at] ?? "0")), 0n);
  const [from, to] = [numberOf(a), numberOf(b)];
  if (to <= from) return undefined;
  let rest = to + ((to - from) * BigInt(Math.ceil(factor * 1000)) + 999n) / 1000n;
  let digits = "";
  for (; digits.length < b.length; rest /= base) digits = alphabet[Number(rest % base)] + digits;
  return rest === 0n ? digits : undefined;
}

function fill(template: string, places: RegExp, digits: string): string {
  let at = 0;
  return template.replace(places, () => digits[at++] ?? "0");
}

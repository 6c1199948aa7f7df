// Parses user-supplied JSON. Syntax errors give a position and never quote the input, which may contain a password. A
// number that would lose digits is either rejected or returned as a BigInt for the caller to handle.

import { losesDigits, roundsDigits } from "./number.js";
import { type Parsed, type ParseError, parsed, parseError } from "./parsed.js";

/** Like `JSON.parse`, but rejects numbers that would lose digits. */
export function readJson(text: string): Parsed<unknown> {
  const lost = lostNumber(text);
  if (lost === undefined) return parseJson(text);
  return parseError(
    `${text.slice(lost.from, lost.to)} has more digits than a 64-bit float can represent; store it as a string`,
  );
}

/** Like `readJson`, but returns oversized integers as BigInt, as msgpack does, so a later error can name the field. */
export function readJsonWithBigInts(text: string): Parsed<unknown> {
  let lost = lostNumber(text);
  if (lost === undefined) return parseJson(text);
  // Choose a placeholder name that does not occur in the input.
  let name = "$whole";
  while (text.includes(name)) name += "$";
  let changed = "";
  let done = 0;
  for (; lost !== undefined; lost = lostNumber(text, done)) {
    const whole = text.slice(lost.from, lost.to).replace(/\..*$/, "");
    changed += `${text.slice(done, lost.from)}{"${name}":"${whole}"}`;
    done = lost.to;
  }
  const read = parseJson(changed + text.slice(done), (_name, value) => bigIntOf(value, name));
  return read.ok ? read : mistakeIn(text);
}

function bigIntOf(value: unknown, name: string): unknown {
  if (typeof value !== "object" || value === null || !Object.hasOwn(value, name)) return value;
  return BigInt(String(Object.values(value)[0]));
}

function parseJson(text: string, reviver?: (name: string, value: unknown) => unknown): Parsed<unknown> {
  try {
    const value: unknown = JSON.parse(text, reviver);
    return parsed(value);
  } catch {
    return mistakeIn(text);
  }
}

/** Fast path: only a run of 16 digits needs a closer check. Without a quantifier, the search skips most characters. */
const longDigits = new RegExp("\\d".repeat(16));

/** Fast path: only a long mantissa or a tiny magnitude can be rounded. */
const longMantissa = new RegExp("[\\d.]".repeat(16));
const tinyMagnitude = /\d[eE]-\d\d\d/;

interface Span {
  readonly from: number;
  readonly to: number;
}

/** The first number that `readJsonWithBigInts` rounds, as the text spells it. */
export function firstRoundedNumber(text: string): string | undefined {
  if (!longMantissa.test(text) && !tinyMagnitude.test(text)) return undefined;
  const found = findNumber(text, 0, (number) => roundsDigits(number) && !losesDigits(number));
  return found === undefined ? undefined : text.slice(found.from, found.to);
}

function lostNumber(text: string, from = 0): Span | undefined {
  if (!longDigits.test(text)) return undefined;
  return findNumber(text, from, (number) => number.length > 15 && losesDigits(number));
}

/** Finds the first matching number outside strings. `from` must not be inside a string. */
function findNumber(text: string, from: number, matches: (number: string) => boolean): Span | undefined {
  for (let at = from; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === quote) at = stringEnd(text, at) - 1;
    else if (isDigit(code)) {
      const start = text.charAt(at - 1) === "-" ? at - 1 : at;
      while (numberPart.test(text.charAt(at + 1))) at++;
      if (matches(text.slice(start, at + 1))) return { from: start, to: at + 1 };
    }
  }
  return undefined;
}

const numberPart = /[\d.eE+-]/;
const quote = 0x22;
const backslash = 0x5c;

function isDigit(code: number): boolean {
  return code >= 0x30 && code <= 0x39;
}

/** The offset after the closing quote, or the text's length if the string is unterminated. */
function stringEnd(text: string, from: number): number {
  for (let at = from + 1; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === backslash) at++;
    else if (code === quote) return at + 1;
  }
  return text.length;
}

type Wanted = "value" | "value or ]" | "name" | "name or }" | "colon" | "comma";

const wantedWords: { readonly [W in Wanted]: string } = {
  value: "a value",
  "value or ]": "a value or ]",
  name: "a property name in double quotes",
  "name or }": "a property name in double quotes, or }",
  colon: "a colon",
  comma: "a comma or the closing bracket",
};

const blank = /[ \t\r\n]*/y;
const scalar = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null/y;

/** Locates the first syntax error and describes what was expected. */
function mistakeIn(text: string): ParseError {
  const open: ("{" | "[")[] = [];
  let wanted: Wanted = "value";
  let at = 0;
  for (;;) {
    at = matched(blank, text, at);
    const sign = text.charAt(at);
    const inner = open.at(-1);
    const closes = (sign === "}" && inner === "{") || (sign === "]" && inner === "[");
    if (wanted === "comma" && inner === undefined) return placed(text, at, "the end of the input");
    if (closes && (wanted === "comma" || wanted === "value or ]" || wanted === "name or }")) {
      open.pop();
      wanted = "comma";
      at++;
    } else if (wanted === "comma" || wanted === "colon") {
      if (sign !== (wanted === "comma" ? "," : ":")) return placed(text, at, wantedWords[wanted]);
      wanted = wanted === "comma" && inner === "{" ? "name" : "value";
      at++;
    } else if (sign === '"') {
      const end = stringEnd(text, at);
      if (!isString(text.slice(at, end))) return placed(text, at, "a string on one line, closed by a double quote");
      wanted = wanted.startsWith("name") ? "colon" : "comma";
      at = end;
    } else if (wanted.startsWith("name")) return placed(text, at, wantedWords[wanted]);
    else if (sign === "{" || sign === "[") {
      open.push(sign);
      wanted = sign === "{" ? "name or }" : "value or ]";
      at++;
    } else {
      const end = matched(scalar, text, at);
      if (end === at) return placed(text, at, wantedWords[wanted]);
      wanted = "comma";
      at = end;
    }
  }
}

function matched(pattern: RegExp, text: string, at: number): number {
  pattern.lastIndex = at;
  return pattern.test(text) ? pattern.lastIndex : at;
}

function isString(text: string): boolean {
  try {
    return typeof JSON.parse(text) === "string";
  } catch {
    return false;
  }
}

function placed(text: string, at: number, wanted: string): ParseError {
  const before = text.slice(0, at).split("\n");
  const place = `line ${before.length}, column ${(before.at(-1) ?? "").length + 1}`;
  if (text.trim() === "") return parseError("the input is empty");
  if (/^(?:\/[/*]|#)/.test(text.slice(at, at + 2))) return parseError(`${place}: JSON does not allow comments`);
  if (wanted.startsWith("a value") && /^[-+]?(?:nan|inf|infinity)\b/i.test(text.slice(at, at + 10)))
    return parseError(`${place}: JSON does not allow NaN or Infinity; write null, or put it in double quotes`);
  if (/^[}\]]/.test(text.charAt(at)) && /,\s*$/.test(text.slice(0, at)))
    return parseError(`${place}: trailing comma before this bracket`);
  return parseError(`${place}: invalid JSON, expected ${wanted}`);
}

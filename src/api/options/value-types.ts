// The types of values that start options take. Each accepts the text of a command line and the values of a JSON or
// YAML file. Error messages leave out the option's name, which the decoder puts in front.

import * as z from "zod";
import { isName } from "../../base/names/subjects.js";
import { readBoolean } from "../../base/text/boolean.js";
import { readDuration } from "../../base/text/duration.js";
import { localPathError } from "../../base/text/local-path.js";
import { readSize } from "../../base/text/size.js";
import type { CapacityLimit } from "../../prediction/load/capacity-limit.js";
import { userOptions } from "./users.js";

type JsonSchema = Readonly<Record<string, unknown>>;

export interface ValueType<T = unknown> {
  /** Stands for the value in `--help`. Empty for a flag without a value. */
  readonly placeholder: string;
  /** The allowed values, for the reference, unless the placeholder says it all. */
  readonly range?: string;
  readonly decoder: z.ZodType<T>;
  /** The usual form in a configuration file. The decoder accepts further spellings. Default: that of the decoder. */
  readonly json?: JsonSchema;
  /** The value of an option that is not given and has no default. */
  readonly absent?: T;
}

export interface ListType<T> extends ValueType<T[]> {
  readonly absent: T[];
}

/** `read` returns undefined for a value that is not what `rule` describes. */
function decoderOf<T>(rule: string, read: (given: unknown) => T | undefined): z.ZodType<T> {
  return z.unknown().transform((input, { issues }) => {
    const value = read(input);
    if (value === undefined) issues.push({ code: "custom", input, message: `must be ${rule}` });
    return value ?? z.NEVER;
  });
}

function numberIn(given: unknown, read: (text: string) => number | undefined = Number): number {
  if (typeof given === "number") return given;
  return (typeof given === "string" && given.trim() !== "" ? read(given) : undefined) ?? Number.NaN;
}

function within(value: number, min: number, max: number): number | undefined {
  return Number.isInteger(value) && value >= min && value <= max ? value : undefined;
}

export function whole(minimum: number, maximum: number, placeholder = "count"): ValueType<number> {
  const range = `${minimum} to ${maximum}`;
  const decoder = decoderOf(`a whole number from ${range}`, (given) => within(numberIn(given), minimum, maximum));
  return { placeholder, range, decoder, json: { type: "integer", minimum, maximum } };
}

/** A count in which 0 stands for no limit, and decodes to undefined. */
export function limit(maximum: number): ValueType<number | undefined> {
  const count = whole(0, maximum);
  return { ...count, decoder: count.decoder.transform((value) => value || undefined) };
}

/** Decodes to bytes, and `off` to 0. A number is taken as bytes. */
export function sizeOrOff(min: string, max: string, example: string): ValueType<number> {
  const range = `${min} to ${max}, or off`;
  const decoder = decoderOf(`from ${range}, such as ${example}`, (given) =>
    readBoolean(String(given)) === false
      ? 0
      : within(numberIn(given, readSize), readSize(min) ?? 0, readSize(max) ?? 0),
  );
  return { placeholder: "size", range, decoder, json: { anyOf: [{ type: "string" }, { type: "integer" }] } };
}

/** Decodes to milliseconds. A number in a file is taken as milliseconds. */
export function duration(min: string, max: string, example: string): ValueType<number> {
  const [minimum, maximum, range] = [readDuration(min), readDuration(max), `${min} to ${max}`];
  const decoder = decoderOf(`from ${range}, such as ${example}`, (given) =>
    within(Math.round(numberIn(given, readDuration)), minimum, maximum),
  );
  const json = { anyOf: [{ type: "string" }, { type: "number", minimum, maximum }] };
  return { placeholder: "time", range, decoder, json };
}

/** YAML may turn `on` and `off` into booleans. */
function asWord(given: unknown): unknown {
  return typeof given === "boolean" ? (given ? "on" : "off") : given;
}

export function oneOf<const T extends string | number>(choices: readonly T[]): ValueType<T> {
  const decoder = decoderOf(choices.join(" or "), (given) =>
    choices.find((choice) => choice === asWord(given) || choice === numberIn(given)),
  );
  return { placeholder: choices.join("|"), decoder, json: { enum: choices } };
}

function booleanIn(given: unknown): boolean | undefined {
  if (typeof given === "string") return readBoolean(given);
  return typeof given === "boolean" ? given : undefined;
}

export const flag: ValueType<boolean> = {
  placeholder: "",
  decoder: decoderOf("true or false", booleanIn),
  json: { type: "boolean" },
};

export const onOrOff: ValueType<boolean> = {
  placeholder: "on|off",
  decoder: decoderOf("on or off", booleanIn),
  json: { enum: [true, false, "on", "off"] },
};

export function text(placeholder: string): ValueType<string> {
  const decoder = z.string({ error: "must be text" }).min(1, { error: "must not be empty" });
  return { placeholder, decoder, json: { type: "string", minLength: 1 } };
}

export function textOrOff(placeholder: string): ValueType<string> {
  const plain = text(placeholder);
  return { ...plain, decoder: z.preprocess(asWord, plain.decoder) };
}

export function path(placeholder: string): ValueType<string> {
  const plain = text(placeholder);
  const errorOf = (given: unknown): string | undefined => localPathError("", String(given))?.trimStart();
  const decoder = plain.decoder.refine((given) => errorOf(given) === undefined, {
    error: ({ input }) => errorOf(input),
  });
  return { ...plain, decoder };
}

function matching(isValid: (text: string) => boolean): (given: unknown) => string | undefined {
  return (given) => (typeof given === "string" && isValid(given) ? given : undefined);
}

/** Reads an array, a single value, or text with commas between the values. */
function listIn<T>(given: unknown, read: (item: unknown) => T | undefined): T[] | undefined {
  const items: unknown[] = typeof given === "string" ? given.split(",").map((item) => item.trim()) : [given].flat();
  const values = items.map(read).filter((value) => value !== undefined);
  return values.length > 0 && values.length === items.length ? values : undefined;
}

function listOf<T>(placeholder: string, rule: string, read: (item: unknown) => T | undefined): ListType<T> {
  const decoder = decoderOf(rule, (given) => listIn(given, read));
  return { placeholder, decoder, json: oneOrMore({ type: "string" }), absent: [] };
}

function oneOrMore(items: JsonSchema): JsonSchema {
  return { anyOf: [items, { type: "array", items, minItems: 1 }] };
}

const nameRule = "(a letter, then letters, digits, _ or -)";

export function name(maxLength: number): ValueType<string> {
  const read = matching((given) => isName(given) && given.length <= maxLength);
  return { ...text("name"), decoder: decoderOf(`a name ${nameRule} of at most ${maxLength} letters`, read) };
}

export const names = listOf("names", `names ${nameRule}, with commas between them`, matching(isName));

export const addresses = listOf(
  "addresses",
  "addresses as host:port, with commas between them",
  matching((address) => /^[A-Za-z0-9.-]+:\d{1,5}$/.test(address)),
);

export function httpUrl(rule: string): ValueType<string> {
  const read = matching((url) => URL.canParse(url) && ["http:", "https:"].includes(new URL(url).protocol));
  return { ...text("url"), decoder: decoderOf(rule, read) };
}

export const capacities: ListType<CapacityLimit> = {
  ...listOf(
    "limit",
    "queries per second (such as 500) or a share of one core (such as 50%), for all nodes or with commas for each",
    capacityIn,
  ),
  json: oneOrMore({ anyOf: [{ type: "string" }, { type: "number" }] }),
};

function capacityIn(given: unknown): CapacityLimit | undefined {
  if (typeof given !== "string" && typeof given !== "number") return undefined;
  const [, amount, percent] = /^(\d+(?:\.\d+)?)(%?)$/.exec(String(given).trim()) ?? [];
  const value = Number(amount);
  if (percent === "%") return value >= 1 && value <= 100 ? { kind: "cpu", share: value / 100 } : undefined;
  return value >= 1 && value <= 10_000_000 ? { kind: "queries", perSecond: value } : undefined;
}

/** Data is kept until it reaches either limit. */
export interface Retention {
  readonly bytes?: number;
  readonly ms?: number;
}

export const retention: ValueType<Retention> = {
  placeholder: "size,time",
  range: "16MiB or more; 1s to 366d",
  decoder: decoderOf("a size of at least 16MiB, a time from 1s to 366d, or both, such as 20GiB,24h", (given) => {
    const parts = listIn(given, retentionIn);
    const merged: Retention = Object.assign({}, ...(parts ?? []));
    return Object.keys(merged).length === parts?.length ? merged : undefined;
  }),
  json: oneOrMore({ type: "string" }),
};

/** `30m` is half an hour, and `30M` is a size. */
function retentionIn(given: unknown): Retention | undefined {
  if (typeof given !== "string") return undefined;
  const ms = given.endsWith("M") ? undefined : within(Math.round(readDuration(given)), 1000, readDuration("366d"));
  if (ms !== undefined) return { ms };
  const bytes = within(numberIn(given, readSize), 16 * 2 ** 20, Number.MAX_SAFE_INTEGER);
  return bytes === undefined || /[\dm]$/.test(given) ? undefined : { bytes };
}

export const users: ListType<z.output<typeof userOptions>[number]> = {
  placeholder: "list",
  decoder: userOptions,
  absent: [],
};

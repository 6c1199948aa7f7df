// The costliest legal requests that are known, each with the row on which it is costly.

import type { Fields } from "../../../../src/base/kernel/fields.js";
import type { Document } from "../../../../src/data/query/query.js";

export const times = <T>(length: number, make: (at: number) => T): T[] => Array.from({ length }, (_, at) => make(at));
const named = <T>(length: number, make: (at: number) => T): Record<string, T> =>
  Object.fromEntries(times(length, (at) => [`f${at}`, make(at)]));
const anyOf = (length: number, make: (at: number) => unknown): Fields => ({ $or: times(length, make) });

const numbers = times(16_000, (at) => at);
const marks = `a${"\u0301\u0323".repeat(255)}`.repeat(240);
const letters = "a".repeat(250_000);

/** None of these matches its row. */
export const costlyFilters: Readonly<Record<string, readonly [Document, Fields]>> = {
  "Russian text": [{ v: "Привет, мир! ".repeat(10_000) }, anyOf(250, (at) => ({ v: { icontains: `ж${at}` } }))],
  "combining marks": [{ v: marks }, anyOf(250, (at) => ({ v: { ieq: `ж${at}` } }))],
  "short parts": [{ v: letters }, anyOf(250, (at) => ({ v: { contains: `a${at}` } }))],
  "a long part": [{ v: letters }, { v: { contains: `${"a".repeat(60_000)}b${"a".repeat(60_000)}` } }],
  "longer parts": [{ v: letters }, anyOf(250, (at) => ({ v: { contains: `${"a".repeat(4 * at)}b` } }))],
  "parts in many strings": [
    { v: times(3900, () => "a".repeat(64)) },
    { v: { some: anyOf(250, (at) => ({ icontains: `aa${at}` })) } },
  ],
  "long beginnings": [
    { v: times(250, () => "ж".repeat(500)) },
    { v: { some: anyOf(250, (at) => ({ lt: `${"ж".repeat(499)}${at}` })) } },
  ],
  "long ASCII beginnings": [
    { v: times(250, () => "a".repeat(1000)) },
    { v: { some: anyOf(250, (at) => ({ lt: `${"a".repeat(999)}${at}` })) } },
  ],
  "long bytes": [
    { v: times(250, () => new Uint8Array(1000).fill(1)) },
    { v: { some: anyOf(250, () => ({ lt: new Uint8Array(1000).fill(1) })) } },
  ],
  "many dates": [
    { v: numbers.map((at) => new Date(at)) },
    { v: { some: anyOf(250, (at) => ({ lt: new Date(-at) })) } },
  ],
  "many texts": [
    { v: numbers.map((at) => `abcdefghi${at}`) },
    { v: { some: anyOf(250, () => ({ lt: "abcdefghi" })) } },
  ],
  "many prefixes": [
    { v: numbers.map((at) => `Жbcdefg${at}`) },
    { v: { some: anyOf(250, (at) => ({ iprefix: `жbcdefgh${at}` })) } },
  ],
  "many lists": [{ v: numbers.map(() => []) }, { v: { some: anyOf(250, (at) => ({ icontains: `${at}` })) } }],
  "missing fields": [{ v: numbers.map(() => ({})) }, { v: { some: anyOf(250, (at) => ({ [`f${at}`]: 1 })) } }],
  "many strings": [{ v: numbers.map((at) => `Ж${at}`) }, anyOf(250, (at) => ({ v: { icontains: `я${at}` } }))],
  "many elements": [{ v: numbers }, { v: { some: anyOf(250, (at) => ({ lt: -at })) } }],
  "many objects": [{ v: numbers.map(() => ({})) }, { v: { some: anyOf(250, () => ({ lt: {} })) } }],
  "a wide object": [{ v: named(16_000, (at) => at) }, anyOf(125, (at) => ({ v: { eq: { a: at } } }))],
  "many fields": [named(16_000, (at) => at), anyOf(250, (at) => ({ [`g${1000 + at}`]: 1 }))],
};

export const costlyChanges: Readonly<Record<string, readonly [Document, Fields]>> = {
  remove: [{ v: numbers }, { v: { remove: numbers.map((at) => -1 - at) } }],
  distinct: [{ v: numbers }, { v: { append: numbers, distinct: true } }],
  "remove in each": [{ v: times(8000, () => [0]) }, { v: { each: { $: { remove: numbers.map((at) => at + 1) } } } }],
  "many fields": [named(16_000, (at) => at), named(256, () => ({ add: 1 }))],
  "least in each": [{ v: numbers.map(() => ({})) }, { v: { each: { $: { least: named(16_000, (at) => at) } } } }],
  where: [{ v: numbers }, { v: { removeWhere: anyOf(250, (at) => ({ lt: -at })) } }],
};

const day = 86_400_000;
const zoned = times(8, (at) => ({ field: "v", bucket: "year", timeZone: "Europe/Oslo", as: `y${at}`, each: at === 0 }));

export const costlyAggregates: Readonly<Record<string, readonly [Document, Fields]>> = {
  "many sums": [
    { v: numbers.map((at) => at % 2) },
    { groupBy: [{ field: "v", each: true }], aggregates: times(64, (at) => ({ fn: "sum", field: "v", as: `s${at}` })) },
  ],
  "time zones": [{ v: numbers.map((at) => new Date(at * 2 * day)) }, { groupBy: zoned, aggregates: [{ fn: "count" }] }],
  "wide extremes": [
    { v: named(16_000, (at) => at) },
    { aggregates: times(64, (at) => ({ fn: "max", field: "v", as: `m${at}` })) },
  ],
};

/** It accepts `schemaRow`, at just below the limit for one document. */
export const costlySchema = { properties: { v: { items: { anyOf: times(400, (at) => ({ maximum: at })) } } } };
export const schemaRow = { v: times(40, () => 399) };

/** Each gives `indexedRow` the most entries that a row can have. */
export const costlyIndexes = times(16, (at) => ({ name: `i${at}`, fields: ["v", `f${at}`], caseInsensitive: true }));
export const indexedRow = { v: times(64, (at) => at) };

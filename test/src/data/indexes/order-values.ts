// Random documents and ordered queries that cover every type, long strings, lists and missing fields.

import type { Random } from "../../../../src/base/kernel/random.js";
import { pick } from "../../../../tools/lab/workload/scenario.js";

/** Keys of values with these prefixes end just before, at and after the length of an index entry. */
const stems = [220, 221, 222, 223, 300].map((length) => "x".repeat(length));
const strings = ["", "a", "A", "ab", "B", "b\u0000", "É", "é", "\u{10000}", "\ue000"];
const scalars: readonly unknown[] = [
  ...[false, true, -1e300, -1, 0, 1, 1, 2, 2, 2, 2.5, new Date(-1), new Date(7)],
  ...[Uint8Array.of(), Uint8Array.of(0, 1), new Uint8Array(200), new Uint8Array(201)],
  ...strings,
  ...stems.flatMap((stem) => [stem, `${stem}a`, `${stem}B`, `${stem}é`]),
];
const longList = Array.from({ length: 70 }, (_, at) => at);
const others: readonly unknown[] = [undefined, null, [], [1, "a"], longList, { a: 1 }];

export function drawDocument(random: Random): Record<string, unknown> {
  const fields = {
    v: pick(random, random.next() < 0.8 ? scalars : others),
    g: pick(random, ["p", "p", "P", "q", ["p"], undefined]),
    w: pick(random, [1, 2, [1, 2], longList, undefined]),
  };
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}

export function drawFilter(random: Random): object {
  const bound = (): object => ({ [pick(random, ["lt", "le", "gt", "ge", "eq", "ne"])]: pick(random, scalars) });
  const text = pick(random, [...strings, ...stems]);
  const onValue = pick(random, [
    ...[{}, {}, {}, { v: bound() }, { v: { ...bound(), ...bound() } }, { v: null }, { v: { ge: null } }],
    ...[{ v: { prefix: text } }, { v: { iprefix: text } }, { v: { ieq: text } }, { v: { contains: 1 } }],
    ...[{ v: { in: [pick(random, scalars), pick(random, [null, 2, "B"])] } }, { v: { exists: false } }],
  ]);
  return { ...onValue, ...pick(random, [{}, {}, { g: "p" }, { g: { ieq: "P" } }, { g: { contains: "p" } }, { w: 1 }]) };
}

export const indexShapes = [["v"], ["g", "v"], ["v", "w"], ["g", "v", "w"], ["g"]];

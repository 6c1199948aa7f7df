// Random documents with lists, and random queries on them. Every field sometimes has another type or is missing, and a
// few values are too long, or a few lists have too many elements, for an index.

import type { Random } from "../../../src/base/kernel/random.js";
import type { Doc, OrderBy } from "./order-model.js";
import { pick } from "./scenario.js";

const long = "x".repeat(230);
const numbers = [-1.5, 0, 1, 2, 2, 3, 4];
const words = ["bedroom", "bedroom", "Bedroom", "bath", "bed", "Sunny Cabin", "café", "", `${long}a`, `${long}B`];
const fragments = ["bed", "BED", "room", "cabin", "CAFÉ", "Bedroom", "b", "", `${long}b`, long];
const rare = [true, false, new Date(5), new Date(9), Buffer.of(1), Buffer.of(200)];
const scalars = [...numbers, ...words, ...rare];
const containers = [[], [1, "bed"], { size: 1 }];

/** The usual values of each path, by its last name. */
function usualValues(path: string): readonly unknown[] {
  return /(title|city|kind|tags|extras)$/.test(path) ? words : numbers;
}

function drawValue(random: Random, path: string): unknown {
  return pick(random, random.next() < 0.8 ? usualValues(path) : [...scalars, null, null, ...containers]);
}

function drawObject(random: Random, fields: Readonly<Record<string, () => unknown>>): Doc {
  return Object.fromEntries(
    Object.entries(fields).flatMap(([name, draw]) => (random.next() < 0.9 ? [[name, draw()]] : [])),
  );
}

function drawList(random: Random, drawElement: () => unknown): unknown {
  const draw = (): unknown => {
    const chance = random.next();
    return chance < 0.86 ? drawElement() : chance < 0.93 ? [drawElement()] : pick(random, [null, 2, "bed"]);
  };
  return random.next() < 0.1 ? drawElement() : Array.from({ length: random.below(4) }, draw);
}

export function drawListing(random: Random): Doc {
  const value = (path: string) => () => drawValue(random, path);
  const room = (): Doc =>
    drawObject(random, {
      ...{ kind: value("kind"), beds: value("beds"), extras: () => drawList(random, value("extras")) },
      windows: () => drawList(random, () => ({ size: drawValue(random, "size") })),
    });
  const address = (): Doc => drawObject(random, { city: value("city") });
  const many = Array.from({ length: 70 }, (_, at) => at);
  return drawObject(random, {
    ...{ rating: value("rating"), title: value("title"), tags: () => drawList(random, value("tags")) },
    price: () => (random.next() < 0.02 ? many : drawValue(random, "price")),
    address: () => (random.next() < 0.9 ? address() : [address()]),
    scores: () => drawList(random, value("scores")),
    rooms: () => (random.next() < 0.02 ? many.map((beds) => ({ beds })) : drawList(random, room)),
  });
}

/** The paths that a filter may name, in a document ("") and in the elements of its lists. */
const pathsIn: Readonly<Record<string, readonly string[]>> = {
  "": [
    "rating",
    "price",
    "title",
    "address.city",
    "address",
    "tags",
    "scores",
    "rooms",
    "rooms",
    "rooms",
    "rooms.beds",
  ],
  rooms: ["kind", "kind", "beds", "beds", "extras", "windows", "windows.size"],
  address: ["city"],
  windows: ["size"],
};
const lists = ["tags", "scores", "extras", "rooms", "windows", "address"];

export function drawFilter(random: Random, within = "", depth = 0): Doc {
  const chance = depth < 2 ? random.next() : 1;
  const parts = (): Doc[] => Array.from({ length: 2 }, () => drawFilter(random, within, depth + 1));
  if (chance < 0.1) return { $or: parts() };
  if (chance < 0.15) return { $and: parts() };
  if (chance < 0.2) return { $not: drawFilter(random, within, depth + 1) };
  const paths = Array.from({ length: pick(random, [0, 1, 1, 1, 1, 2, 2]) }, () => pick(random, pathsIn[within] ?? []));
  return Object.fromEntries(paths.map((path) => [path, drawCondition(random, path, depth)]));
}

function drawCondition(random: Random, path: string, depth: number): unknown {
  if (random.next() < (lists.includes(path) ? 0.75 : 0.04)) {
    const element =
      path in pathsIn && random.next() < 0.9 ? drawFilter(random, path, depth + 1) : drawElement(random, path);
    return { [pick(random, ["some", "some", "some", "every"])]: element };
  }
  if (random.next() < 0.8) return drawComparison(random, path);
  return pick(random, [
    { exists: true },
    { exists: false },
    { contains: drawValue(random, path) },
    { icontains: pick(random, fragments) },
  ]);
}

function drawElement(random: Random, path: string): unknown {
  const chance = random.next();
  if (chance < 0.1) return { some: drawComparison(random, path) };
  return chance < 0.2 ? { $not: drawComparison(random, path) } : drawComparison(random, path);
}

function drawComparison(random: Random, path: string): unknown {
  const bound = (): unknown => pick(random, random.next() < 0.85 ? usualValues(path) : scalars);
  const lower = { [pick(random, ["gt", "ge"])]: bound() };
  const upper = { [pick(random, ["lt", "le"])]: bound() };
  const value = drawValue(random, path);
  const text = { [pick(random, ["prefix", "ieq", "iprefix"])]: pick(random, fragments) };
  const onText = usualValues(path) === words ? [text, text] : [];
  return pick(random, [
    bound(),
    { eq: value },
    { ne: value },
    { in: [value, bound()] },
    lower,
    upper,
    { ...lower, ...upper },
    ...onText,
  ]);
}

const orders = [
  ...[["rating"], ["rating", "price"], ["rating", "price"], ["rating", "price", "title"], ["title", "rating"]],
  ...[
    ["price", "rating"],
    ["address.city", "price"],
    ["rooms.beds", "price"],
    ["rating", "tags"],
  ],
];

export function drawOrder(random: Random): readonly OrderBy[] {
  return pick(random, orders).map((field) => ({
    field,
    direction: pick(random, ["asc", "desc"] as const),
    caseInsensitive: random.next() < 0.2,
  }));
}

/** Two sets of indexes, so that the same query meets different plans. */
export const indexSets: readonly (readonly {
  readonly fields: readonly string[];
  readonly caseInsensitive?: true;
}[])[] = [
  [
    ...[["rating", "price"], ["title", "rating"], ["address.city", "price"], ["tags"], ["scores"], ["price"]].map(
      (fields) => ({ fields }),
    ),
    ...[["rooms.kind", "rooms.beds"], ["rooms.beds", "price"], ["rooms.extras"], ["rooms.windows.size"], ["rooms"]].map(
      (fields) => ({ fields }),
    ),
  ],
  [
    ...[
      ["rating", "price", "title"],
      ["title", "rating", "price"],
      ["rating", "tags"],
      ["tags", "rating"],
    ],
    ...[
      ["address.city", "rating", "price"],
      ["rooms.kind", "rating"],
      ["rooms.extras", "rooms.beds"],
      ["price", "rating", "scores"],
    ],
  ].map((fields) => ({ fields, caseInsensitive: true })),
];

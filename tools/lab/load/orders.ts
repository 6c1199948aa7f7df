// Generates the orders of an online shop: nested JSON documents of about 1,000 bytes with random keys. Identifiers are
// random and words recur, so the documents compress about as well as real ones. Each is a function of its row number.

import { type Random, seededRandom } from "../../../src/base/kernel/random.js";

const customers = 1_000_000;
const products = 50_000;
const firstOrderMs = Date.UTC(2024, 0, 1);
const periodMs = 2 * 365 * 86_400_000;
const statuses = ["delivered", "shipped", "paid", "pending", "returned", "cancelled"];
const countries = ["US", "DE", "GB", "FR", "JP", "BR", "IN", "CA", "ES", "NL"];
const methods = ["card", "wallet", "invoice", "transfer"];
const hexBytes = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));
const words = vocabulary(seededRandom(1), 8192);

/** 24 hexadecimal digits. Distinct for all rows below 2^32. */
export function orderKeyOf(row: number): string {
  const first = scramble(row);
  return hex(first) + hex(scramble(first)) + hex(scramble(~first));
}

/** The `total` of an order, in cents. */
export function orderTotalOf(row: number): number {
  return 500 + (scramble(~row) % 50_000);
}

export function orderOf(row: number, revision = 0) {
  const random = seededRandom(row);
  const pick = (list: readonly string[]): string => list[Math.floor(random.next() ** 3 * list.length)] ?? "";
  const customer = random.below(customers);
  const [firstName, lastName] = [wordOf(customer), wordOf(~customer)];
  const items = [];
  for (let left = 2 + random.below(5); left > 0; left--) {
    const product = Math.floor(random.next() ** 2 * products);
    items.push({
      sku: `SKU-${100_000 + product}`,
      title: `${wordOf(3 * product)} ${wordOf(3 * product + 1)} ${wordOf(3 * product + 2)}`,
      quantity: 1 + random.below(3),
      unitPrice: 99 + 100 * (scramble(product) % 120),
    });
  }
  let note = pick(words);
  for (let left = 14 + random.below(40); left > 0; left--) note += ` ${pick(words)}`;
  return {
    revision,
    customerId: `c-${hex(scramble(customer))}`,
    status: pick(statuses),
    createdAt: new Date(firstOrderMs + random.below(periodMs)).toISOString(),
    total: orderTotalOf(row),
    isGift: random.next() < 0.1,
    contact: { name: `${firstName} ${lastName}`, email: `${firstName}.${lastName}@${pick(words)}.example` },
    address: {
      street: `${1 + random.below(400)} ${pick(words)} Street`,
      city: pick(words),
      postalCode: String(10_000 + random.below(90_000)),
      country: pick(countries),
    },
    payment: { method: pick(methods), reference: orderKeyOf(random.below(2 ** 32)) },
    items,
    tags: [pick(words), pick(words)],
    note,
  };
}

/** A permutation of the 32-bit integers: each step is invertible. */
function scramble(value: number): number {
  let mixed = Math.imul(value + 1, 0x9e3779b1);
  mixed = Math.imul(mixed ^ (mixed >>> 15), 0x2c1b3c6d);
  return (mixed ^ (mixed >>> 13)) >>> 0;
}

function hex(value: number): string {
  return `${hexBytes[value >>> 24]}${hexBytes[(value >>> 16) & 255]}${hexBytes[(value >>> 8) & 255]}${hexBytes[value & 255]}`;
}

function wordOf(id: number): string {
  return words[scramble(id) % words.length] ?? "";
}

function vocabulary(random: Random, size: number): string[] {
  const letter = (at: number): string => {
    const letters = at % 2 === 0 ? "bcdfghklmnprstvw" : "aeiou";
    return letters.charAt(random.below(letters.length));
  };
  return Array.from({ length: size }, () =>
    Array.from({ length: 3 + random.below(8) }, (_, at) => letter(at)).join(""),
  );
}

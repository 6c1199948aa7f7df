// Documents that verify their own contents. The field `checksum` covers the table, the key, `head` and `tail`, so a
// damaged or misplaced document is recognized without a model. Other fields may change freely.

import { createHash } from "node:crypto";
import type { Key } from "../../../cluster/client/index.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import type { Random } from "../../../src/base/kernel/random.js";
import { unicodeText } from "./text.js";

export type Doc = Readonly<Record<string, unknown>>;

/** Contents have two parts, so that a document can also reach its size in two writes. */
export interface Contents {
  readonly head: unknown;
  readonly tail: readonly unknown[];
}

export const noContents: Contents = { head: "", tail: [] };

export function documentOf(table: string, key: Key, { head, tail }: Contents): Doc {
  return { checksum: checksumOf([table, key, head, tail]), head, tail };
}

export function isIntact(table: string, key: Key, { checksum, head, tail }: Doc): boolean {
  return checksum === checksumOf([table, key, head, tail]);
}

/** Contents whose document takes exactly `bytes` bytes, at least 100. */
export function contentsOfSize(random: Random, bytes: number): Contents {
  const head = unicodeText(random, bytes - 80);
  // The padding has under 32 bytes, so its header does not grow.
  const missing = bytes - pack(documentOf("", "", { head, tail: [""] })).length;
  return { head, tail: [unicodeText(random, missing)] };
}

/** Equal for equal values, whatever the order of their fields. It does not use the codecs under test. */
export function canonical(value: unknown): string {
  if (value instanceof Date) return `date(${value.getTime()})`;
  if (value instanceof Uint8Array) return `bytes(${Buffer.from(value).toString("hex")})`;
  if (Array.isArray(value)) return `[${value.map(canonical).join()}]`;
  if (typeof value !== "object" || value === null) return String(JSON.stringify(value));
  const fields = Object.entries(value).map(([name, field]) => `${JSON.stringify(name)}:${canonical(field)}`);
  return `{${fields.sort().join()}}`;
}

/** The beginning of a value in printable ASCII. */
export function excerpt(value: unknown): string {
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return canonical(value)
    .slice(0, 80)
    .replace(/[^ -~]/g, escaped)
    .slice(0, 80);
}

function checksumOf(value: unknown): string {
  return createHash("sha256").update(canonical(value)).digest("hex").slice(0, 32);
}

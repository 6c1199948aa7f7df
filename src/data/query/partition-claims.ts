// The values that a row claims in an index that is unique within a partition, if the partition may span fragments.
// - The partition key comes first, so rows of different partitions never share a claim.
// - Such an index accepts values of any length, as it does where one fragment enforces it. A long value is therefore
//   represented by its beginning and a fingerprint, which together are longer than any value that is kept whole.

import { type Bytes, joinBytes } from "../../base/kernel/bytes.js";
import type { Position } from "../table/table.js";
import { hashBytes } from "../table/tenant.js";
import { readKeyValue } from "../table/tuple.js";
import type { FieldValues } from "./former-spellings.js";
import type { Value } from "./query.js";

/** The partition key and the most fields of an index fit into a key, even if each of their bytes must be escaped. */
const wholeBytes = 64;
const modulus = 2n ** 127n - 1n;
const multiplier = 0x2360ed051fc65da44385df649fccf645n;
const utf8 = new TextEncoder();

/** `position` is that of a row in a hash table. */
export function withinPartition(position: Position, values: FieldValues): FieldValues {
  const reader = { bytes: position, at: hashBytes };
  readKeyValue(reader);
  const fields = values.map((value) => (Array.isArray(value) ? value.map(shortened) : value && shortened(value)));
  return [shortened(position.subarray(hashBytes, reader.at)), ...fields];
}

function shortened(value: Value): Value {
  const bytes = typeof value === "string" ? utf8.encode(value) : value;
  if (!(bytes instanceof Uint8Array) || bytes.length <= wholeBytes) return value;
  return joinBytes(Uint8Array.of(typeof value === "string" ? 1 : 2), bytes.subarray(0, wholeBytes), fingerprint(bytes));
}

/** A polynomial hash modulo a Mersenne prime (Karp and Rabin, 1987). It is stored, so it must never change. */
function fingerprint(bytes: Bytes): Bytes {
  const padded = new Uint8Array(8 * Math.ceil(bytes.length / 8));
  padded.set(bytes);
  const words = new DataView(padded.buffer);
  let sum = BigInt(bytes.length);
  for (let at = 0; at < padded.length; at += 8) sum = (sum * multiplier + words.getBigUint64(at)) % modulus;
  return Uint8Array.from({ length: 16 }, (_, at) => Number((sum >> BigInt(8 * at)) & 0xffn));
}

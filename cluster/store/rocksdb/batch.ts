// The changes that one record of the write log makes to each instance.

import type { Bytes } from "../../../src/base/kernel/bytes.js";
import { packLent, unpackInPlace } from "../../../src/base/kernel/msgpack.js";
import { type KeyRange, keyBytes, keyRangeOf } from "../overlay.js";
import { Damage } from "./instance.js";

/** The ranges are emptied first. A null value deletes its key. */
export interface Change {
  readonly erased: KeyRange[];
  readonly keys: Bytes[];
  readonly values: (Bytes | null)[];
  /** The size of the deleted keys' values, as far as it is known. It is not logged. */
  deletedBytes?: number;
}

export class Batch {
  readonly changes = new Map<number, Change>();

  changeOf(instance: number): Change {
    const change = this.changes.get(instance) ?? { erased: [], keys: [], values: [] };
    this.changes.set(instance, change);
    return change;
  }

  put(instance: number, key: Bytes, value: Bytes | undefined): void {
    const { keys, values } = this.changeOf(instance);
    keys.push(key);
    values.push(value ?? null);
  }
}

/** `previous` is the last earlier record that changed the instance. */
export interface LoggedChange extends Change {
  readonly instance: number;
  readonly previous: number;
}

type Packed = [instance: number, previous: number, erased: [Bytes, Bytes][], keys: Bytes[], values: (Bytes | null)[]];

/** Type bytes of msgpack. A length of 32 bits follows the first two. */
const [arrayType, binaryType, nil] = [0xdd, 0xc6, Uint8Array.of(0xc0)];

/** Encodes a `Packed[]` in pieces, so that no buffer has to hold all of it. A piece lasts only until `add` returns. */
export function packChanges(changes: readonly LoggedChange[], add: (piece: Bytes) => void): void {
  const head = Buffer.alloc(5);
  const addHead = (type: number, length: number): void => {
    head[0] = type;
    head.writeUInt32BE(length, 1);
    add(head);
  };
  const addItem = (item: Bytes | null): void => {
    if (item !== null) addHead(binaryType, item.length);
    add(item ?? nil);
  };
  addHead(arrayType, changes.length);
  for (const { instance, previous, erased, keys, values } of changes) {
    const bounds = erased.map(({ from, to }) => [keyBytes(from), keyBytes(to)]);
    addHead(arrayType, 5);
    for (const field of [instance, previous, bounds]) add(packLent(field));
    for (const items of [keys, values]) {
      addHead(arrayType, items.length);
      items.forEach(addItem);
    }
  }
}

export function unpackChanges(payload: Bytes): LoggedChange[] {
  const unpacked = unpackInPlace(payload);
  if (!unpacked.ok) throw new Damage("a record of the write log cannot be decoded");
  return (unpacked.value as Packed[]).map(([instance, previous, erased, keys, values]) => {
    return { instance, previous, erased: erased.map(([from, to]) => keyRangeOf({ from, to })), keys, values };
  });
}

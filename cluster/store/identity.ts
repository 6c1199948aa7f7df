// The store's internal keys (first byte 0x01): format, id and boot count. On LMDB also the redo record of large range
// deletions, and compression dictionaries.

import { crc32 } from "node:zlib";
import type { Bytes } from "../../src/base/kernel/bytes.js";
import { byteText } from "../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../src/base/kernel/effect.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { pack, unpack } from "../../src/base/kernel/msgpack.js";
import { type KeyRange, keyBytes, Layer } from "./overlay.js";

export const bookkeeping = {
  format: ownKey("format"),
  storeId: ownKey("store-id"),
  bootCount: ownKey("boot-count"),
  redo: ownKey("redo"),
  /** Followed by the start of a table's row keys. */
  dictionary: ownKey("dictionary"),
} as const;

/** Incremented when the layout changes so that older code must not read it. */
const formats = { plain: "2", compressed: "3" };

export interface Identity {
  readonly storeId: string;
  readonly bootCount: number;
  /** The entries to write in order to record this boot. */
  readonly entries: readonly StoreWrite[];
}

export function readIdentity(
  read: (key: Buffer) => Bytes | undefined,
  dir: string,
  drawId: () => string,
): Result<Identity> {
  const format = textOf(read(bookkeeping.format)) ?? formats.plain;
  if (!Object.values(formats).includes(format)) {
    return fail(
      "DATA_DIR",
      `the store in ${dir} has format ${format}, this version reads formats ${formats.plain} and ${formats.compressed}; use the version that wrote it`,
    );
  }
  const storeId = textOf(read(bookkeeping.storeId)) ?? drawId();
  const bootCount = Number(textOf(read(bookkeeping.bootCount)) ?? "0") + 1;
  const entries = identityEntries({ storeId, bootCount }, format);
  return ok({ storeId, bootCount, entries });
}

export function identityEntries(
  { storeId, bootCount }: Pick<Identity, "storeId" | "bootCount">,
  format: string = formats.plain,
): StoreWrite[] {
  return [
    { key: bookkeeping.format, value: Buffer.from(format) },
    { key: bookkeeping.storeId, value: Buffer.from(storeId) },
    { key: bookkeeping.bootCount, value: Buffer.from(String(bootCount)) },
  ];
}

/** Encodes buffered range deletions and writes as a redo record: `[[from, to]…], [[key, value or null]…]`. */
export function packRedo(layer: Pick<Layer, "clears" | "writes">): Buffer {
  const clears = layer.clears.map(({ from, to }: KeyRange) => [keyBytes(from), keyBytes(to)]);
  const writes = Array.from({ length: layer.writes.size }, (_, at) => [
    layer.writes.key(at),
    layer.writes.value(at) ?? null,
  ]);
  return Buffer.from(pack([clears, writes]));
}

/** A redo record without writes. It may stay in the file for long, so it ends with a checksum. */
export function packCleared(ranges: readonly KeyRange[]): Buffer {
  return Buffer.from(pack([ranges.map(({ from, to }) => [keyBytes(from), keyBytes(to)]), [], checksumOf(ranges)]));
}

function checksumOf(ranges: readonly KeyRange[]): number {
  return crc32(JSON.stringify(ranges.map(({ from, to }) => [from, to])));
}

/** Throws if the record is damaged. */
export function unpackRedo(bytes: Bytes): Layer {
  const unpacked = unpack(bytes);
  if (!unpacked.ok) throw new Error("the redo record of the store is damaged");
  const [clears, writes, checksum] = listOf(unpacked.value);
  const layer = new Layer();
  for (const clear of listOf(clears)) {
    const [from, to] = listOf(clear);
    layer.clears.push({ from: byteText(bytesOf(from)), to: byteText(bytesOf(to)) });
  }
  if (checksum !== undefined && checksum !== checksumOf(layer.clears))
    throw new Error("the redo record of the store is damaged");
  layer.add(
    listOf(writes).map((write) => {
      const [key, value] = listOf(write);
      return { key: bytesOf(key), value: value === null ? undefined : bytesOf(value) };
    }),
    [],
  );
  return layer;
}

function listOf(value: unknown): readonly unknown[] {
  if (!Array.isArray(value)) throw new Error("the redo record of the store is damaged");
  return value;
}

function bytesOf(value: unknown): Bytes {
  if (!(value instanceof Uint8Array)) throw new Error("the redo record of the store is damaged");
  return value;
}

function ownKey(name: string): Buffer {
  return Buffer.from(`\u0001${name}`, "latin1");
}

function textOf(bytes: Bytes | undefined): string | undefined {
  return bytes === undefined ? undefined : Buffer.from(bytes).toString();
}

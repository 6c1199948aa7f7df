// Compresses rows one at a time, with a dictionary for each table. A single document has too little repetition.
// - A compressed value is a Zstandard frame with an inverted checksum, so any uncompressed value remains valid.
// - A dictionary is durable before the first row that uses it, and does not change while its table has rows here.

import { type Bytes, byteText, joinBytes } from "../../src/base/kernel/bytes.js";
import type { StoreClear, StoreWrite } from "../../src/base/kernel/effect.js";
import { rowKeyspace } from "../../src/data/fragment/layout.js";
import { bufferOf, checkedValue, compressedMask, withChecksum } from "./checksum.js";
import { bookkeeping } from "./identity.js";
import { tuning } from "./tuning.js";
import type { Zstd } from "./zstd.js";

/** The keyspace and the table's prefix. */
const tableKeyBytes = 5;
/** A dictionary holds the strings of at least this length that occur in this many of the sampled rows. */
const [minStringBytes, minRows] = [6, 3];
/** Keeps a dictionary from starting with the magic number of Zstandard's own dictionary format. */
const dictionaryStart = "\0".repeat(8);

export const dictionaryKeys: StoreClear = {
  from: joinBytes(bookkeeping.dictionary, Uint8Array.of(rowKeyspace)),
  to: joinBytes(bookkeeping.dictionary, Uint8Array.of(rowKeyspace + 1)),
};

/** The keys of the rows that may use a dictionary. */
export function rowsOfDictionary(key: Bytes): StoreClear {
  const from = key.subarray(bookkeeping.dictionary.length);
  const to = Buffer.from(from);
  to.writeUIntBE(to.readUIntBE(0, tableKeyBytes) + 1, 0, tableKeyBytes);
  return { from, to };
}

export class RowCodec {
  private readonly dictionaries = new Map<number, Bytes | "absent" | "damaged">();
  private readonly samples = new Map<number, string[]>();

  /** `readStored` returns a value with its checksum. */
  constructor(
    readonly zstd: Zstd,
    private readonly readStored: (key: Buffer) => Buffer | undefined,
  ) {}

  /** The value that `stored` holds, or undefined if it is damaged. */
  decode(key: Bytes, stored: Buffer): Bytes | undefined {
    return checkedValue(key, stored) ?? this.expand(key, stored);
  }

  /** Like `decode`, for a value that has failed the check for uncompressed values. */
  expand(key: Bytes, stored: Buffer): Bytes | undefined {
    const frame = checkedValue(key, stored, compressedMask);
    if (frame === undefined) return undefined;
    const dictionary = this.dictionaryOf(key);
    return typeof dictionary === "string" ? undefined : this.zstd.expand(frame, dictionary);
  }

  /** The compressed value with its checksum, or undefined if it is to be stored uncompressed. */
  compress(key: Bytes, value: Bytes): Bytes | undefined {
    const dictionary = isCompressible(key, value) ? this.dictionaryOf(key) : "absent";
    if (typeof dictionary === "string") return undefined;
    const frame = this.zstd.compress(value, dictionary);
    if (frame.length > tuning.compression.maxShare * value.length) return undefined;
    return withChecksum(key, frame, compressedMask);
  }

  /** Samples the rows of a table without a dictionary. Returns the dictionary to store once there are enough. */
  sample(key: Bytes, value: Bytes): StoreWrite | undefined {
    if (!isCompressible(key, value) || this.dictionaryOf(key) !== "absent") return undefined;
    const { sampleBytes, sampleRows } = tuning.compression;
    const samples = this.samples.get(tableOf(key)) ?? [];
    this.samples.set(tableOf(key), samples);
    if (samples.push(byteText(value.subarray(0, sampleBytes))) < sampleRows) return undefined;
    this.samples.delete(tableOf(key));
    return { key: dictionaryKey(key), value: withChecksum(dictionaryKey(key), commonStrings(samples)) };
  }

  /** Must be called after a dictionary has been stored or deleted. */
  reload(): void {
    this.dictionaries.clear();
  }

  private dictionaryOf(row: Bytes): Bytes | "absent" | "damaged" {
    const known = this.dictionaries.get(tableOf(row));
    if (known !== undefined) return known;
    const key = dictionaryKey(row);
    const stored = this.readStored(key);
    const found = stored === undefined ? "absent" : (checkedValue(key, Buffer.from(stored)) ?? "damaged");
    this.dictionaries.set(tableOf(row), found);
    return found;
  }
}

function isCompressible(key: Bytes, value: Bytes): boolean {
  return key[0] === rowKeyspace && key.length >= tableKeyBytes && value.length >= tuning.compression.minValueBytes;
}

function tableOf(key: Bytes): number {
  let table = 0;
  for (let at = 1; at < tableKeyBytes; at++) table = (table << 8) | (key[at] as number);
  return table;
}

function dictionaryKey(row: Bytes): Buffer {
  return bufferOf(joinBytes(bookkeeping.dictionary, row.subarray(0, tableKeyBytes)));
}

/** Keeps field names and frequent values. A value of a single row is left out, since it would outlive the row. */
function commonStrings(samples: readonly string[]): Bytes {
  const stringsOf = (sample: string): string[] =>
    Array.from({ length: sample.length - minStringBytes + 1 }, (_, at) => sample.slice(at, at + minStringBytes));
  const rows = new Map<string, number>();
  for (const sample of samples)
    for (const text of new Set(stringsOf(sample))) rows.set(text, (rows.get(text) ?? 0) + 1);
  let dictionary = dictionaryStart;
  for (const sample of samples) {
    let run = "";
    for (const text of [...stringsOf(sample), ""]) {
      if ((rows.get(text) ?? 0) >= minRows) run += run === "" ? text : text.at(-1);
      else {
        if (!dictionary.includes(run)) dictionary += run;
        run = "";
      }
    }
    if (dictionary.length >= tuning.compression.dictionaryBytes) break;
  }
  return Buffer.from(dictionary.slice(0, tuning.compression.dictionaryBytes), "latin1");
}

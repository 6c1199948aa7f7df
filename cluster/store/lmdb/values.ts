// Decodes the values of an LMDB store. Release 0.4 compressed rows one at a time, with a dictionary for each table.
// Such a value is a Zstandard frame with an inverted checksum.

import { type Bytes, byteText, joinBytes } from "../../../src/base/kernel/bytes.js";
import { bufferOf, checkedValue } from "../checksum.js";
import { bookkeeping } from "../identity.js";
import { zstd } from "../zstd.js";

const compressedMask = 0xffffffff;
/** The keyspace and the table's prefix. */
const tableKeyBytes = 5;

/** Returns undefined if the value is damaged. */
export type Decode = (key: Bytes, stored: Buffer) => Bytes | undefined;

/** `readStored` returns a value with its checksum. */
export function decoderOf(readStored: (key: Buffer) => Buffer | undefined): Decode {
  const dictionaries = new Map<string, Bytes | undefined>();
  function dictionaryOf(table: Bytes): Bytes | undefined {
    if (!dictionaries.has(byteText(table))) {
      const key = bufferOf(joinBytes(bookkeeping.dictionary, table));
      const stored = readStored(key);
      dictionaries.set(byteText(table), stored && checkedValue(key, stored));
    }
    return dictionaries.get(byteText(table));
  }
  function expand(key: Bytes, stored: Buffer): Bytes | undefined {
    const frame = checkedValue(key, stored, compressedMask);
    const dictionary = frame && dictionaryOf(key.subarray(0, tableKeyBytes));
    return frame && dictionary && zstd.expand(frame, dictionary);
  }
  return (key, stored) => checkedValue(key, stored) ?? expand(key, stored);
}

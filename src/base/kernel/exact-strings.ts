// Decodes msgpack whose strings may begin with U+FEFF. Without its native addon, msgpackr takes that character for a
// byte order mark and drops it. Strings and containers are therefore decoded here, and only other values by msgpackr.

import { type Bytes, readUnsigned } from "./bytes.js";

const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });

export function containsByteOrderMark(bytes: Bytes): boolean {
  for (let at = bytes.indexOf(0xef); at >= 0; at = bytes.indexOf(0xef, at + 1))
    if (bytes[at + 1] === 0xbb && bytes[at + 2] === 0xbf) return true;
  return false;
}

/** Throws a RangeError if the input is truncated. `decodeScalar` receives the bytes of one value. */
export function unpackExactly(bytes: Bytes, decodeScalar: (bytes: Bytes) => unknown): unknown {
  let at = 0;

  function skip(size: number): number {
    at += size;
    if (at > bytes.length) throw new RangeError("the input is truncated");
    return at - size;
  }
  const unsigned = (size: number): number => readUnsigned(bytes, skip(size), size);
  const text = (size: number): string => utf8.decode(bytes.subarray(skip(size), at));

  function list(size: number): unknown[] {
    const values: unknown[] = [];
    while (values.length < size) values.push(value());
    return values;
  }

  function map(size: number): object {
    const fields: Record<string, unknown> = {};
    for (let left = size; left > 0; left--) {
      const name = String(value());
      // As in msgpackr, so that the input cannot set the prototype.
      fields[name === "__proto__" ? "__proto_" : name] = value();
    }
    return fields;
  }

  /** Reads the length prefix of a scalar, if it has one, and returns the number of bytes that remain. */
  function scalarSize(type: number): number {
    if (type < 0xc4 || type >= 0xe0) return 0;
    if (type <= 0xc6) return unsigned(1 << (type - 0xc4));
    if (type <= 0xc9) return unsigned(1 << (type - 0xc7)) + 1;
    return type <= 0xd3 ? 1 << (type & 3) : (1 << (type - 0xd4)) + 1;
  }

  function value(): unknown {
    const start = at;
    const type = unsigned(1);
    if (type < 0x80) return type;
    if (type < 0x90) return map(type & 15);
    if (type < 0xa0) return list(type & 15);
    if (type < 0xc0) return text(type & 31);
    if (type >= 0xd9 && type <= 0xdb) return text(unsigned(1 << (type - 0xd9)));
    if (type >= 0xdc && type <= 0xdf) return (type < 0xde ? list : map)(unsigned(type & 1 ? 4 : 2));
    skip(scalarSize(type));
    return decodeScalar(bytes.subarray(start, at));
  }

  return value();
}

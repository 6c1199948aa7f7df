// Re-encodes whole numbers beyond 32 bits as msgpack integers. The packer writes them as floats, which typed languages
// do not accept as integers.
// Each number keeps its value and its nine bytes. Anything but a safe integer stays a float.

import { type Bytes, readUnsigned } from "./bytes.js";

const float64 = 0xcb;
const uint64 = 0xcf;
const int64 = 0xd3;
const word = 2 ** 32;

/** Rewrites large integers in place. `bytes` must be one value as encoded by the packer. */
export function encodeLargeIntegers(bytes: Bytes): void {
  let view: DataView | undefined;
  for (let at = 0, left = 1; left > 0 && at < bytes.length; left--) {
    const type = bytes[at++] as number;
    if (type < 0x80 || type >= 0xe0) continue;
    if (type < 0x90) left += (type & 15) * 2;
    else if (type < 0xa0) left += type & 15;
    else if (type < 0xc0) at += type & 31;
    else if (type === float64) {
      view ??= new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
      spell(view, at);
      at += 8;
    } else if (type < 0xc4) continue;
    else if (type < 0xca) at += spanOf(bytes, at, type < 0xc7 ? type - 0xc4 : type - 0xc7) + (type < 0xc7 ? 0 : 1);
    else if (type < 0xd4) at += type === 0xca ? 4 : 1 << (type & 3);
    else if (type < 0xd9) at += 1 + (1 << (type - 0xd4));
    else if (type < 0xdc) at += spanOf(bytes, at, type - 0xd9);
    else {
      const size = readUnsigned(bytes, at, type & 1 ? 4 : 2);
      left += type < 0xde ? size : size * 2;
      at += type & 1 ? 4 : 2;
    }
  }
}

function spell(view: DataView, at: number): void {
  const value = view.getFloat64(at);
  if (!Number.isSafeInteger(value)) return;
  const high = Math.floor(value / word);
  view.setUint8(at - 1, value < 0 ? int64 : uint64);
  view.setInt32(at, high);
  view.setUint32(at + 4, value - high * word);
}

/** Total size of the length prefix at `at` (1, 2 or 4 bytes for `size` 0, 1, 2) and its payload. */
function spanOf(bytes: Bytes, at: number, size: number): number {
  return (1 << size) + readUnsigned(bytes, at, 1 << size);
}

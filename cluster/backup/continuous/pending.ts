// The stored form of the writes that a backup has read but not dated yet: base64-encoded msgpack.

import { pack, unpack } from "../../../src/base/kernel/msgpack.js";
import { damaged } from "../faults.js";
import type { PendingWrites } from "./commit-order.js";

export function encodePending(pending: PendingWrites): string {
  return Buffer.from(pack(pending)).toString("base64");
}

/** The checksum and format of the file that holds `text` vouch for the shape. */
export function decodePending(text: string): PendingWrites {
  const content = unpack(Buffer.from(text, "base64"));
  if (!content.ok) throw damaged("the backup", "its pending writes cannot be read");
  return content.value as PendingWrites;
}

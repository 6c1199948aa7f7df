// Size limits of scans, in key order or by a field.

import { maxPageBytes } from "../../../src/fragment/message-sizes.js";
import { fault } from "../../../src/kernel/fault.js";
import type { RouterConfig } from "../config.js";

/**
 * Maximum row bytes in a node's reply or in a page sent over NATS. It leaves room for one more row of the maximum size,
 * and for JSON, which is larger than msgpack.
 */
export const maxReplyBytes = maxPageBytes();
/** Maximum page size in the client library, where the page is not sent over NATS. */
const edgePageBytes = 2 * 1024 * 1024;

export function pageBytesOf({ reach }: RouterConfig): number {
  return reach === "edge" ? edgePageBytes : maxReplyBytes;
}

export const noRoom = fault("OVERLOADED", "the router's reply buffers are full; try again later", {
  retryAfterMs: 50,
});

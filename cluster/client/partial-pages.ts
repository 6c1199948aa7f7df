// Requests partial pages, so that a search through many rows that do not match makes progress with any deadline.

import { FaultError } from "../platform/fault-error.js";
import type { Fields } from "./call.js";

/** The options of a scan whose reader follows every cursor, and therefore accepts short pages. */
export function forIteration<Options extends { readonly filter?: unknown }>(options: Options): Options {
  return options.filter === undefined ? options : { partial: true, ...options };
}

/** Falls back to a full page for a router of release 0.3, which rejects `partial`. */
export async function requestPage(scan: (body: Fields) => Promise<Fields>, body: Fields): Promise<Fields> {
  try {
    return await scan(body);
  } catch (error) {
    const { partial, ...full } = body;
    if (partial !== true || !(error instanceof FaultError) || error.code !== "BAD_REQUEST") throw error;
    return scan(full);
  }
}

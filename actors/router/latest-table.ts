// Refreshes a table's definition for a request whose result the router derives from it.

import type { Context } from "../../src/base/kernel/context.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { tableGone } from "./errors.js";
import type { Located } from "./locations.js";
import type { PendingRequest } from "./request-tracker.js";
import type { Services } from "./services.js";

/** Rejects the request if the table has been dropped. */
export function withLatestTable(
  { barrier, locations, tracker }: Services,
  pending: PendingRequest,
  table: Located,
  then: (table: Located, context: Context) => Effects,
): Effects {
  return barrier.wait(pending, table.partition, (later) => {
    const latest = locations.table(table.def.name);
    return latest !== undefined && locations.has(table) ? then(latest, later) : tracker.reject(pending, tableGone);
  });
}

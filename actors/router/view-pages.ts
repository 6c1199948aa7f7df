// Serves the pages of a view to client libraries (`edge-views.ts`).
// A client's view is declared obsolete only after this router has read the ledger to its end, because routers lag.

import { encodeLocations } from "../../src/api/protocol/location-codec.js";
import type { BodyOf } from "../../src/api/protocol/operations.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { fault } from "../../src/base/kernel/fault.js";
import { relationOf } from "../../src/control/ledger/history.js";
import type { PendingRequest } from "./request-tracker.js";
import type { Services } from "./services.js";

export function serveView(services: Services, pending: PendingRequest, body: BodyOf<"view">): Effects {
  return serve(services, pending, body, false);
}

function serve(services: Services, pending: PendingRequest, body: BodyOf<"view">, isCurrent: boolean): Effects {
  const { tracker, locations, barrier } = services;
  const { partition, seq, skip, latest, held } = body;
  const view = locations.views().find((candidate) => candidate.partition === partition);
  if (view === undefined || view.partitions === 0)
    return tracker.reject(
      pending,
      fault("UNAVAILABLE", `this router has no view of partition ${partition} yet; try again`),
    );
  const replaces = held !== undefined && relationOf(held, view) !== "included";
  if ((latest === true || replaces) && !isCurrent)
    return barrier.wait(pending, partition, () => serve(services, pending, body, true), body.seenSeq);
  if (seq > 0 && view.seq <= seq && !replaces) return tracker.reply(pending, { unchanged: true, seq: view.seq });
  return tracker.reply(pending, { view: encodeLocations(view, skip), ...(replaces && { replaces }) });
}

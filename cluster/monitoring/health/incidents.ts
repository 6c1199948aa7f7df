// Checks for open incidents, and for recent ones that deserve a look.

import { isOpen } from "../../../src/control/ledger/incidents.js";
import type { IncidentInfo } from "../../client/index.js";
import { type Check, check } from "./check-result.js";

const recentMs = 24 * 3_600_000;
/** These need no action once they are over. */
const routineIncidents: readonly string[] = ["nodeLost", "parkedDiscarded"];

export function incidentCheck(all: readonly Omit<IncidentInfo, "fragments">[], nowMs: number): Check {
  const open = all.filter(isOpen);
  const refused = open.filter(({ outcome }) => outcome === "refused");
  const recent = all.filter(
    ({ atMs, what, endedMs }) => nowMs - atMs < recentMs && endedMs === undefined && !routineIncidents.includes(what),
  );
  const lost = all.filter(({ atMs, what }) => nowMs - atMs < recentMs && what === "nodeLost").map(({ node }) => node);
  const loss = refused.find(({ what }) => what === "ledgerLost");
  if (loss !== undefined)
    return check("incidents", "wrong", loss.note, "Keep the nodes' folders, and run foreshard recover");
  if (refused.length > 0)
    return check(
      "incidents",
      "wrong",
      `${refused.length} left fragments unavailable: ${[...new Set(refused.map(({ what }) => what))].join(", ")}`,
      "See foreshard incidents, and restore the folder of the node that has the missing writes",
    );
  if (open.length > 0) {
    const more = open.length > 1 ? ` (and ${open.length - 1} more)` : "";
    return check("incidents", "warning", `${open[0]?.note}${more}`, "See foreshard incidents");
  }
  if (recent.length > 0)
    return check(
      "incidents",
      "warning",
      `${recent.length} in the last day: ${[...new Set(recent.map(({ what }) => what))].join(", ")}`,
      "foreshard incidents",
    );
  // Past node failures do not fail this check; the node check reports whether those nodes are still down.
  const hasEnded = all.some(({ endedMs }) => endedMs !== undefined && nowMs - endedMs < recentMs);
  const none = hasEnded ? "those of the last day have ended" : "none in the last day";
  const found = lost.length === 0 ? none : `nodes that failed in the last day: ${[...new Set(lost)].join(", ")}`;
  return check("incidents", "well", found);
}

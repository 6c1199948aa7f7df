// Compares the view on a node's disk with the ledger. Nodes and leaders apply the same rules.

import * as z from "zod";
import type { Immutable } from "../../base/kernel/immutable.js";
import type { LedgerEvent } from "./event.js";
import { type Ancestry, type LedgerPoint, ledgerPointSchema, pointOf, relationOf } from "./history.js";
import type { ClusterView } from "./view.js";

export const viewMarksSchema = z.object({
  point: ledgerPointSchema,
  /** The last change of tables, indexes, fragment bounds or log segments. Absent if there was none. */
  layout: ledgerPointSchema.optional(),
  /** The last record that clients may depend on: a layout change, a setting, or the opening of a fragment. */
  use: ledgerPointSchema.optional(),
});
/** Says what would be lost with a view. */
export type ViewMarks = Immutable<z.output<typeof viewMarksSchema>>;

const layoutEvents: ReadonlySet<LedgerEvent["kind"]> = new Set([
  ...(["tableCreated", "tableDropped", "indexCreated", "indexDropped"] as const),
  ...(["splitStarted", "fragmentSplit", "mergeStarted", "fragmentsMerged", "logMoved"] as const),
]);
const useEvents: ReadonlySet<LedgerEvent["kind"]> = new Set([
  ...layoutEvents,
  ...(["fragmentsActivated", "tableAltered", "quotaSet", "quotaRemoved", "credentialsRevoked"] as const),
]);

/** Updates the marks after a record. Release 0.3 has none, so they begin with the first history (I9). */
export function markView(view: ClusterView, events: readonly LedgerEvent[]): void {
  if (view.histories.length === 0) return;
  if (events.some(({ kind }) => layoutEvents.has(kind))) view.lastLayout = pointOf(view);
  if (events.some(({ kind }) => useEvents.has(kind))) view.lastUse = pointOf(view);
}

export function marksOf(view: ClusterView): ViewMarks {
  const unmarked = view.nextTableId > 1 ? originOf(view.createdMs) : undefined;
  return { point: pointOf(view), layout: view.lastLayout ?? unmarked, use: view.lastUse ?? unmarked };
}

/** The point that every view of a cluster includes. */
export function originOf(createdMs: number): LedgerPoint {
  return { createdMs, history: "", seq: 0 };
}

export function includes(view: Ancestry, point: LedgerPoint | undefined): boolean {
  return point === undefined || relationOf(point, view) === "included";
}

/**
 * - `member`: the node may act on the view.
 * - `ahead`, `forked`: the node has seen records that the view lacks.
 * - `foreign`: its disk is from another cluster, or this ledger replaced a lost one.
 * - `abandoned`: a recovery has given up the history that its replicas belong to.
 */
export type Standing = "member" | "ahead" | "forked" | "foreign" | "abandoned";

/** `stored` is undefined for a new disk. */
export function standingOf(stored: ViewMarks | undefined, view: ClusterView): Standing {
  if (stored === undefined) return "member";
  const relation = relationOf(stored.point, view);
  if (relation === "included") return "member";
  if (stored.point.seq < (view.recoveredSeq ?? 0)) return includes(view, stored.layout) ? "member" : "abandoned";
  // The ledger has been used since the fork, and the node's side of it has not.
  const isOvertaken = (view.lastUse?.seq ?? 0) > stored.point.seq && includes(view, stored.use);
  return relation === "forked" && isOvertaken ? "member" : relation;
}

/** The incident that stops a control partition. It is an incident because every cluster version can store one. */
export const ledgerLost = "ledgerLost";

/** Why the control partition is stopped until its ledger is recovered; undefined if it is not. */
export function lossOf({ incidents }: ClusterView): string | undefined {
  return incidents.find(({ subtype }) => subtype === ledgerLost)?.note;
}

// Builds the view with which a ledger continues after it has lost records.
// Its sequence, term, epochs, next ids and first LSNs exceed all that the lost records or the replaced ledger can have used.

import type { Hash } from "../../../src/base/kernel/hash.js";
import { invariant } from "../../../src/base/kernel/invariant.js";
import { recordsSince, skippedEpochs } from "../../../src/base/kernel/lost-versions.js";
import { afterLostTables } from "../../../src/control/ledger/first-lsn.js";
import { applyEvent } from "../../../src/control/ledger/fold.js";
import { beginHistory } from "../../../src/control/ledger/history.js";
import { addIncident, type Incident } from "../../../src/control/ledger/incidents.js";
import { copyView, viewDigest } from "../../../src/control/ledger/snapshot.js";
import { ledgerLost, standingOf } from "../../../src/control/ledger/standing.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { type NodeReport, nodeLines } from "./assessment.js";

/** Numbers to skip if some of the lost records are unknown, and if all are known. */
const margins = {
  unknown: { seq: 1_000_000, epochs: skippedEpochs, tables: 1000, fragments: 100_000 },
  known: { seq: 1000, epochs: 1, tables: 0, fragments: 0 },
} as const;

/** Replaces the process of a node whose writes are given up, so that the node is recorded again if it returns. */
const forgottenProcess = { incarnation: "missing", bootCount: 0 } as const;

/**
 * Continues `view` far beyond `usedSeq`, in a history that excludes the records in between. The history's id derives
 * from the view, so that two leaders that make the same repair do not fork the ledger.
 */
export function leap(view: ClusterView, usedSeq: number, hash: Hash): ClusterView {
  invariant(usedSeq >= view.seq, "a ledger's sequence never decreases");
  const next = { ...copyView(view), seq: usedSeq + margins.known.seq };
  if (view.histories.length > 0) beginHistory(next, viewDigest(next, hash), view.seq);
  return next;
}

export interface Rebuild {
  /** The view that is replaced, and the one to continue from. */
  readonly ledger: ClusterView;
  readonly source: ClusterView;
  readonly reports: readonly NodeReport[];
  /** An operator has accepted that records or writes may be lost. */
  readonly isForced: boolean;
  readonly incident: Incident;
}

export function rebuiltView({ ledger, source, reports, isForced, incident }: Rebuild, hash: Hash): ClusterView {
  invariant(source.partition === ledger.partition, "a ledger is rebuilt from a view of its own control partition");
  const margin = margins[isForced ? "unknown" : "known"];
  const view = copyView({ ...source, incidents: source.incidents.filter(({ subtype }) => subtype !== ledgerLost) });
  addIncident(view, incident);
  view.term = Math.max(source.term, ledger.term);
  if ((ledger.leaseMs ?? 0) > (source.leaseMs ?? 0)) view.leaseMs = ledger.leaseMs;
  view.nextTableId = Math.max(source.nextTableId, ledger.nextTableId) + margin.tables;
  view.nextFragment = Math.max(source.nextFragment, ledger.nextFragment) + margin.fragments;
  if (isForced) view.dropped = afterLostTables(source, recordsSince(source.createdMs, incident.atMs));
  const states = new Map(nodeLines(source, reports).map(({ node, state }) => [node, state]));
  for (const fragment of view.fragments.values()) {
    fragment.epoch = Math.max(fragment.epoch, ledger.fragments.get(fragment.id)?.epoch ?? 0) + margin.epochs;
    // The record with which the primary opened may be among the lost writes. Waiting for it would never end.
    if (states.get(fragment.primary) !== "incomplete") continue;
    fragment.activatedEpoch = 0;
    fragment.activatedLsn = fragment.base?.lsn ?? 0;
  }
  const usedSeq = ledger.seq + Math.max(source.seq, ...reports.map(({ marks }) => marks?.point.seq ?? 0)) + margin.seq;
  view.recoveredSeq = usedSeq + margins.known.seq;
  if (isForced)
    for (const node of view.nodes.values()) if (view.held.has(node.id)) Object.assign(node, forgottenProcess);
  // All running nodes are up from the start, so that each primary looks for the most complete replica among all of them.
  for (const { node, storeId, marks, incarnation, bootCount, protocolVersion } of reports)
    if (view.nodes.get(node)?.storeId === storeId && standingOf(marks, view) === "member")
      applyEvent(view, { kind: "nodeUp", node, incarnation, bootCount, protocolVersion });
  return leap(view, usedSeq, hash);
}

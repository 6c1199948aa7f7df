// Decides whether a ledger can be rebuilt from a node's copy of the view, and what may be lost.

import type { DiskReport, Heartbeat } from "../../../src/api/protocol/control.js";
import type { RecoveryNode, RecoveryStatus } from "../../../src/api/protocol/recovery-status.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import { includes, marksOf, standingOf } from "../../../src/control/ledger/standing.js";
import type { ClusterView, NodeView } from "../../../src/control/ledger/view.js";

/** What a running node has said about itself. */
export interface NodeReport
  extends Pick<Heartbeat, "node" | "incarnation" | "storeId" | "bootCount" | "protocolVersion">,
    Omit<DiskReport, "part"> {
  readonly atMs: number;
}

export type Assessment = Pick<RecoveryStatus, "state" | "tables" | "nodes" | "risks" | "remedy">;

/** Whether the node may hold data that no other node has. */
export function isNeeded({ held }: ClusterView, { id, state, draining }: NodeView): boolean {
  return held.has(id) || (state === "up" && !draining);
}

/** The node whose view was used last. */
export function newestOf(reports: readonly NodeReport[]): NodeReport | undefined {
  const usedAt = ({ marks }: NodeReport): number => marks?.use?.seq ?? -1;
  const seqOf = ({ marks }: NodeReport): number => marks?.point.seq ?? 0;
  return reports.toSorted((a, b) => usedAt(b) - usedAt(a) || seqOf(b) - seqOf(a) || (a.node < b.node ? -1 : 1))[0];
}

/** The nodes that are running, and those that `view` needs. */
export function nodeLines(view: ClusterView, reports: readonly NodeReport[]): RecoveryNode[] {
  const needed = [...view.nodes.values()].filter((node) => isNeeded(view, node)).map(({ id }) => id);
  return [...new Set([...needed, ...reports.map(({ node }) => node)])].sort().map((node) => {
    const report = reports.find((one) => one.node === node);
    return { node, state: stateOf(view, report), isRunning: report !== undefined, seq: report?.marks?.point.seq ?? 0 };
  });
}

function stateOf(view: ClusterView, report: NodeReport | undefined): RecoveryNode["state"] {
  if (report === undefined) return "missing";
  const standing = standingOf(report.marks, view);
  if (report.hasReplicas && (standing === "abandoned" || (standing === "foreign" && report.marks?.layout)))
    return "excluded";
  const known = view.nodes.get(report.node);
  if (known === undefined || !view.held.has(report.node)) return "complete";
  if (known.storeId !== report.storeId) return "missing";
  const isOlderCopy = known.incarnation !== report.incarnation && report.bootCount <= known.bootCount;
  return report.isComplete && !isOlderCopy ? "complete" : "incomplete";
}

export function assess(ledger: ClusterView, copy: ClusterView, reports: readonly NodeReport[]): Assessment {
  const nodes = nodeLines(copy, reports);
  const tables = [...copy.tables.values()].flatMap(({ name, valuesOf }) => (valuesOf === undefined ? name : [])).sort();
  const obstacle = obstacleOf(ledger, copy, reports);
  if (obstacle !== undefined) return { state: "blocked", tables, nodes, risks: [], remedy: obstacle };
  const risks = risksOf(copy, nodes);
  if (risks.length === 0) return { state: "recovering", tables, nodes, risks, remedy: "" };
  const remedy =
    "if the original NATS data still exists, stop the cluster and put it back. Otherwise start any missing nodes, " +
    "or accept the possible loss with: foreshard recover --force";
  return { state: "waiting", tables, nodes, risks, remedy };
}

function obstacleOf(ledger: ClusterView, copy: ClusterView, reports: readonly NodeReport[]): string | undefined {
  if (!includes(copy, marksOf(ledger).use))
    return (
      "the ledger in NATS has been used since it diverged, and two histories cannot be merged. To continue with it, " +
      "run: foreshard recover --keep-ledger. To return to the other history, stop the cluster, set aside the NATS " +
      "data and the folders of the nodes that have served since, and start it again"
    );
  const rivals = reports.filter(
    ({ marks, hasReplicas }) =>
      hasReplicas && !includes(copy, marks?.use) && !["member", "abandoned"].includes(standingOf(marks, copy)),
  );
  if (rivals.length === 0) return undefined;
  return (
    `the replicas on ${rivals.map(({ node }) => node).join(", ")} belong to a different cluster or history than the ` +
    "others. Start the cluster with the folders of only one of them, and keep the rest"
  );
}

function risksOf(copy: ClusterView, nodes: readonly RecoveryNode[]): string[] {
  const named = (...states: readonly RecoveryNode["state"][]): NodeId[] =>
    nodes.filter(({ node, state }) => states.includes(state) && copy.nodes.has(node)).map(({ node }) => node);
  const [missing, incomplete] = [named("missing", "excluded"), named("incomplete")];
  const closed = new Set<string | undefined>();
  for (const { table, replicas } of copy.fragments.values())
    if (replicas.every(({ node, state }) => state !== "ready" || missing.includes(node)))
      closed.add(copy.tables.get(table)?.valuesOf ?? copy.tables.get(table)?.name);
  const risks = [
    [missing, "writes and tables that only these missing nodes know of will be lost"],
    [[...closed].sort(), "parts of these tables stay unavailable until a missing node returns"],
    [
      incomplete,
      "the last writes may be lost, and the last transactions and range updates incomplete, because these nodes did not stop cleanly",
    ],
  ] as const;
  return risks.flatMap(([names, risk]) => (names.length === 0 ? [] : `${risk}: ${names.join(", ")}`));
}

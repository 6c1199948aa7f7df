// Lists the unfinished work whose progress the leader watches.

import type { Context } from "../../src/base/kernel/context.js";
import { type BackupReport, isRestorable } from "../../src/control/ledger/backup-reports.js";
import type { Task } from "../../src/control/ledger/incidents.js";
import type { ClusterView, FragmentView, ReplicaView } from "../../src/control/ledger/view.js";
import { indexBuilds } from "./index-builds.js";
import type { Sessions } from "./sessions.js";
import type { LeaderState } from "./state.js";

/** Backups report every ten seconds. */
const silentAfterMs = 30_000;

export function tasksOf(state: LeaderState, view: ClusterView, { nowMs, wallMs }: Context): Task[] {
  return [
    ...copyTasks(view, state.sessions),
    ...indexBuilds(state),
    ...backupTasks(view, state.clock.at(nowMs, wallMs)),
  ];
}

function copyTasks(view: ClusterView, sessions: Sessions): Task[] {
  const tasks: Task[] = [];
  for (const fragment of view.fragments.values())
    for (const replica of fragment.replicas) {
      const task = copyTask(view, sessions, fragment, replica);
      if (task !== undefined) tasks.push(task);
    }
  return tasks;
}

function copyTask(
  view: ClusterView,
  sessions: Sessions,
  fragment: FragmentView,
  replica: ReplicaView,
): Task | undefined {
  const { node } = replica;
  const status = sessions.status(node, fragment.id);
  const isCatchingUp = replica.state === "joining" && status?.state !== "following" && status?.state !== "serving";
  if ((status?.transfer === undefined && !isCatchingUp) || view.nodes.get(node)?.state !== "up") return undefined;
  const task = (phase: string, progress: number, reason: string): Task => ({
    what: "copyStalled",
    id: `${fragment.id}/${node}/${phase}`,
    node,
    fragments: [fragment.id],
    progress,
    note: `the copy of ${view.tables.get(fragment.table)?.name}/${fragment.id} to ${node} is stalled: ${reason}`,
  });
  if (status === undefined) return task("log", 0, "the node has not opened the replica");
  if (status.transfer !== undefined)
    return task("rows", status.transfer.chunks, status.transfer.problem ?? "it is waiting for the node's disk");
  const reason = status.state === "faulted" ? "the replica is closed" : `it gets no log record after LSN ${status.lsn}`;
  return task("log", status.lsn, reason);
}

/** `timeMs` is the cluster time. */
function backupTasks({ backups, leader }: ClusterView, timeMs: number): Task[] {
  return [...backups.values()].map((report) => ({
    what: "backupStalled",
    id: report.name,
    node: leader,
    fragments: [],
    // The first copy of the tables covers no time yet, so each report without a problem counts as progress.
    progress: isRestorable(report) || report.problem !== undefined ? report.coveredUntilMs : report.reportedAtMs,
    note: `the continuous backup ${report.name} is stalled: ${backupProblem(report, timeMs)}`,
  }));
}

function backupProblem({ problem, reportedAtMs }: BackupReport, timeMs: number): string {
  if (timeMs - reportedAtMs <= silentAfterMs) return problem ?? "it is running, but receives no changes";
  return `its process has stopped reporting${problem === undefined ? "" : `; its last problem was: ${problem}`}`;
}

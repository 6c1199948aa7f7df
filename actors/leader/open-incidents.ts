// Raises incidents for stalled work, and ends open incidents whose condition is over.
// The ledger says which incidents are open, so a new leader neither repeats them nor ends them without evidence.

import type { Context } from "../../src/base/kernel/context.js";
import type { FragmentId, NodeId } from "../../src/base/names/subjects.js";
import { Progress } from "../../src/control/health/progress.js";
import { unreadableSettings } from "../../src/control/ledger/conversion.js";
import { type Incident, isOpen, maxNoteLength, type Task } from "../../src/control/ledger/incidents.js";
import type { ClusterView, FragmentView } from "../../src/control/ledger/view.js";
import type { Draft } from "./draft.js";
import type { Sessions } from "./sessions.js";

export const stalledAfterMs: Readonly<Record<Task["what"], number>> = {
  copyStalled: 30_000,
  indexStalled: 30_000,
  backupStalled: 60_000,
};
/** One cause can stall thousands of tasks, which must not displace all other incidents. */
export const maxOpenStallsPerKind = 16;
const reviewEveryMs = 1000;
const maxEventsPerReview = 4;

interface Watched {
  readonly task: Task;
  readonly progress: Progress;
  /** The task has advanced under this leader since it was last reported. */
  hasAdvanced: boolean;
  reportedAtMs: number;
}

export class OpenIncidents {
  private watched = new Map<string, Watched>();
  /** For each fragment whose replicas differ, the processes that were last compared. */
  private readonly compared = new Map<FragmentId, string>();
  private term = 0;
  private dueAtMs = 0;

  constructor(private readonly sessions: Sessions) {}

  review(draft: Draft, tasks: () => readonly Task[], { nowMs, wallMs }: Context): void {
    const { view } = draft;
    if (nowMs < this.dueAtMs || !this.hasAllReports(view)) return;
    this.dueAtMs = nowMs + reviewEveryMs;
    if (this.term !== view.term) this.watched.clear();
    this.term = view.term;
    this.watched = new Map(tasks().map((task) => [keyOf(task.what, task.id), this.observe(task, nowMs)]));
    const open = view.incidents.filter(isOpen);
    if (open.length === 0) this.compared.clear();
    for (const incident of open.filter((one) => this.isOver(view, one)).slice(0, maxEventsPerReview))
      draft.emit({ kind: "incidentReported", incident: { ...incident, endedMs: wallMs } });
    const maxEvents = draft.events.length + maxEventsPerReview;
    for (const watched of this.watched.values())
      if (draft.events.length < maxEvents) reportIfStalled(draft, watched, nowMs, wallMs);
  }

  private hasAllReports({ nodes }: ClusterView): boolean {
    return [...nodes.values()].every(({ id, state }) => state !== "up" || this.sessions.get(id)?.hasFullReport);
  }

  private observe(task: Task, nowMs: number): Watched {
    const known = this.watched.get(keyOf(task.what, task.id));
    // A backup's progress is a time, which goes back whenever the clock is corrected.
    const maxRestarts = task.what === "backupStalled" ? Number.POSITIVE_INFINITY : 1;
    if (known === undefined)
      return {
        task,
        progress: new Progress(task.progress, nowMs, maxRestarts),
        hasAdvanced: false,
        reportedAtMs: nowMs,
      };
    return { ...known, task, hasAdvanced: known.progress.observe(task.progress, nowMs) || known.hasAdvanced };
  }

  private isOver(view: ClusterView, { what, subtype, task, fragments, note }: Incident): boolean {
    if (task !== undefined) return this.watched.get(keyOf(what, task))?.hasAdvanced ?? true;
    if (subtype === "settingsUnreadable") return !unreadableSettings(view).includes(note);
    // A refusal of the whole control partition is removed by the recovery of its ledger.
    if (subtype === "ledgerLost") return false;
    return fragments.every((id) => {
      const fragment = view.fragments.get(id);
      if (fragment === undefined) return true;
      return this.isServing(fragment) && (what !== "replicaDiverged" || this.replicasAgree(fragment));
    });
  }

  private isServing({ id, primary, epoch }: FragmentView): boolean {
    const status = this.sessions.status(primary, id);
    return status?.state === "serving" && status.epoch === epoch;
  }

  private isInService(node: NodeId, fragment: FragmentId): boolean {
    const state = this.sessions.status(node, fragment)?.state;
    return state === "serving" || state === "following";
  }

  /** Requests a new comparison after a replica has restarted or moved, because an operator may have replaced it. */
  private replicasAgree({ id, primary, epoch, replicas }: FragmentView): boolean {
    const verified = this.sessions.status(primary, id)?.verified;
    if (replicas.length === 1 || replicas.every(({ node }) => verified?.agree.includes(node))) return true;
    if (!replicas.every(({ node, state }) => state === "ready" && this.isInService(node, id))) return false;
    const processes = [epoch, ...replicas.map(({ node }) => this.sessions.get(node)?.incarnation)].join();
    const isOutdated = this.compared.has(id) ? this.compared.get(id) !== processes : verified === undefined;
    if (isOutdated) this.sessions.get(primary)?.verify.add(id);
    this.compared.set(id, processes);
    return false;
  }
}

function keyOf(what: string, id: string): string {
  return `${what} ${id}`;
}

/** Raises the incident, or updates its reason. */
function reportIfStalled(draft: Draft, watched: Watched, nowMs: number, wallMs: number): void {
  const { what, id: task, node, fragments } = watched.task;
  if (nowMs - Math.max(watched.progress.sinceMs, watched.reportedAtMs) < stalledAfterMs[what]) return;
  const open = draft.view.incidents.filter((incident) => incident.what === what && isOpen(incident));
  const known = open.find((incident) => incident.task === task);
  const note = watched.task.note.slice(0, maxNoteLength);
  if (known === undefined ? open.length >= maxOpenStallsPerKind : known.note === note) return;
  watched.hasAdvanced = false;
  watched.reportedAtMs = nowMs;
  const atMs = known?.atMs ?? wallMs;
  draft.emit({ kind: "incidentReported", incident: { atMs, node, what, outcome: "noticed", fragments, note, task } });
}

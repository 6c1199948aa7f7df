// Incidents, and the bounded list of them that a view keeps.
// Most incidents describe a past event. A refusal or a stall describes a condition, and is open until the leader
// reports it again with `endedMs`.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import type { Immutable } from "../../base/kernel/immutable.js";
import { isName } from "../../base/names/subjects.js";

export const incidentsKept = 100;
export const maxNoteLength = 2048;

export const incidentSchema = z.object({
  atMs: z.number(),
  node: z.string().refine(isName, "a name: a letter, then letters, digits, _ and -"),
  what: z.enum([
    "logRegressed",
    "logRecreated",
    "logGap",
    "recordCorrupt",
    "replicaDiverged",
    "replicaRebuilt",
    /** A copy that differed from the majority was replaced, wholly or in part. */
    "replicaRepaired",
    "storeReplaced",
    "storeRolledBack",
    "storeCorrupt",
    // The remaining kinds need the feature `stallIncidents`.
    "copyStalled",
    "indexStalled",
    "backupStalled",
    "indexDuplicates",
  ]),
  /** `healed`: no acknowledged data lost. `refused`: closed until an operator acts. `noticed`: informational. */
  outcome: z.enum(["healed", "refused", "noticed"]),
  fragments: z.array(z.int().min(0)).max(limits.fragmentsPerTable),
  /** A human-readable description. */
  note: z.string().max(maxNoteLength),
  /** A more specific kind, shown instead of `what`. Versions up to 0.2 reject new values of `what`. */
  subtype: z.string().max(64).optional(),
  /** Identifies the stalled work among that of its kind. Needs `stallIncidents`. */
  task: z.string().max(512).optional(),
  /** When the leader found that the condition was over. Needs `stallIncidents`. */
  endedMs: z.number().optional(),
});
export type Incident = Immutable<z.output<typeof incidentSchema>>;
export type IncidentKind = Incident["what"];

export function isOpen(incident: Pick<Incident, "task" | "endedMs"> & { readonly outcome: string }): boolean {
  const { outcome, task, endedMs } = incident;
  return endedMs === undefined && (outcome === "refused" || task !== undefined);
}

/** Adds an incident, or replaces the open one that it updates or ends. Open incidents are evicted last. */
export function addIncident(
  view: { readonly clusterVersion: number; readonly incidents: Incident[] },
  incident: Incident,
): void {
  const { incidents } = view;
  const updated = incidents.findIndex((known) => isOpen(known) && updates(incident, known));
  incidents[updated < 0 ? incidents.length : updated] = incident;
  while (incidents.length > incidentsKept) {
    // Below cluster version 4 the oldest was evicted, and all processes must have the same view (I9).
    const past = view.clusterVersion >= 4 ? incidents.slice(0, -1).findIndex((known) => !isOpen(known)) : 0;
    incidents.splice(Math.max(0, past), 1);
  }
}

function updates(next: Incident, known: Incident): boolean {
  if (next.what !== known.what || next.task !== known.task) return false;
  if (next.task !== undefined) return true;
  const isSamePlace = next.node === known.node && next.fragments[0] === known.fragments[0];
  return next.endedMs !== undefined && isSamePlace && next.atMs === known.atMs && next.note === known.note;
}

/** Unfinished work. The leader raises an incident if it stalls, and ends that once it advances or is gone. */
export interface Task extends Pick<Incident, "node" | "fragments"> {
  readonly what: "copyStalled" | "indexStalled" | "backupStalled";
  /** Unique within `what`, and the same for every leader. */
  readonly id: string;
  /** Work done so far, in any unit. */
  readonly progress: number;
  /** Names the work and what it is waiting for. */
  readonly note: string;
}

// Tracks the demo's scaling decisions, their reasons, and whether they preceded the load.

import type { Snapshot } from "../replay/trial.js";

export interface NodesChange {
  /** Wall-clock time of the change, as opposed to simulated time. */
  readonly atMs: number;
  readonly nodes: number;
  readonly before: number;
  /** The leader's explanation. */
  readonly why: string;
}

export interface Course {
  /** Returns the change since the previous snapshot, if any. */
  look(snapshot: Snapshot): NodesChange | undefined;
  /** All changes, oldest first. */
  changes(): readonly NodesChange[];
  /** Number of scale-outs before and after the load exceeded the existing nodes' capacity. */
  cameEarly(): number;
  cameLate(): number;
}

/** `fullLoad` is the usable capacity of one node. */
export function createCourse(fullLoad: number): Course {
  const changes: NodesChange[] = [];
  let wanted: number | undefined;
  let [early, late] = [0, 0];
  return {
    look({ plan, loads, elapsedMs, beganAtMs }) {
      const { nodes, changedWhy: why = "" } = plan?.scaling ?? {};
      const before = wanted;
      wanted = nodes ?? wanted;
      if (nodes === undefined || before === undefined || nodes === before) return undefined;
      const asked = [...loads.values()].reduce((sum, load) => sum + load, 0);
      if (nodes > before && asked <= before * fullLoad) early++;
      else if (nodes > before) late++;
      const change = { atMs: beganAtMs + elapsedMs, nodes, before, why };
      changes.push(change);
      return change;
    },
    changes: () => changes,
    cameEarly: () => early,
    cameLate: () => late,
  };
}

// Compares the demo's day with forecasts, without them, and on a fixed cluster.

import type { DetailTable } from "../../../cluster/dashboard/topics.js";
import type { Snapshot, TrialResult } from "../replay/trial.js";
import type { Course } from "./course.js";

export interface ShownDay {
  readonly result: Pick<TrialResult, "snapshots" | "meter">;
  readonly course: Pick<Course, "cameEarly" | "cameLate">;
}

/** `ceiling` is the capacity of one node, in queries per second. */
export function compare(first: ShownDay, second: ShownDay, fixed: ShownDay, ceiling: number): DetailTable {
  const others = [second, fixed].map((day) => figuresOf(day, ceiling));
  return {
    heads: ["the same day", "with forecasts", "reacting", "fixed"],
    rows: figuresOf(first, ceiling).map((row, at) => [...row, ...others.map((other) => other[at]?.[1] ?? "")]),
    empty: "",
  };
}

function figuresOf(
  { result: { meter, snapshots }, course }: ShownDay,
  ceiling: number,
): readonly (readonly [string, string])[] {
  const { queries, missed } = meter.since(0);
  const isOver = ({ loads }: Snapshot): boolean => [...loads.values()].some((load) => load > ceiling);
  const over = snapshots.filter(isOver).length / Math.max(1, snapshots.length);
  const running = snapshots.reduce((all, one) => all + one.running, 0) / Math.max(1, snapshots.length);
  return [
    ["queries delayed or rejected", `${((100 * missed) / Math.max(1, queries)).toFixed(1)} %`],
    ["time with an overloaded node", `${Math.round(100 * over)} %`],
    ["average node count", running.toFixed(1)],
    ["scale-outs before, after the load rose", `${often(course.cameEarly())}, ${often(course.cameLate())}`],
  ];
}

const often = (times: number): string => ["never", "once", "twice"][times] ?? `${times} times`;

export function summaryOf({ rows: [missed = [], , nodes = []] }: DetailTable): string {
  const result = (column: number): string => `${nodes[column]} nodes and ${missed[column]}`;
  return `With forecasts: on average ${result(1)} of the queries delayed or rejected. Reacting: ${result(2)}. Fixed: ${result(3)}.`;
}

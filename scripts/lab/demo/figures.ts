// Compares the demo's day with and without forecasts.

import type { DetailTable } from "../../../cluster/dashboard/topics.js";
import type { Snapshot, TrialResult } from "../replay/trial.js";
import type { Course } from "./course.js";

export interface ShownDay {
  readonly result: Pick<TrialResult, "snapshots" | "meter">;
  readonly course: Pick<Course, "cameEarly" | "cameLate">;
}

/** `ceiling` is the capacity of one node, in queries per second. */
export function compare(first: ShownDay, second: ShownDay, ceiling: number): DetailTable {
  const [one, other] = [figuresOf(first, ceiling), figuresOf(second, ceiling)];
  return {
    heads: ["the same day", "with forecasts", "without"],
    rows: one.map(([name, value], at) => [name, value, other[at]?.[1] ?? ""]),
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
    ["queries delayed or rejected", `${missed} of ${queries}`],
    ["time with an overloaded node", `${Math.round(100 * over)} %`],
    ["average node count", running.toFixed(1)],
    ["scale-outs before, after the load rose", `${often(course.cameEarly())}, ${often(course.cameLate())}`],
  ];
}

const often = (times: number): string => ["never", "once", "twice"][times] ?? `${times} times`;

/** Summarises the comparison in one sentence. */
export function summaryOf({ rows: [refused = []] }: DetailTable): string {
  const [, one = "", other = ""] = refused;
  return `With forecasts ${one} queries were delayed or rejected, without them ${other}.`;
}

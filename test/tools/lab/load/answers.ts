// Builds the statistics of a run from a list of outcomes.

import { Recorder, type SecondStats } from "../../../../tools/lab/load/statistics.js";

export type Outcome = readonly [dueMs: number, endedMs: number, code?: string | undefined];

export function secondsOf(length: number, outcomes: readonly Outcome[], deadlineMs = 5000): readonly SecondStats[] {
  const recorder = new Recorder(0, deadlineMs);
  for (const [dueMs, endedMs, code] of outcomes)
    recorder.record({ client: 0, isWrite: false, dueMs, sentMs: dueMs, endedMs, code });
  return recorder.until(1000 * length);
}

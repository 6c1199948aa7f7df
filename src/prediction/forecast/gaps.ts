// Tells whether a forecast depends on values that were filled in for missing ones.

import { dayMs } from "../../base/text/time-zone.js";
import { isSeen } from "./history.js";
import type { SeriesState } from "./series-state.js";

/** A shorter gap, such as that of a restart, says little about the load around it. */
const maxMissingShare = 0.25;

/** Whether much of the last day is missing, or of the coming steps one day or one week earlier. */
export function dependsOnGap({ history, past, shape }: SeriesState): boolean {
  const day = Math.round(dayMs / shape.intervalMs);
  const isSparse = (first: number, length: number): boolean => {
    let missing = 0;
    for (let slot = Math.max(first, past.first); slot < first + length && slot <= past.last; slot++)
      if (!isSeen(history, slot)) missing++;
    return missing > maxMissingShare * length;
  };
  const next = past.last + 1;
  const { horizonSteps } = shape;
  return (
    isSparse(next - day, day) ||
    [horizonSteps, day, 7 * day].some((slotsAgo) => isSparse(next - slotsAgo, horizonSteps))
  );
}

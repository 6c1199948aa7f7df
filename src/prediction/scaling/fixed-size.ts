// The size at which a cluster is held while scaling does not pay: the smallest that met the overload budget in the last
// two weeks. Up to an hour of the worst day is disregarded, since one incident says little about the coming weeks.

import { daySlots } from "../forecast/horizons.js";
import type { ScalingConditions } from "./conditions.js";
import type { SlotRing } from "./slot-ring.js";

const rememberedSlots = 14 * daySlots;
const incidentSlots = 12;

/** Uses the loads before slot `end`. */
export function fixedSize(loads: SlotRing, end: number, conditions: ScalingConditions): number {
  let { least, most } = conditions;
  while (least < most) {
    const nodes = (least + most) >> 1;
    if (overloadShare(loads, end, nodes * conditions.nodeLoad) > conditions.overloadBudget) least = nodes + 1;
    else most = nodes;
  }
  return least;
}

function overloadShare(loads: SlotRing, end: number, capacity: number): number {
  let [known, overloaded, today, worstDay] = [0, 0, 0, 0];
  for (let slot = Math.max(0, end - rememberedSlots); slot < end; slot++) {
    const load = loads.at(slot);
    if (slot % daySlots === 0) today = 0;
    if (load >= 0) known++;
    if (!(load > capacity)) continue;
    overloaded++;
    worstDay = Math.max(worstDay, ++today);
  }
  return (overloaded - Math.min(incidentSlots, worstDay)) / Math.max(1, known);
}

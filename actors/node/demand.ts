// Publishes the demand for each local primary in its replica status.

import { type Bytes, compareBytes } from "../../src/base/kernel/bytes.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import type { CountedCell } from "../../src/prediction/load/counter.js";
import { type Demand, DemandMeter, demandDiffers } from "../../src/prediction/load/demand.js";
import { cellsByFragment, localPrimary, type MixState, readableReplicas } from "./mixes.js";

interface Tracked {
  readonly epoch: number;
  readonly to: Bytes;
  readonly meter: DemandMeter;
}

const unbounded = new Uint8Array(0);

/** Returns the function to call at the end of each sample interval. */
export function createDemandReporter(): (state: MixState, cells: readonly CountedCell[], spanMs: number) => void {
  let tracked = new Map<FragmentId, Tracked>();
  return (state, cells, spanMs) => {
    const { reports } = state.services;
    const byFragment = cellsByFragment(cells);
    const previous = tracked;
    tracked = new Map();
    for (const [fragment, status] of reports.statuses) {
      const view = localPrimary(state, fragment);
      if (view === undefined || status.state !== "serving") continue;
      const { epoch, to = unbounded } = view;
      const known = previous.get(fragment);
      // The counts of an interval with a handover, split or merge do not describe the fragment as it is now.
      if (known?.epoch !== epoch || compareBytes(known.to, to) !== 0) {
        tracked.set(fragment, { epoch, to, meter: new DemandMeter() });
        reports.amend({ ...status, demand: undefined }, false);
        continue;
      }
      tracked.set(fragment, known);
      const demand = known.meter.note(byFragment.get(fragment) ?? [], spanMs, readableReplicas(state, view));
      const isNews = (earlier: Demand): boolean => known.meter.isSettling() || demandDiffers(earlier, demand);
      if (status.demand === undefined ? !known.meter.isReady() : !isNews(status.demand)) continue;
      reports.amend({ ...status, demand: { ...demand, to } });
    }
  };
}

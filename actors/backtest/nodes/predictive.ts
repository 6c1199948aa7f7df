// Runs the leader's scaling controller in a backtest. A load of 1 is a node's usable capacity, as for every rival.

import type { SpecialCalendar } from "../../../src/prediction/forecast/calendar.js";
import { CalendarIndex } from "../../../src/prediction/forecast/calendar.js";
import { daySlots } from "../../../src/prediction/forecast/horizons.js";
import { SpecialTotal } from "../../../src/prediction/forecast/total-history.js";
import { ScalingController } from "../../../src/prediction/scaling/controller.js";
import type { Conditions, Scaler } from "./model.js";

export interface ScalerOptions {
  readonly calendar?: SpecialCalendar | undefined;
  /** Holds the size that the controller would choose if scaling never paid. */
  readonly isFixed?: boolean;
}

export function predictiveScaler(
  { stepMs, startMs, least, most, budget, resize }: Conditions,
  { calendar, isFixed }: ScalerOptions = {},
): Scaler {
  const controller = new ScalingController(stepMs);
  const conditions = { ...resize, nodeLoad: 1, least, most, overloadBudget: budget };
  const special = calendar && new SpecialTotal({ calendar: new CalendarIndex(calendar), startMs, slotMs: stepMs });
  const floors = new Float64Array(daySlots);
  return ({ load, ordered: present, serving, isResizing, storageNodes }) => {
    controller.observe(load, special?.take(load));
    floors.fill(storageNodes);
    return controller.decide(conditions, {
      present,
      serving,
      isResizing,
      floors,
      isFixed,
      expected: special?.expected(),
    }).wanted;
  };
}

// Derives a node's health signals from its last three samples. A condition counts if it holds in two of them, so that
// a single stall raises no warning, and a single quiet sample during overload does not clear one.

import { missesObjective, type Pressure } from "../../prediction/load/pressure.js";
import type { HealthSignals } from "./signals.js";

export interface HealthSample extends Pick<HealthSignals, "hotKey" | "senders" | "interval"> {
  readonly pressure: Pressure | undefined;
}

const windowSamples = 3;
const minSamples = 2;

export class RecentSamples {
  signals: Omit<HealthSignals, "intervalMs"> = {};
  private samples: readonly HealthSample[] = [];

  add(sample: HealthSample): void {
    this.samples = [sample, ...this.samples].slice(0, windowSamples);
    const saturated = this.latestRecurring(({ pressure }) => (pressure?.saturatedMs ?? 0) > 0);
    const shedding = this.latestRecurring(({ pressure }) => pressure?.saturatedMs === 0 && pressure.shedQps > 0);
    this.signals = {
      interval: sample.interval,
      saturation: saturated?.pressure,
      unexplainedShedQps: shedding?.pressure?.shedQps,
      slow: this.latestRecurring(({ pressure }) => pressure !== undefined && missesObjective(pressure))?.pressure,
      failedQps: this.latestRecurring(({ pressure }) => (pressure?.failedQps ?? 0) > 0)?.pressure?.failedQps,
      hotKey: (saturated ?? sample).hotKey,
      senders: this.latestRecurring(({ senders = [] }) => senders.length > 0)?.senders,
    };
  }

  private latestRecurring(holds: (sample: HealthSample) => boolean): HealthSample | undefined {
    const matching = this.samples.filter(holds);
    return matching.length >= minSamples ? matching[0] : undefined;
  }
}

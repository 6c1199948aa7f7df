// The demo's synthetic load: a repeating day with one peak per region. Regions are either spread around the world
// (`far`), so one is always busy, or in adjacent time zones (`near`), so all are quiet at night.

import { createDemand, type Demand, type Recorded } from "../replay/demand.js";

const hourMs = 3_600_000;
export const dayMs = 24 * hourMs;
const intervalMs = 10 * 60_000;
const nightly = 0.2;
const peakHour = { far: 19, near: 12 } as const;
const peakWidthHours = 2.6;
export const regionNames = ["asia", "europe", "america", "pacific"] as const;
/** Time zone offset between consecutive regions. */
const lagHours = { far: 24 / regionNames.length, near: 1 } as const;
const fragmentsEach = { far: 1, near: 5 } as const;
export type Distance = keyof typeof lagHours;

/** The load at a time of day, as a fraction of the peak. */
function shareAt(hour: number, distance: Distance): number {
  const fromPeak = ((((hour - peakHour[distance]) % 24) + 36) % 24) - 12;
  return nightly + (1 - nightly) * Math.exp(-0.5 * (fromPeak / peakWidthHours) ** 2);
}

/** `peakQps` is the combined peak of all regions. */
export function dailyDemand(days: number, peakQps: number, distance: Distance = "far"): Demand {
  const values = Float64Array.from({ length: (days * dayMs) / intervalMs }, (_, slot) =>
    shareAt((((slot + 0.5) * intervalMs) / hourMs) % 24, distance),
  );
  const day: Recorded = { name: "day", intervalMs, values };
  const regions = regionNames.length;
  return createDemand([day], {
    fragmentsPerSeries: fragmentsEach[distance] * regions,
    regions,
    lagMs: lagHours[distance] * hourMs,
    peakQps,
    fromMs: dayMs,
    toMs: 2 * dayMs,
  });
}

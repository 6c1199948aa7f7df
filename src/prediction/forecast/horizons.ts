// Defines the two forecast horizons, both derived from the sample interval. With the default of 10 s they are 12 steps
// of one minute and 12 steps of five minutes.

export const horizonNames = ["short", "long"] as const;
export type HorizonName = (typeof horizonNames)[number];

export interface Horizon {
  readonly name: HorizonName;
  readonly slotMs: number;
  readonly steps: number;
  readonly historySlots: number;
}

const samplesPerSlot = { short: 6, long: 30 } as const;
/** By default one day (short) and eight weeks (long). */
const historySlots = { short: 1440, long: 16_128 } as const;
export const horizonSteps = 12;
/** Slots of the long horizon in a day, at the default sample interval. */
export const daySlots = 288;

export function horizonsOf(sampleIntervalMs: number): readonly Horizon[] {
  return horizonNames.map((name) => ({
    name,
    slotMs: samplesPerSlot[name] * sampleIntervalMs,
    steps: horizonSteps,
    historySlots: historySlots[name],
  }));
}

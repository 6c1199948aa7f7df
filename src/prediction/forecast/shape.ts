// Defines the dimensions of a series' state: interval, horizon, history length and scored steps. A slot is one sampling
// interval, and step n of a forecast is the slot n intervals ahead. Neighbouring steps have similar errors, so losses,
// coefficients and residuals are stored only for a few scored steps (`anchors`) and interpolated.
// - The first scored step is step 1 and the last is the horizon.
// - Arrays indexed by scored step (`target`) have one more entry, for the peak over the horizon.

export interface SeriesShape {
  readonly intervalMs: number;
  readonly horizonSteps: number;
  /** Slots kept: 30 days of 5 minutes by default. */
  readonly historySlots?: number;
}

export interface Shape {
  readonly intervalMs: number;
  readonly horizonSteps: number;
  readonly historySlots: number;
  /** The forecast steps at which errors are tracked, ascending. Other steps are interpolated. */
  readonly anchors: readonly number[];
  /** Number of scored values (targets): one for each step in `anchors`, and one for the peak over the horizon. */
  readonly targets: number;
  /** Index of the peak over the horizon among the scored values. */
  readonly maxTarget: number;
  /** For each scored value, the number of steps until its actual value is known. */
  readonly delays: readonly number[];
}

export const defaultHistorySlots = 8640;
export const maxHorizonSteps = 720;
const maxHistorySlots = 1 << 17;
const minHistorySlots = 64;

/** Throws on an invalid shape. Shapes come from configuration, not from data, so that is a caller's bug. */
export function compileShape(shape: SeriesShape): Shape {
  const { intervalMs, horizonSteps, historySlots = defaultHistorySlots } = shape;
  whole("horizonSteps", horizonSteps, 1, maxHorizonSteps);
  whole("historySlots", historySlots, Math.max(minHistorySlots, horizonSteps * 4), maxHistorySlots);
  if (!(intervalMs > 0)) throw new RangeError(`intervalMs must be above 0, not ${intervalMs}`);
  const anchors = anchorsOf(horizonSteps);
  return {
    intervalMs,
    horizonSteps,
    historySlots,
    anchors,
    targets: anchors.length + 1,
    maxTarget: anchors.length,
    delays: [...anchors, horizonSteps],
  };
}

function whole(name: string, value: number, min: number, max: number): void {
  if (!Number.isInteger(value) || value < min || value > max)
    throw new RangeError(`${name} must be a whole number from ${min} to ${max}, not ${value}`);
}

/** Chooses the scored steps by halving the horizon down to 1, and returns them in ascending order. */
function anchorsOf(horizonSteps: number): number[] {
  const anchors: number[] = [];
  for (let step = horizonSteps; step >= 1; step = Math.floor(step / 2)) anchors.unshift(step);
  return anchors;
}

/** The nearest scored step at or before `step`, and the interpolation weight of the next one. */
export function anchorBefore(shape: Shape, step: number): { readonly anchor: number; readonly share: number } {
  const { anchors } = shape;
  let anchor = anchors.length - 1;
  while (anchor > 0 && (anchors[anchor] ?? 0) > step) anchor--;
  const here = anchors[anchor] ?? step;
  const next = anchors[anchor + 1];
  return { anchor, share: next === undefined ? 0 : (step - here) / (next - here) };
}

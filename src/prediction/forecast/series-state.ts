// The state of one series, as views into a single block of memory.

import type { Accuracy } from "./accuracy.js";
import type { Band } from "./bands/band.js";
import type { Blend } from "./blend.js";
import type { Calibration } from "./calibrate.js";
import type { History } from "./history.js";
import type { Mixture } from "./mixture.js";
import type { Past, PointModel } from "./models/model.js";
import type { Pending } from "./pending.js";
import type { Shape } from "./shape.js";
import type { UsualPattern } from "./usual-pattern.js";

export interface SeriesState {
  readonly version: number;
  readonly block: ArrayBuffer;
  /** Names of the disabled models. */
  readonly silent: ReadonlySet<string> | undefined;
  readonly past: Past;
  readonly shape: Shape;
  readonly history: History;
  /**
   * Five values: slots since the last refit; number of refits; slot count at the last season search; 1 + the first slot
   * of the current unbroken run of forecasts; and the recent maximum.
   */
  readonly marks: Float64Array;
  readonly models: readonly PointModel[];
  readonly blend: Blend;
  readonly bands: readonly Band[];
  readonly mixture: Mixture;
  readonly calibration: Calibration;
  readonly pattern: UsualPattern;
  readonly accuracy: Accuracy;
  /** Each model's current point forecasts: one per step, then one for the peak. */
  readonly points: Float32Array;
  readonly pendingPoints: Pending;
  /** The current quantiles, laid out as [scored step × quantile]. `centres` holds the matching point forecasts. */
  readonly rows: Float64Array;
  readonly centres: Float64Array;
  /** Each distribution model's quantiles and auxiliary value, kept until they can be scored. */
  readonly pendingBands: Pending;
  /** Final quantiles, point forecasts and seasonal naive forecasts, kept until they can be scored. */
  readonly pendingRows: Pending;
}

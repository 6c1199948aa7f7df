// Accuracy statistics of a well-calibrated forecast with half the loss of the seasonal naive baseline.

import type { RecordNews } from "../../../../src/api/protocol/forecast.js";
import { quantileLevels } from "../../../../src/prediction/forecast/quantiles.js";

export const goodRecord: RecordNews = {
  matured: 1000,
  coverage: [...quantileLevels],
  maxCoverage: [...quantileLevels],
  pinball: 1,
  naivePinball: 2,
  isDrifting: false,
  observed: 1000,
  missing: 0,
  late: 0,
};

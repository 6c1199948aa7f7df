// Naive forecast that repeats the last value. Hard to beat after a regime change and in a flash crowd.

import type { ModelKind } from "./model.js";

export const lastValue: ModelKind = {
  names: ["lastValue"],
  bind: (_from, shape) => ({
    predict(past, out) {
      out.fill(past.at(past.last), 0, shape.horizonSteps);
    },
  }),
};

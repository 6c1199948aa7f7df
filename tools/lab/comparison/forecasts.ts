// The results of `bench forecast`, as saved by `--save`.

import * as z from "zod";
import { geometricMean } from "./forecast-score.js";
import { originSchema } from "./markdown.js";

const accuracy = z.object({
  trace: z.string(),
  pinball: z.number(),
  cover90: z.number(),
  cover95: z.number(),
  cover99: z.number(),
  maxCover95: z.number(),
  /** Pinball loss of each reference model. */
  references: z.record(z.string(), z.number()),
});

export const forecastsSchema = originSchema.extend({ accuracy: z.array(accuracy) });

export type Forecasts = z.infer<typeof forecastsSchema>;
export type Accuracy = z.infer<typeof accuracy>;

interface Ratio {
  readonly model: string;
  /** The geometric mean of Foreshard's loss divided by the model's. */
  readonly ratio: number;
  readonly traces: number;
}

/** Each model is compared on the traces for which it has a result. */
export function ratiosOf(traces: readonly Accuracy[]): Ratio[] {
  const models = new Set(traces.flatMap(({ references }) => Object.keys(references)));
  return [...models].map((model) => {
    const ratios = traces.flatMap(({ pinball, references: { [model]: loss } }) =>
      loss === undefined ? [] : pinball / loss,
    );
    return { model, ratio: geometricMean(ratios), traces: ratios.length };
  });
}

// Worker jobs that refit a batch of series or rebuild them from their history.
// - A series that cannot be fitted yields null and does not fail the batch.

import * as z from "zod";
import type { GatherInput } from "../../../actors/forecaster/curves.js";
import type { FitOutput } from "../../../actors/forecaster/fits.js";
import type { PoolOutput } from "../../../actors/forecaster/priors.js";
import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import { poolColdStarts } from "../../../src/prediction/forecast/cold-start.js";
import { createRanks, type RankRing } from "../../../src/prediction/forecast/ranks.js";
import { fitSeries, rebuildSeries } from "../../../src/prediction/forecast/rebuild.js";
import { type PackedSeries, packSeries, unpackSeries } from "../../../src/prediction/forecast/series.js";
import type { SeriesState } from "../../../src/prediction/forecast/series-state.js";
import { gatherCurves, type LoadCurves } from "../../../src/prediction/load/curves.js";

const buffer = z.instanceof(ArrayBuffer);
const shape = z
  .object({ intervalMs: z.number().positive(), horizonSteps: z.int().min(1), historySlots: z.int().optional() })
  .transform(({ historySlots, ...rest }) => (historySlots === undefined ? rest : { ...rest, historySlots }));
const refitInput = z.object({ series: z.array(z.object({ version: z.int(), shape, buffers: z.array(buffer) })) });
const cells = z.instanceof(Float64Array);
const prior = z.object({ models: cells, bands: cells, shifts: cells, ratios: cells, series: z.int() });
const rebuildInput = z.object({
  series: z.array(
    z.object({ shape, first: z.int().min(0), values: buffer, prior: prior.optional(), block: buffer.optional() }),
  ),
});
const poolInput = z.object({ shape, stretches: z.array(buffer) });

const floats = z.instanceof(Float32Array);
const gatherInput = z.object({
  slotMs: z.number().positive(),
  series: z.array(z.object({ fragment: z.int(), first: z.int(), values: floats })),
}) satisfies z.ZodType<GatherInput>;

export function refitJob(input: unknown): Result<FitOutput> {
  const decoded = refitInput.safeParse(input);
  if (!decoded.success) return fail("BAD_REQUEST", "refitSeries expects {series: [{version, shape, buffers}, …]}");
  const ranks: (RankRing | null)[] = [];
  const series = decoded.data.series.map((packed, at) =>
    tried(() => {
      const state = unpackSeries(packed);
      const replayedRanks = createRanks(packed.shape.horizonSteps);
      ranks[at] = state !== undefined && fitSeries(state, replayedRanks) ? replayedRanks : null;
      return state;
    }),
  );
  return ok({ series, ranks });
}

export function rebuildJob(input: unknown): Result<FitOutput> {
  const decoded = rebuildInput.safeParse(input);
  if (!decoded.success) return fail("BAD_REQUEST", "rebuildSeries expects {series: [{shape, first, values}, …]}");
  const ranks = decoded.data.series.map(({ shape: { horizonSteps } }) => createRanks(horizonSteps));
  const series = decoded.data.series.map((one, at) =>
    tried(() => rebuildSeries(one.shape, one.first, new Float32Array(one.values), one.prior, ranks[at], one.block)),
  );
  return ok({ series, ranks });
}

export function poolJob(input: unknown): Result<PoolOutput> {
  const decoded = poolInput.safeParse(input);
  if (!decoded.success) return fail("BAD_REQUEST", "poolSeries expects {shape, stretches: [buffer, …]}");
  const { shape, stretches } = decoded.data;
  return ok({
    prior:
      poolColdStarts(
        shape,
        stretches.map((values) => new Float32Array(values)),
      ) ?? null,
  });
}

export function gatherJob(input: unknown): Result<LoadCurves> {
  const decoded = gatherInput.safeParse(input);
  return decoded.success
    ? ok(gatherCurves(decoded.data.series, decoded.data.slotMs))
    : fail("BAD_REQUEST", "gatherCurves expects {slotMs, series: [{fragment, first, values}, …]}");
}

function tried(work: () => SeriesState | undefined): PackedSeries | null {
  try {
    const state = work();
    return state === undefined ? null : packSeries(state);
  } catch {
    return null;
  }
}

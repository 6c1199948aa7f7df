// Encodes forecaster messages as msgpack, with numeric arrays as little-endian float32 bytes.
// Decoding never throws. An invalid message yields a fault and is skipped.

import * as z from "zod";
import { decoderOf } from "../../base/kernel/decoder.js";
import type { Result } from "../../base/kernel/fault.js";
import { listed, maybe } from "../../base/kernel/listed.js";
import { isName } from "../../base/names/subjects.js";
import { dayAheadSteps } from "../../prediction/forecast/day-ahead.js";
import { horizonNames } from "../../prediction/forecast/horizons.js";
import { quantileCount } from "../../prediction/forecast/quantiles.js";
import type { TotalHistory } from "../../prediction/forecast/total-history.js";
import { type LoadCurves, maxCurveParts, maxCurveSlots, maxCurves } from "../../prediction/load/curves.js";
import { isGroup } from "../../prediction/load/group.js";
import type { ForecasterAlive, ForecastNews, ForecastQuery, RecordNews, SeriesNews } from "./forecast.js";

/** Release 0.4 also sends other guesses, which do not prevent a scale-in. */
const specialDayGuess = "specialDay";

export function encodeNews({ totalHistory: history, day, curves, ...news }: ForecastNews): unknown {
  const daysAhead = news.series.flatMap(({ dayAhead }, series) =>
    dayAhead === undefined ? [] : [dayAheadNews.cells({ ...dayAhead, series, loads: bytesOf(dayAhead.loads) })],
  );
  return {
    ...news,
    series: news.series.map(seriesWire),
    ...(daysAhead.length > 0 && { daysAhead }),
    ...(history?.isGuess === true && { totalGuess: specialDayGuess }),
    ...(history === undefined ? {} : { totalHistory: historyWire(history) }),
    ...(day === undefined
      ? {}
      : { day: dayNews.cells({ ...day, loads: bytesOf(day.loads), nodes: bytesOf(day.nodes) }) }),
    ...(curves === undefined ? {} : { curves: curvesWire(curves) }),
  };
}

function historyWire({ slotMs, first, loads, nodes, usual, expected }: TotalHistory): unknown {
  return {
    slotMs,
    first,
    loads: bytesOf(loads),
    nodes: bytesOf(nodes),
    ...(usual && { usual: bytesOf(usual) }),
    ...(expected && { expected: bytesOf(expected) }),
  };
}

function recordWire(record: RecordNews): unknown {
  return recordNews.cells({
    ...record,
    coverage: bytesOf(Float32Array.from(record.coverage)),
    maxCoverage: bytesOf(Float32Array.from(record.maxCoverage)),
    // NaN is sent as null, because JSON-like data has no other representation for a missing number.
    pinball: Number.isNaN(record.pinball) ? null : record.pinball,
    naivePinball: Number.isNaN(record.naivePinball) ? null : record.naivePinball,
  });
}

function seriesWire(series: SeriesNews): unknown {
  return seriesNews.cells({
    ...series,
    steps: bytesOf(series.steps),
    max: bytesOf(series.max),
    recent: bytesOf(series.recent),
    weights: series.weights.map((weight) => Math.round(weight * 1e4) / 1e4),
    record: recordWire(series.record),
    profiles: series.profiles.map(profileNews.cells),
  });
}

function curvesWire(past: LoadCurves): unknown {
  return loadCurves.cells({ ...past, curves: past.curves.map(bytesOf), parts: past.parts.map(curvePart.cells) });
}

function bytesOf(floats: Float32Array): Uint8Array {
  return new Uint8Array(floats.buffer, floats.byteOffset, floats.byteLength).slice();
}

const maxBytes = 64 * 1024;
const count = z.int().min(0);
const bytes = z.instanceof(Uint8Array).refine(({ length }) => length <= maxBytes);
const floats = bytes
  .refine(({ length }) => length % 4 === 0)
  // Copy the bytes, because a view of a larger buffer may not be aligned for floats.
  .transform((given) => new Float32Array(new Uint8Array(given).buffer));
const row = floats.refine(({ length }) => length % quantileCount === 0 && length > 0);
const shares = floats.transform((given) => Array.from(given));
const number = z
  .number()
  .nullable()
  .transform((given) => given ?? Number.NaN);
const name = z.string().refine(isName);
const word = z.string().min(1).max(256);

const recordNews = listed({
  matured: count,
  coverage: shares,
  maxCoverage: shares,
  pinball: number,
  naivePinball: number,
  isDrifting: z.boolean(),
  observed: count,
  missing: count,
  late: count,
});
const profileNews = listed({ name: z.string().max(64), trust: z.number().min(0).max(1) });
const seriesNews = listed({
  fragment: count,
  table: count,
  group: z.string().refine(isGroup),
  horizon: z
    .int()
    .min(0)
    .max(horizonNames.length - 1),
  origin: count,
  steps: row,
  max: row,
  recent: floats,
  ranks: bytes,
  weights: z.array(z.number()).max(64),
  record: recordNews.schema,
  profiles: z.array(profileNews.schema).max(64),
});
const dayNews = listed({ slotMs: z.number().positive(), first: count, loads: floats, nodes: floats });
/** NaN marks a missing value. */
const rates = floats.refine((given) => !given.some((value) => value < 0 || value === Number.POSITIVE_INFINITY));
/** `series` is an index into the message's series, whose lists earlier versions allow no additions to. */
const dayAheadNews = listed({
  series: count,
  stepMs: z.number().positive(),
  first: count,
  loads: rates.refine((given) => given.length === dayAheadSteps && !given.some(Number.isNaN)),
});
const historySchema = z
  .object({
    slotMs: z.number().positive(),
    first: count,
    loads: rates,
    nodes: rates,
    usual: rates.optional(),
    expected: rates.optional(),
  })
  .refine(({ loads, nodes, usual = loads }) => nodes.length === loads.length && usual.length === loads.length);
const forecasterSchema = z.object({
  id: name,
  incarnation: word,
  series: count,
  rebuilding: count,
  fitsWaiting: count,
  fitWaitMs: z.number().min(0),
  fitsFailed: count,
  foreign: count,
  duplicates: count,
  strays: count,
  staleMs: z.number().min(0).optional(),
});
const curvePart = listed({ fragment: count, curve: count, share: z.number().min(0).max(1) });
const loadCurves = listed({
  slotMs: z.number().positive(),
  first: count,
  curves: z.array(floats.refine(({ length }) => length <= maxCurveSlots)).max(maxCurves),
  parts: z.array(curvePart.schema).max(maxCurveParts),
});
const curvesSchema = loadCurves.schema.refine(
  ({ curves, parts }) =>
    parts.every(({ curve }) => curve < curves.length) && curves.every(({ length }) => length === curves[0]?.length),
);
const newsSchema = z
  .object({
    forecaster: forecasterSchema,
    slotMs: z.array(z.number().positive()).length(horizonNames.length),
    models: z.array(z.string().max(64)).max(64),
    series: z.array(seriesNews.schema).max(1024),
    daysAhead: z.array(dayAheadNews.schema).max(1024).optional(),
    totalGuess: word.optional(),
    totalHistory: historySchema.optional(),
    day: dayNews.schema.optional(),
    curves: curvesSchema.optional(),
  })
  .transform(({ daysAhead = [], ...news }) => {
    const days = new Map(daysAhead.map(({ series, ...dayAhead }) => [series, dayAhead]));
    return { ...news, series: news.series.map((one, at) => (days.has(at) ? { ...one, dayAhead: days.get(at) } : one)) };
  })
  .transform(({ totalGuess, totalHistory: history, ...news }) =>
    history === undefined ? news : { ...news, totalHistory: { ...history, isGuess: totalGuess === specialDayGuess } },
  );
const aliveSchema = z.object({ id: name, incarnation: word, leaving: z.boolean() });
const querySchema = z.object({
  table: name,
  fragments: z.array(count).max(4096),
  group: maybe(z.string()),
  horizon: z.enum(horizonNames),
  skip: count,
});

export const decodeNews: (body: unknown) => Result<ForecastNews> = decoderOf(newsSchema, "a forecast message");
export const decodeAlive: (body: unknown) => Result<ForecasterAlive> = decoderOf(aliveSchema, "a forecaster heartbeat");
export const decodeForecastQuery: (body: unknown) => Result<ForecastQuery> = decoderOf(querySchema, "a forecast query");

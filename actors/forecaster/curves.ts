// Publishes the last weeks of this forecaster's load history, which leaders use to backtest policies.
// - It is published periodically and unconditionally, so a new leader has it within an hour.
// - A worker thread compresses the histories.

import type { ForecastNews } from "../../src/api/protocol/forecast.js";
import { encodeNews } from "../../src/api/protocol/forecast-codec.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effect, Effects, WorldMessage } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { subjects } from "../../src/base/names/subjects.js";
import { lastValues } from "../../src/prediction/forecast/history.js";
import { horizonNames } from "../../src/prediction/forecast/horizons.js";
import { type LoadCurves, maxCurveParts, maxCurveSlots, type PastSeries } from "../../src/prediction/load/curves.js";
import type { ForecasterState } from "./state.js";
import { stateNews } from "./status.js";

export interface GatherInput {
  readonly slotMs: number;
  readonly series: readonly PastSeries[];
}

export const curvesTimer = "curves";
const long = horizonNames.indexOf("long");
/** Initial delay and interval of publication, in long-horizon slots. */
const firstAfterSlots = 2;
const everySlots = 12;

export function firstCurvesMs({ horizons }: ForecasterState): number {
  return firstAfterSlots * (horizons[long]?.slotMs ?? 0);
}

export function collectHistory(state: ForecasterState): Effects {
  const { horizons, entries, tickets } = state;
  const slotMs = horizons[long]?.slotMs ?? 0;
  const again: Effect = { kind: "wake", name: curvesTimer, afterMs: everySlots * slotMs };
  const known = [...entries.values()].flatMap(({ fragment, lanes }) => {
    const series = lanes[long]?.series;
    return series === undefined ? [] : [{ fragment, series }];
  });
  // Skip this round while histories are still being loaded.
  if (known.length < entries.size || known.length === 0) return [again];
  const highest = ({ series }: (typeof known)[number]): number => series.marks[4] ?? 0;
  const input: GatherInput = {
    slotMs,
    series: known
      .sort((a, b) => highest(b) - highest(a))
      .slice(0, maxCurveParts)
      .map(({ fragment, series }) => ({ fragment, ...lastValues(series.history, maxCurveSlots) })),
  };
  state.gathering = tickets.next();
  return [again, { kind: "compute", job: "gatherCurves", input, ticket: state.gathering }];
}

/** Returns undefined if the result belongs to another job. */
export function onGathered(
  state: ForecasterState,
  { ticket, outcome }: Extract<WorldMessage, { kind: "computed" }>,
  context: Context,
): Effects | undefined {
  if (ticket !== state.gathering) return undefined;
  state.gathering = undefined;
  const curves = outcome.ok ? curvesIn(outcome.output) : undefined;
  if (curves === undefined) return none;
  const news: ForecastNews = {
    forecaster: stateNews(state, context),
    slotMs: state.horizons.map(({ slotMs }) => slotMs),
    models: [],
    series: [],
    curves,
  };
  return [{ kind: "publish", subject: subjects.forecasts, body: encodeNews(news) }];
}

/** The output comes from our own worker, so a shallow check suffices. */
function curvesIn(output: unknown): LoadCurves | undefined {
  return typeof output === "object" && output !== null && "curves" in output && "parts" in output
    ? (output as LoadCurves)
    : undefined;
}

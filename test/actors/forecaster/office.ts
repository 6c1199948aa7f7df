// Weeks of an office's load as stored samples, and the forecasts that a forecaster publishes from them.

import assert from "node:assert/strict";
import type { SeriesNews } from "../../../src/api/protocol/forecast.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { highIndex, lowIndex, medianIndex, quantileCount } from "../../../src/prediction/forecast/quantiles.js";
import type { TotalHistory } from "../../../src/prediction/forecast/total-history.js";
import { packSample } from "../../../src/prediction/load/sample.js";
import { HistoryFeed } from "../../../src/prediction/scaling/history-feed.js";
import { Ensemble } from "./ensemble.js";

export const slotMs = 300_000;
export const hourMs = 3_600_000;
export const dayMs = 24 * hourMs;
/** A Monday. */
export const startMs = Date.UTC(2026, 3, 6);

export function officeLoad(atMs: number, isHoliday = false): number {
  const [day, hour] = [Math.floor((atMs - startMs) / dayMs), (atMs % dayMs) / hourMs];
  return 50 + (isHoliday || day % 7 >= 5 ? 100 : 950) * Math.exp(-(((hour - 12.5) / 4.5) ** 4));
}

export class Office extends Ensemble {
  total: TotalHistory | undefined;
  series: SeriesNews | undefined;
  private readonly random = seededRandom(1);

  constructor(
    private readonly nodes = 1,
    private readonly loadAt: (atMs: number) => number | undefined = officeLoad,
  ) {
    super(2, 10_000);
    this.skewMs = startMs - this.wallMs;
    this.onNews = ({ totalHistory, series }) => {
      this.total = totalHistory ?? this.total;
      this.series = series.find(({ horizon }) => horizon === 1) ?? this.series;
    };
  }

  /** Stores one sample per node and slot. Running forecasters take part in the time that passes. */
  runUntil(day: number, hour = 0): this {
    while (this.wallMs + slotMs <= startMs + day * dayMs + hour * hourMs + slotMs / 2) {
      const qps = this.loadAt(this.wallMs + slotMs / 2);
      this.pass(slotMs - (this.wallMs % slotMs));
      for (let node = 1; node <= this.nodes && qps !== undefined; node++) {
        const count = ((qps * slotMs) / 1000 / this.nodes) * (0.95 + 0.1 * this.random.next());
        this.store(packSample(this.sample({ "0/shop": count }, { node: `n${node}`, spanMs: slotMs })));
      }
    }
    this.pass(this.members.size === 0 ? 0 : 20_000);
    return this;
  }

  /** Drops the samples that a stream of limited size would no longer have. */
  keepSamples(ms: number): this {
    this.stream.splice(
      0,
      this.stream.findIndex(({ timeMs }) => timeMs >= this.wallMs - ms),
    );
    return this;
  }

  /** What the leader expects of the total load in a half hour, counted from 1; NaN if it has no forecast. */
  totalIn(step: number): number {
    const feed = new HistoryFeed(slotMs);
    for (let week = 0; week < 5; week++) feed.take(this.total);
    return feed.forecast()?.middle[step - 1] ?? Number.NaN;
  }

  restart(): this {
    this.kill("f1");
    [this.total, this.series] = [undefined, undefined];
    this.begin("f1").pass(20_000);
    return this;
  }
}

/** The quantiles of a step, counted from 1. */
export function stepOf(news: { readonly steps: Float32Array } | undefined, step: number) {
  assert.ok(news !== undefined, "no forecast was published");
  const at = (index: number): number => news.steps[(step - 1) * quantileCount + index] ?? Number.NaN;
  return { low: at(lowIndex), median: at(medianIndex), high: at(highIndex) };
}

export function assertNear(actual: number, expected: number, share: number): void {
  assert.ok(Math.abs(actual / expected - 1) <= share, `${actual} is not within ${100 * share} % of ${expected}`);
}

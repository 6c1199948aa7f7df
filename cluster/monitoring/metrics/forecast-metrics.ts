// Metrics of forecast load, forecast accuracy, overload risk and forecaster state.

import { horizonNames } from "../../../src/prediction/forecast/horizons.js";
import { quantileLevels } from "../../../src/prediction/forecast/quantiles.js";
import type { ClusterMonitor } from "../collector/monitor.js";
import type { MetricSet } from "./metric-set.js";
import type { TableNames } from "./tables.js";

/** Only a few quantiles are exported, because each adds a series per table and horizon. */
const exportedLevels: readonly number[] = [0.05, 0.5, 0.95, 0.99];

export function forecastMetrics({ gauge, counter }: MetricSet, monitor: ClusterMonitor, names: TableNames): () => void {
  const series = gauge("foreshard_forecast_series", "Series being forecast", ["table", "horizon"]);
  const coverage = gauge(
    "foreshard_forecast_coverage_ratio",
    "Share of values below the quantile; should equal the level",
    ["table", "horizon", "level"],
  );
  const loss = gauge("foreshard_forecast_pinball_ratio", "Loss compared with the naive forecast; below 1 is better", [
    "table",
    "horizon",
  ]);
  const drifting = gauge("foreshard_forecast_drifting_series", "Series whose accuracy changed", ["table", "horizon"]);
  const matured = counter("foreshard_forecast_matured_total", "Forecasts evaluated against actual load", [
    "table",
    "horizon",
  ]);
  const peak = gauge(
    "foreshard_node_forecast_operations_per_second",
    "Quantiles of the forecast peak load within the horizon",
    ["node", "horizon", "quantile"],
  );
  const capacity = gauge(
    "foreshard_node_capacity_operations_per_second",
    "Estimated rate that the node sustains within the latency objective",
    ["node"],
  );
  const risk = gauge("foreshard_node_overload_risk_ratio", "Probability that load exceeds capacity", [
    "node",
    "horizon",
  ]);
  const owned = gauge("foreshard_forecaster_series", "Assigned series", ["forecaster"]);
  const rebuilding = gauge("foreshard_forecaster_rebuilding", "Series being rebuilt from history", ["forecaster"]);
  const waiting = gauge("foreshard_forecaster_fits_waiting", "Series waiting for a fit", ["forecaster"]);
  const waited = gauge("foreshard_forecaster_fit_wait_seconds", "Longest wait for a fit", ["forecaster"]);
  const stale = gauge("foreshard_forecaster_stale_seconds", "Age of a stale load history, or 0", ["forecaster"]);
  const failed = counter("foreshard_forecaster_fits_failed_total", "Failed fits", ["forecaster"]);
  const foreign = counter("foreshard_forecaster_foreign_total", "Unreadable messages among samples", ["forecaster"]);

  function writeRecords(): void {
    for (const record of monitor.nodeForecasts.records()) {
      const table = names.of(record.partition, record.table);
      if (table === undefined) continue;
      const labels = { table, horizon: record.horizon };
      series(record.series, labels);
      drifting(record.drifting, labels);
      matured(record.matured, labels);
      if (record.naivePinball > 0) loss(record.pinball / record.naivePinball, labels);
      quantileLevels.forEach((level, q) => {
        const share = record.coverage[q];
        if (share !== undefined && exportedLevels.includes(level)) coverage(share, { ...labels, level: String(level) });
      });
    }
  }

  return () => {
    writeRecords();
    for (const horizon of horizonNames) {
      for (const [node, band] of monitor.bands(horizon)) {
        peak(band.peakMiddle, { node, horizon, quantile: "0.5" });
        peak(band.peakHigh, { node, horizon, quantile: "0.95" });
        if (band.risk !== undefined) risk(band.risk, { node, horizon });
      }
    }
    for (const node of monitor.traffic.now().keys()) {
      const held = monitor.replicas.capacityOf(node);
      if (held !== undefined) capacity(held, { node });
    }
    for (const state of monitor.nodeForecasts.forecasters(performance.now())) {
      const labels = { forecaster: state.id };
      owned(state.series, labels);
      rebuilding(state.rebuilding, labels);
      waiting(state.fitsWaiting, labels);
      waited(state.fitWaitMs / 1000, labels);
      stale((state.staleMs ?? 0) / 1000, labels);
      failed(state.fitsFailed, labels);
      foreign(state.foreign, labels);
    }
  };
}

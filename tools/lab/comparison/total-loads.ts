// Reads the total load of each trace in a folder, in the steps of the node-count backtest.

import { readdir } from "node:fs/promises";
import { basename, join, sep } from "node:path";
import { defaultStepMs } from "../../../actors/backtest/nodes/model.js";
import { FaultError } from "../../../cluster/client/index.js";
import { type RecordedSeries, readTraces } from "../../../scripts/cli/trace-file.js";
import { dayMs } from "../../../src/base/text/time-zone.js";
import { intervalOf } from "../../../src/prediction/forecast/replay.js";
import { align } from "../../../src/prediction/recorded/align.js";
import { printProgress } from "../live/figures.js";
import type { TotalLoad } from "./node-counts.js";

export interface LoadOptions {
  readonly days: number;
  /** Interpolates between coarse samples instead of repeating them. */
  readonly ramps?: boolean;
}

export function traceNameOf(path: string): string {
  return basename(path).replace(/\.\w+(?:\.gz)?$/, "");
}

/** Includes subfolders. Of several files with one name, the least deep is used. */
export async function traceFilesIn(folder: string): Promise<string[]> {
  const paths = (await readdir(folder, { recursive: true }))
    .filter((path) => /\.(?:csv|jsonl?)(?:\.gz)?$/.test(path))
    .sort((one, other) => one.split(sep).length - other.split(sep).length || one.localeCompare(other));
  const names = paths.map(traceNameOf);
  return paths.filter((path, at) => names.indexOf(traceNameOf(path)) === at).map((path) => join(folder, path));
}

/** Series that cannot be added up are returned separately. A file that is no trace is reported and skipped. */
export async function totalLoadsOf(path: string, options: LoadOptions): Promise<TotalLoad[]> {
  try {
    return totalsOf(traceNameOf(path), await readTraces([path]), options);
  } catch (error) {
    if (!(error instanceof FaultError)) throw error;
    printProgress(`skipped ${error.message}`);
    return [];
  }
}

function totalsOf(name: string, recorded: readonly RecordedSeries[], options: LoadOptions): TotalLoad[] {
  const maxSlots = Math.ceil((options.days * dayMs) / defaultStepMs);
  const aligned = align(recorded, { intervalMs: defaultStepMs, gaps: "hold", maxSlots });
  if (!aligned.ok) {
    printProgress(`${name}: ${aligned.why}`);
    return recorded.length > 1 ? recorded.flatMap((one) => totalsOf(`${name}/${one.name}`, [one], options)) : [];
  }
  const { series, startMs, notes } = aligned.value;
  for (const note of notes) printProgress(`${name}: ${note}`);
  const values = series
    .map((one) => (options.ramps ? interpolated(one) : one.values))
    .reduce((sums, one) => sums.map((sum, step) => sum + (one[step] ?? 0)));
  return [{ name, startMs, values }];
}

/** Linear interpolation between the midpoints of the samples. */
function interpolated({ samples, values }: RecordedSeries & { readonly values: Float64Array }): Float64Array {
  const each = Math.max(1, Math.round((intervalOf(samples, Number.POSITIVE_INFINITY) ?? 0) / defaultStepMs));
  return values.map((value, step) => {
    const offset = ((step % each) + 0.5) / each - 0.5;
    return value + Math.abs(offset) * ((values[step + Math.sign(offset) * each] ?? value) - value);
  });
}

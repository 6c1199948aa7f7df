// The size history of each table, from which growth is forecast. It is in the ledger, so it survives elections.

import * as z from "zod";

/** Cluster time, and the bytes of one replica of every row. */
export type SizeSample = readonly [atMs: number, bytes: number];
/** By table id, in ascending order. Samples are oldest first. */
export type SizeHistories = readonly (readonly [table: number, samples: readonly SizeSample[]])[];

/** Stands for all replicas in other control partitions. No table has this id. */
export const foreignTables = 0;

const pairs = z.array(z.tuple([z.int().min(0), z.int().min(0)]));
export const sizeHistoriesSchema = z.array(z.tuple([z.int().min(0), pairs]));
export const sizesSampledSchema = z.object({ kind: z.literal("sizesSampled"), atMs: z.int().min(0), sizes: pairs });

// Every process must thin a history alike (I9), so these values are part of the format.
export const sizeHistoryMs = 7 * 86_400_000;
const maxSamples = 32;
const recentSamples = 6;

interface Sampled {
  readonly atMs: number;
  readonly sizes: readonly (readonly [table: number, bytes: number])[];
}

export function applySizes(
  view: { sizes?: SizeHistories | undefined; readonly tables: ReadonlyMap<number, unknown> },
  { atMs, sizes }: Sampled,
): void {
  const histories = new Map(view.sizes);
  for (const [table, bytes] of sizes) histories.set(table, withSample(histories.get(table) ?? [], [atMs, bytes]));
  view.sizes = [...histories].filter(([id]) => id === foreignTables || view.tables.has(id)).sort(([a], [b]) => a - b);
}

/** Keeps the latest samples, and thins the others evenly. Samples from before the clock was set back are dropped. */
export function withSample(history: readonly SizeSample[], sample: SizeSample): readonly SizeSample[] {
  const samples = [...history.filter(([atMs]) => atMs < sample[0]), sample];
  const timeOf = (index: number): number => (samples[index] ?? sample)[0];
  while (timeOf(1) <= sample[0] - sizeHistoryMs) samples.shift();
  if (samples.length <= maxSamples) return samples;
  const gapWithout = (index: number): number => timeOf(index + 1) - timeOf(index - 1);
  let densest = 1;
  for (let index = 2; index < samples.length - recentSamples; index++)
    if (gapWithout(index) < gapWithout(densest)) densest = index;
  return samples.filter((_, index) => index !== densest);
}

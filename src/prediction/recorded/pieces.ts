// Joins a series that was exported in several files, each with a part of the period.

import type { Samples } from "../forecast/replay.js";
import type { NamedSamples } from "./align.js";
import { Recording } from "./recording.js";

/** The last sample of a piece may be incomplete, and so differ from the next piece's. */
const maxConflicts = 1;

/** Series of one name are pieces of one series unless they disagree where they overlap. The later piece wins. */
export function joinPieces<T extends NamedSamples>(recorded: readonly T[]): T[] {
  const byName = new Map<string, T[]>();
  for (const one of recorded) {
    const known = byName.get(one.name) ?? [];
    const at = known.findIndex(({ samples }) => conflictsOf(samples, one.samples) <= maxConflicts);
    const whole = known[at];
    if (whole === undefined) known.push(one);
    else known[at] = { ...whole, samples: joined(whole.samples, one.samples) };
    byName.set(one.name, known);
  }
  return [...byName.values()].flat();
}

/** Counts the samples of `whole` within the period of `piece` that `piece` does not repeat. */
function conflictsOf(whole: Samples, piece: Samples): number {
  const [fromMs = 0, toMs = 0] = [piece.timesMs[0], piece.timesMs.at(-1)];
  let [at, conflicts] = [0, 0];
  whole.timesMs.forEach((atMs, row) => {
    if (atMs < fromMs || atMs > toMs) return;
    while ((piece.timesMs[at] ?? toMs) < atMs) at++;
    if (piece.timesMs[at] !== atMs || !Object.is(piece.values[at], whole.values[row])) conflicts++;
  });
  return conflicts;
}

function joined(...pieces: Samples[]): Samples {
  const recording = new Recording();
  for (const { timesMs, values } of pieces.sort((one, other) => (other.timesMs[0] ?? 0) - (one.timesMs[0] ?? 0)))
    for (const [row, atMs] of timesMs.entries()) recording.push(atMs, values[row] ?? Number.NaN);
  return recording.finish("first").samples;
}

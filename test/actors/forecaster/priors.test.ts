import assert from "node:assert/strict";
import { type PoolInput, priorFor, pumpPools } from "../../../actors/forecaster/priors.js";
import type { Entry, ForecasterState } from "../../../actors/forecaster/state.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { createSeries, observe } from "../../../src/prediction/forecast/series.js";

/** A mature series of table 1 with a constant load. */
function entryOf(fragment: number, group: string, load: number): Entry {
  const series = createSeries({ intervalMs: 5000, horizonSteps: 4, historySlots: 200 });
  for (let slot = 0; slot < 130; slot++) observe(series, slot, load);
  return { key: `${fragment}/${group}`, fragment, table: 1, group, lanes: [{ index: 0, series }] } as never;
}

describe("the prior of a new series", () => {
  it("is learned from its own table, not from one with the same id in another control partition", () => {
    // Fragments 0 and 16 are in partition 0; fragments 1 and 17 in partition 1.
    const entries = ["a", "b", "c"].flatMap((group) => [entryOf(0, group, 100), entryOf(1, group, 7)]);
    const state: ForecasterState = {
      entries: new Map(entries.map((entry) => [entry.key, entry])),
      pools: { wanted: new Set(), made: new Map() },
      refitEveryMs: 1000,
      tickets: { next: () => 1 },
    } as never;
    const loadsLearned = [16, 17].map((fragment) => {
      priorFor(state, { index: 0 } as never, { fragment, table: 1 });
      const [job] = pumpPools(state, { nowMs: 0 } as Context);
      assert.ok(job?.kind === "compute", `no prior is computed for fragment ${fragment}`);
      return [...new Set((job.input as PoolInput).stretches.flatMap((stretch) => [...new Float32Array(stretch)]))];
    });
    assert.deepEqual(loadsLearned, [[100], [7]]);
  });
});

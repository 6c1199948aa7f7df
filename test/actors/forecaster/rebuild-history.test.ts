import assert from "node:assert/strict";
import { BlockPool } from "../../../actors/forecaster/block-pool.js";
import { onComputed, pump, type RebuildInput } from "../../../actors/forecaster/fits.js";
import type { ForecasterState } from "../../../actors/forecaster/state.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { threadDied } from "./ensemble.js";

const context = { nowMs: 0, wallMs: 0 } as Context;

/** The parts of the state that the scheduling of fits reads. */
function emptyState(): ForecasterState {
  return {
    entries: new Map(),
    blocks: new BlockPool(),
    fits: { running: new Map(), rebuilds: [], refits: [], failed: 0 },
    pools: { wanted: new Set(), made: new Map([["0/0/1", { madeAtMs: 0 }]]) },
    refitEveryMs: 1000,
    pendingWork: { adoptions: [] },
    tickets: { next: () => 1 },
    pasts: [],
    tails: [],
    outgoing: [],
  } as never;
}

describe("the history for a rebuild", () => {
  it("is sent again after a failed job", () => {
    const state = emptyState();
    const entry = { key: "0/shop", fragment: 0, table: 1 };
    const horizon = { slotMs: 1000, steps: 12 };
    const lane = { index: 0, failures: 0, horizon, past: { first: 7, values: Float32Array.of(1, 2, 3) } };
    state.entries.set(entry.key as never, entry as never);
    state.fits.rebuilds.push({ entry, lane, queuedAtMs: 0 } as never);
    pump(state, context);
    const outcome = { ok: false, fault: threadDied } as const;
    const retry = onComputed(state, { kind: "computed", ticket: 1, outcome }, context).at(-1);
    assert.ok(retry?.kind === "compute");
    assert.deepEqual(
      (retry.input as RebuildInput).series.map(({ values }) => [...new Float32Array(values)]),
      [[1, 2, 3]],
    );
  });

  it("is kept until no adoption needs it", () => {
    const state = emptyState();
    const finishBatch = (): void => {
      state.fits.running.set(1, { kind: "refit", jobs: [], sentAtMs: 0 });
      onComputed(state, { kind: "computed", ticket: 1, outcome: { ok: true, output: { series: [] } } }, context);
    };
    state.pasts = [{} as never];
    state.pendingWork.adoptions.push({ key: "0/shop" as never, table: 1, start: "past" });
    finishBatch();
    assert.equal(state.pasts.length, 1);
    state.pendingWork.adoptions = [];
    finishBatch();
    assert.equal(state.pasts.length, 0);
  });
});

import assert from "node:assert/strict";
import { onLoaded } from "../../../actors/shard/core/loading.js";
import { type BackgroundJob, nothingScheduled, runJob } from "../../../actors/shard/core/scheduler.js";
import type { Shard } from "../../../actors/shard/core/shard.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { countingTickets } from "../../../src/base/kernel/tickets.js";

const context = { nowMs: 0, wallMs: 0, random: seededRandom(1) };

/** A shard whose store has nothing cached, and a job that reads the end of its range. */
function waitingJob() {
  const state = {
    replica: { range: { from: Uint8Array.of(), to: Uint8Array.of(1) } },
    wiring: { store: { isCached: () => false } },
    ...{ config: {}, tickets: countingTickets(), loads: new Map(), deferred: [], scheduled: nothingScheduled() },
  } as unknown as Shard;
  const events: string[] = [];
  const job: BackgroundJob<Shard> = {
    name: "indexing",
    delayMs: () => 1,
    plan({ replica }) {
      events.push(`plan ${replica.range.to}`);
      return [[replica.range.to ?? assert.fail()]];
    },
    run({ replica }) {
      events.push(`run ${replica.range.to}`);
      return [];
    },
  };
  runJob(state, job, context);
  const load = (): void => {
    const [ticket = assert.fail("nothing is being loaded")] = state.loads.keys();
    onLoaded(state, { kind: "loaded", ticket }, context);
  };
  return { state, events, load };
}

describe("a shard's background job", () => {
  it("runs a slice once its rows are loaded", () => {
    const { events, load } = waitingJob();
    assert.deepEqual(events, ["plan 1"]);
    load();
    assert.deepEqual(events, ["plan 1", "run 1"]);
  });

  it("also loads the rows that a merge has added meanwhile", () => {
    const { state, events, load } = waitingJob();
    state.replica.range = { ...state.replica.range, to: Uint8Array.of(2) };
    load();
    load();
    assert.deepEqual(events, ["plan 1", "plan 2", "run 2"]);
  });
});

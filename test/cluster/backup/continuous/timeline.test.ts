import assert from "node:assert/strict";
import * as fc from "fast-check";
import { emptyCatalog } from "../../../../cluster/backup/continuous/catalog.js";
import { ClockTracker } from "../../../../cluster/backup/continuous/clock-tracker.js";
import { clockRanges, retentionStart } from "../../../../cluster/backup/continuous/timeline.js";

const startMs = 1e12;
const retentionMs = 20_000;

/** Passes once a second. */
class Recording {
  readonly catalog = emptyCatalog({ name: "b", clusterCreatedMs: 0, tables: null, retentionMs });
  readonly passes: { readonly clockMs: number; readonly backupMs: number }[] = [];
  private tracker = this.restart();

  restart(): ClockTracker {
    this.tracker = new ClockTracker(this.catalog, this.catalog.coveredMs, () => undefined);
    return this.tracker;
  }

  run(seconds: number, errorMs: number): void {
    for (let second = 0; second < seconds; second++) {
      const nowMs = this.passes.length * 1000;
      const clockMs = startMs + nowMs + errorMs;
      const backupMs = this.tracker.read(clockMs, { sentMs: nowMs, receivedMs: nowMs });
      this.tracker.endPass(backupMs, backupMs);
      this.catalog.coveredMs = backupMs;
      this.passes.push({ clockMs, backupMs });
    }
  }
}

describe("the timeline of a continuous backup", () => {
  it("never maps a clock time to another moment, and retains the whole period, whatever the clock does", async () => {
    const errorMs = fc.constantFrom(0, 10_000, -10_000, 1e9, -1e9);
    await fc.assert(
      fc.property(fc.array(fc.tuple(fc.integer({ min: 2, max: 30 }), errorMs), { minLength: 1 }), (phases) => {
        const recording = new Recording();
        const steady = phases.flatMap(([seconds, error]) => {
          recording.run(seconds, error);
          return recording.passes.slice(1 - seconds);
        });
        const { catalog, passes } = recording;
        const ranges = clockRanges(catalog, 0);
        for (const { clockMs, backupMs } of steady) {
          const range = ranges.find(({ fromMs, toMs }) => fromMs <= clockMs && clockMs <= toMs);
          if (range === undefined) assert.ok(passes.filter((pass) => pass.clockMs === clockMs).length > 1);
          else assert.equal(clockMs + range.offsetMs, backupMs);
        }
        assert.ok(retentionStart(catalog) <= (passes[0]?.backupMs ?? 0) + passes.length * 1000 - retentionMs);
      }),
    );
  });

  it("does not count a stop towards the retention period at once, because it may be a jump", () => {
    const recording = new Recording();
    recording.run(10, 0);
    recording.restart();
    recording.run(5, 1e9);
    assert.equal(retentionStart(recording.catalog), 0);
    recording.run(20, 1e9);
    assert.equal(retentionStart(recording.catalog), recording.catalog.coveredMs - retentionMs);
  });
});

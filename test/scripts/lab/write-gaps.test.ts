import assert from "node:assert/strict";
import { intervalStatsOf } from "../../../scripts/lab/bench/moves/interval-stats.js";
import type { Answer } from "../../../scripts/lab/load/statistics.js";

describe("the longest gap between writes", () => {
  it("includes a gap across the start of the interval, and none outside it", () => {
    const answers = [0, 990, 1400, 1410, 1510, 9000].map(
      (endedMs) => ({ client: 0, isWrite: true, dueMs: endedMs - 1, endedMs }) as Answer,
    );
    assert.deepEqual(intervalStatsOf(answers, 1000, 1500).gap, { ms: 410, atMs: 990 });
  });
});

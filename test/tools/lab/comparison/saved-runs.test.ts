// Tests that the scaling experiment continues only from runs that are comparable with its own.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadRuns, saveRuns } from "../../../../tools/lab/comparison/saved-runs.js";
import type { SavedRuns } from "../../../../tools/lab/comparison/scaling.js";

const conditions = { nodes: 6, isolation: "threads" };
const saved: SavedRuns = {
  ...{ command: "check", version: "0.3.0", commit: "abc", date: "2026-01-01", hardware: "2 cores" },
  conditions,
  days: [
    {
      ...{ name: "shop", hasJobs: false, fixedNodes: 10, fixedNodeHours: 240, resizeMs: 9000 },
      backtest: { predictive: { nodeHours: 150, violatedShare: 0 } },
    },
  ],
};

describe("saved runs of the scaling experiment", () => {
  let [folder, file] = ["", ""];
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "foreshard-runs-"));
    file = join(folder, "runs.json");
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  it("are read as they were saved", async () => {
    assert.equal(await loadRuns(file, conditions), undefined);
    await saveRuns(file, saved);
    assert.deepEqual(await loadRuns(file, conditions), saved);
  });

  it("are not mixed with runs under other conditions", async () => {
    await saveRuns(file, saved);
    await assert.rejects(
      loadRuns(file, { ...conditions, isolation: "processes" }),
      /had isolation threads, not processes/,
    );
    await assert.rejects(
      loadRuns(file, { ...conditions, nodeCapacity: 1200 }),
      /had nodeCapacity unset, not 1200; use the/,
    );
    await assert.rejects(loadRuns(file, { isolation: "threads" }), /had nodes 6, not unset/);
  });

  it("never replace a file with other contents", async () => {
    for (const text of ["time,requests\n", "{}"]) {
      writeFileSync(file, text);
      await assert.rejects(loadRuns(file, conditions), /does not contain runs of this check/);
    }
  });
});

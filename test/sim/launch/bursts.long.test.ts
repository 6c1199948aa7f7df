// Simulates three tenants that take turns at nearly three times the capacity of a node, without any announcement.

import assert from "node:assert/strict";
import { loadHash } from "../../../cluster/platform/hash.js";
import { servedShare } from "./judge.js";
import { runLaunch } from "./run.js";
import { type Scenario, scenarioOf } from "./scenario.js";

const [cycleMs, burstMs] = [72_000, 12_000];
const cycles = 3;
const tenants = Array.from({ length: 12 }, (_, at) => `t${String(at).padStart(2, "0")}`);
const turns = ["t02", "t05", "t09"];

function burstsOf(seed: number): Scenario {
  const endAtMs = cycles * cycleMs;
  const rows = tenants.flatMap((tenant) => {
    const length = turns.includes(tenant) ? 400 : 12;
    return Array.from({ length }, (_, index) => ({ tenant, index, baseRate: 5 / length, eventRate: 0 }));
  });
  const bursts = Array.from({ length: cycles * turns.length }, (_, turn) => {
    const fromMs = (2 * turn + 1) * burstMs;
    return { tenant: turns[turn % turns.length] ?? "", fromMs, toMs: fromMs + burstMs, rate: 280 };
  });
  return {
    ...scenarioOf(seed, "unannounced", 50),
    ...{ zones: Array(6).fill(""), replicas: 3, capacity: 100, layout: "ranges", tenants, rows, writeShare: 0, bursts },
    ...{ copyBytesPerS: 2 ** 20, announceAtMs: 0, eventAtMs: endAtMs, endAtMs },
  };
}

describe("simulated recurring bursts", function () {
  this.timeout(600_000);

  it("are served by a layout that stays", async () => {
    const { sent, steps, fragments, damage } = runLaunch(burstsOf(1), await loadHash());
    const lastMs = (cycles - 1) * cycleMs;
    const late = steps.filter(({ atMs }) => atMs >= lastMs);
    assert.deepEqual(damage, []);
    assert.ok(servedShare(sent, lastMs) >= 0.999, `served ${servedShare(sent, lastMs)}`);
    assert.ok(late.length <= 10, late.map(({ kind, what, why }) => `${kind} ${what} ${why}`).join("\n"));
    assert.ok(fragments.after <= 60, `${fragments.after} fragments`);
  });
});

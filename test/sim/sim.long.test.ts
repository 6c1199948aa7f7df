// Long simulations: fresh seeds must pass, and every mutant must be caught.

import assert from "node:assert/strict";
import { assertReadsPlanned } from "./check/blocking-reads.js";
import { mutants, seedsFor } from "./mutants.js";
import { mustPass, simulations } from "./seeds.js";

describe("simulation of many seeds", function () {
  // In CI, these tests get only the CPU that the others leave.
  this.timeout(3_600_000);
  const { run, passFresh, catches } = simulations();

  it("passes fresh seeds", async () => {
    await passFresh({ seconds: 20, nodes: 5 }, { cpuSeconds: 150, minSeeds: 12 });
  });

  it("passes fresh seeds of the combined workload, whose reads do not block", async () => {
    const reports = await passFresh({ seconds: 12, nodes: 5, combined: true }, { cpuSeconds: 200, minSeeds: 12 });
    const uncached = reports.flatMap(({ seed, cache }) => (cache === undefined ? [] : [{ seed, cache }]));
    assert.ok(uncached.length > 0, "no seed had cache misses");
    for (const { seed, cache } of uncached) assert.doesNotThrow(() => assertReadsPlanned(cache), `seed ${seed}`);
  });

  it("passes fresh seeds with erratic load forecasts", async () => {
    const reports = await passFresh({ seconds: 20, nodes: 5, wild: true }, { cpuSeconds: 50, minSeeds: 12 });
    assert.ok(
      reports.some(({ thrash }) => (thrash?.moves ?? 0) > 0),
      "no leader planned anything",
    );
  });

  it("passes with copies as files, with both workloads", async () => {
    for (const combined of [false, true]) {
      const seeds = Array.from({ length: 8 }, (_, at) => at + 1);
      const reports = await Promise.all(
        seeds.map((seed) => run({ seed, seconds: 12, nodes: 5, files: true, combined })),
      );
      reports.forEach(mustPass);
      assert.ok(reports.some(({ fileCopies }) => fileCopies > 0));
      assert.equal(
        reports.some(({ fileLoads }) => fileLoads > 0),
        combined,
      );
    }
  });

  it("runs the same for the same seed", async () => {
    const [one, two, other] = await Promise.all([11, 11, 12].map((seed) => run({ seed, seconds: 8, nodes: 5 })));
    assert.ok(one !== undefined && one.events > 1000, "too little happened to judge");
    assert.equal(one.hash, two?.hash);
    assert.notEqual(one.hash, other?.hash);
  });

  it("runs the combined workload the same for the same seed, although it awaits and writes files", async () => {
    const [one, two] = await Promise.all([6, 6].map((seed) => run({ seed, seconds: 5, nodes: 5, combined: true })));
    assert.ok(
      one?.overlaps?.some((pair) => pair.includes("backup")),
      "no backup was taken",
    );
    assert.equal(one?.hash, two?.hash);
  });

  it("detects a flipped bit in a row that is no longer accessed", async () => {
    const seeds = seedsFor(1, 100, { needs: ["flipBit"] }).slice(0, 2);
    for (const report of await Promise.all(seeds.map((seed) => run({ seed, seconds: 4, nodes: 5 })))) {
      const damage = report.verdicts.find(({ checker }) => checker === "damage is found");
      assert.ok(damage !== undefined && damage.judged > 0, `no bit flipped in seed ${report.seed}`);
      mustPass(report);
    }
  });

  catches(mutants);
});

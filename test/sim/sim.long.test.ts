// Long simulations: regression seeds and fresh seeds must pass, and mutants must be caught.

import assert from "node:assert/strict";
import { interactions } from "./mutants/interactions.js";
import { seedsFor } from "./mutants.js";
import { freshSeconds, mustPass, pastFailures, simulations } from "./seeds.js";

const wildSeeds = 12;

describe("simulation of many seeds", function () {
  // In CI, these tests get only the CPU that the others leave.
  this.timeout(3_600_000);
  const { run, passesAgain, passesFresh, passesCombined, catches } = simulations();

  passesAgain(pastFailures());
  passesFresh(5, 10);
  passesCombined(Array.from({ length: 41 }, (_, at) => 2 + at));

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

  it("completes a transaction's scan of more fragments than a rate quota allows at once", async () => {
    mustPass(await run({ seed: 662_300_338, seconds: 6, nodes: 5, combined: true, cached: true }));
  });

  it("keeps charging a quota for a table that was absent during a restore", async () => {
    mustPass(await run({ seed: 122_600_196, seconds: 6, nodes: 5, combined: true, cached: true }));
  });

  it("deletes a duplicate row while a unique index is being built", async () => {
    mustPass(await run({ seed: 122_600_612, seconds: 6, nodes: 5, combined: true, cached: true }));
  });

  it("keeps a fragment's own replica count through a split and alterTable", async () => {
    mustPass(await run({ seed: 122_819_884, seconds: 6, nodes: 5, combined: true, cached: true }));
  });

  it("detects a flipped bit in a row that is no longer accessed", async () => {
    const seeds = seedsFor(1, 100, { needs: ["flipBit"] }).slice(0, 2);
    for (const report of await Promise.all(seeds.map((seed) => run({ seed, seconds: 4, nodes: 5 })))) {
      const damage = report.verdicts.find(({ checker }) => checker === "damage is found");
      assert.ok(damage !== undefined && damage.judged > 0, `no bit flipped in seed ${report.seed}`);
      mustPass(report);
    }
  });

  it("passes fresh seeds with erratic load forecasts", async () => {
    const fresh = Math.floor(Math.random() * 1_000_000_000);
    const seeds = Array.from({ length: wildSeeds }, (_, index) => fresh + index);
    const reports = await Promise.all(seeds.map((seed) => run({ seed, seconds: freshSeconds, nodes: 5, wild: true })));
    reports.forEach(mustPass);
    const moves = reports.reduce((sum, { thrash }) => sum + (thrash?.moves ?? 0), 0);
    assert.ok(moves > 0, `no leader planned anything in the seeds from ${fresh} on`);
  });

  catches([
    "manyInWrongOrder",
    "insertReplaces",
    "pageLosesRow",
    "rowLostInCommit",
    "digestsAlwaysAgree",
    "mendNeverAsked",
    "phantomBeforeCommit",
    "tenantLeak",
    "tenantWatchLeak",
    "tornRestore",
    "deletedRowReturns",
    "catchUpSkipsChange",
    "staleIndexEntryKept",
    ...interactions.map(({ name }) => name),
  ]);
});

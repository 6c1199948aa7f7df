// Roll-ups at 30 nodes: a restart from eight weeks of them, and their size.

import assert from "node:assert/strict";
import type { LogRecord } from "../../../src/base/kernel/effect.js";
import { decodeRollup } from "../../../src/prediction/load/rollup.js";
import { packSample } from "../../../src/prediction/load/sample.js";
import { must } from "../../results.js";
import { assertNear, dayMs, hourMs, Office, officeLoad, slotMs, stepOf } from "./office.js";

const nodes = 30;
const bytesOf = (records: readonly LogRecord[]): number => records.reduce((sum, { bytes }) => sum + bytes.length, 0);

describe("roll-ups at 30 nodes", function () {
  this.timeout(600_000);

  it("let a restarted forecaster predict the weekly pattern at once", () => {
    const office = new Office(nodes).runUntil(56, 5).begin("f1").runUntil(56, 6);
    assert.ok(office.rollups.length >= 56 * 24);
    office
      .keepSamples(dayMs)
      .restart()
      .runUntil(56, 6 + 1 / 12);
    // It is early on a Monday, and the samples cover only Sunday.
    assertNear(office.totalIn(12), 1000, 0.15);
    office.kill("f1");
    office.runUntil(56, 8).restart();
    assertNear(stepOf(office.series, 12).median, officeLoad(office.wallMs + hourMs - slotMs), 0.15);
  });

  it("hold eight weeks of 480 fragments and 4 client groups in full", () => {
    const office = new Office();
    const groups = ["shop", "office", "reports", "search"];
    for (let interval = 0; interval < 15 * 30; interval++) {
      office.pass(10_000);
      for (let node = 0; node < nodes; node++) {
        const keys = Array.from({ length: 16 }, (_, at) => groups.map((group) => `${16 * (16 * node + at)}/${group}`));
        const counts = Object.fromEntries(keys.flat().map((key) => [key, 300 + interval]));
        office.store(packSample(office.sample(counts, { node: `n${node}` })));
      }
    }
    office.begin("f1").pass(25 * 60_000);
    const [hour] = office.rollups;
    assert.ok(hour !== undefined);
    const { keys, isPartial } = must(decodeRollup(hour.bytes));
    assert.deepEqual([keys.length, isPartial], [1920, false]);
    const mib = (hourBytes: number): number => Math.round((56 * 24 * hourBytes) / 2 ** 20);
    console.log(
      `      eight weeks: ${mib(hour.bytes.length)} MiB of roll-ups, ${mib(bytesOf(office.stream) / 1.25)} MiB of samples`,
    );
    assert.ok(mib(hour.bytes.length) < 100);
  });
});

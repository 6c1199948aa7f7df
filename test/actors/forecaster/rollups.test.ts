// Roll-ups of the load history: what is written, and what a restarted forecaster makes of it.

import assert from "node:assert/strict";
import { horizonsOf } from "../../../src/prediction/forecast/horizons.js";
import type { Slot } from "../../../src/prediction/load/aggregator.js";
import { createPast } from "../../../src/prediction/load/past.js";
import { RolledPast } from "../../../src/prediction/load/rolled-past.js";
import {
  codeAt,
  decodeRollup,
  encodeRollup,
  maxRollupBytes,
  type Rollup,
  rateOfCode,
  rollUp,
  rollupsKept,
} from "../../../src/prediction/load/rollup.js";
import { packSample } from "../../../src/prediction/load/sample.js";
import { tenantGroup } from "../../../src/prediction/load/tenant-group.js";
import { must } from "../../results.js";
import type { Ensemble } from "./ensemble.js";
import { assertNear, dayMs, hourMs, Office, slotMs, startMs, stepOf } from "./office.js";

const resume = { created: "now", seq: 1 };
const rollupsOf = ({ rollups }: Ensemble): Rollup[] => rollups.map(({ bytes }) => must(decodeRollup(bytes)));
const hoursOf = (office: Office): number[] => rollupsOf(office).map(({ first }) => (first * slotMs - startMs) / hourMs);

function pastOf(rollups: readonly Rollup[], nowMs: number, ownSlotMs = slotMs): RolledPast {
  const slots = horizonsOf(10_000)[1]?.historySlots ?? 0;
  const past = new RolledPast(
    createPast(ownSlotMs, slots, () => true),
    ownSlotMs,
    slots,
    nowMs,
    () => true,
  );
  for (const rollup of rollups) past.addRollup(rollup);
  return past;
}

/** An hour from slot `first`, in which every slot has the given rates. */
function hourOf(first: number, rates: readonly (readonly [string, number])[]): Rollup {
  const counts = new Map(rates.map(([key, rate]) => [key, (rate * slotMs) / 1000]));
  const slots = Array.from(
    { length: 12 },
    (_, at): Slot => ({ slot: first + at, heardMs: new Map([["n1", slotMs]]), counts }),
  );
  return rollUp(slotMs, first, slots, resume);
}

describe("roll-ups of the load history", () => {
  it("reach back eight weeks", () => {
    const hours = Array.from({ length: rollupsKept }, (_, hour) => hourOf(12 * hour, [["0/shop", hour + 1]]));
    const values = pastOf(hours, rollupsKept * hourMs).stretch("0/shop")?.values ?? [];
    assert.equal(values.length * slotMs, 56 * dayMs);
    assert.ok(values.every((value, at) => Math.abs(value / (7 * 24 + Math.floor(at / 12) + 1) - 1) < 0.0005));
  });

  it("are used by a running forecaster once they have been imported", () => {
    const office = new Office(1, () => 300);
    office.skewMs += dayMs;
    office.begin("f1").runUntil(1, 0.25);
    for (let hour = 0; hour < 24; hour++) {
      const bytes = encodeRollup(hourOf(startMs / slotMs + 12 * hour, [["0/shop", 300]]));
      office.rollups.push({ seq: office.rollups.length + 1, bytes, timeMs: office.wallMs });
    }
    office.append({ kind: "loadHistoryImported" });
    office.runUntil(1, 0.5);
    assert.ok((office.series?.record.observed ?? 0) > 100, `${office.series?.record.observed} slots observed`);
    assert.ok((office.total?.loads.length ?? 0) > 24 * 12);
  });

  it("are written once each, by several forecasters whose appends time out", () => {
    const office = new Office(3, () => 300).runUntil(0, 3);
    office.losesAcks = true;
    office.begin("f1", "f2").runUntil(0, 5.75);
    assert.deepEqual(hoursOf(office), [0, 1, 2, 3, 4]);
    for (const rollup of rollupsOf(office))
      for (let at = 0; at < 12; at++) {
        assertNear(rollup.totals[at] ?? 0, 300, 0.05);
        assertNear(rateOfCode(codeAt(rollup, 0, at)), rollup.totals[at] ?? 0, 0.0005);
        assert.equal(rollup.nodes[at], 3);
      }
  });

  it("count a repeated sample once and a late one in its slot, and skip what they cannot read", () => {
    const office = new Office(1, () => 100).runUntil(0, 1);
    const last = office.stream.at(-1)?.bytes ?? new Uint8Array();
    const late = packSample(office.sample({ "0/shop": 300 * 900 }, { node: "n2", spanMs: slotMs }));
    office.runUntil(0, 1 + 1 / 12);
    for (const bytes of [last, late, Uint8Array.of(0xc1)]) office.store(bytes);
    office.rollups.push({ seq: 1, bytes: Uint8Array.of(0xc1), timeMs: 0 });
    office.begin("f1").runUntil(0, 2);
    assertNear(must(decodeRollup(office.rollups[1]?.bytes ?? last)).totals[11] ?? 0, 1000, 0.01);
    assertNear(stepOf(office.restart().series, 1).median, 100, 0.2);
  });

  it("keep a time without samples as a gap", () => {
    const isDown = (atMs: number): boolean => atMs > startMs + 1.5 * hourMs && atMs < startMs + 3 * hourMs;
    const office = new Office(1, (atMs) => (isDown(atMs) ? undefined : 100))
      .runUntil(0, 4)
      .begin("f1")
      .runUntil(0, 4.75);
    assert.deepEqual(hoursOf(office), [0, 1, 3]);
    const values = pastOf(rollupsOf(office), office.wallMs).stretch("0/shop")?.values ?? [];
    assert.deepEqual(
      [values.length, values.filter(Number.isNaN).length, values.some((value) => value === 0)],
      [48, 18, false],
    );
  });

  it("go on after the clock was a year ahead, and so do forecasts", () => {
    const office = new Office(1, () => 100).runUntil(0, 2).begin("f1");
    office.skewMs += 365 * dayMs;
    office.runUntil(365, 4);
    assert.ok((office.total?.loads.filter(Number.isFinite).length ?? 0) <= 24, "the earlier load is a year old");
    office.skewMs -= 365 * dayMs;
    office.runUntil(0, 6.75);
    assert.ok(office.member("f1").logged.includes("clockSetBack"));
    assert.deepEqual(hoursOf(office).slice(-2), [4, 5]);
    assert.equal(office.series?.origin, Math.floor(office.wallMs / slotMs) - 1);
    assertNear(office.total?.loads.at(-1) ?? 0, 100, 0.2);
    assert.equal(pastOf(rollupsOf(office), office.wallMs).total()?.first, startMs / slotMs);
  });

  it("are read again after the clock is set back, also by a forecaster without a series", () => {
    const office = new Office(1, () => 100).runUntil(0, 2).begin("f1", "f2").runUntil(0, 3);
    const reads = (): number[] =>
      ["f1", "f2"].map((id) => office.member(id).logged.filter((event) => event === "pastRead").length);
    const before = reads();
    office.skewMs -= hourMs;
    office.runUntil(0, 2.5);
    assert.deepEqual(
      reads(),
      before.map((count) => count + 1),
    );
  });

  it("have no total while a node reports with a wrong clock", () => {
    const office = new Office(1, () => 100).runUntil(0, 0.5);
    const sample = office.sample({ "0/shop": 900 }, { node: "n2" });
    office.store(packSample({ ...sample, interval: sample.interval - hourMs / sample.intervalMs }));
    office.runUntil(0, 1).begin("f1").runUntil(0, 2);
    assert.equal(rollupsOf(office)[0]?.totals.filter((total) => total === null).length, 1);
  });

  it("restore only the latest of a fragment's changing tenants", () => {
    const keyOf = (hour: number): string => `0/${tenantGroup(`t${hour}`)}`;
    const hours = Array.from({ length: 200 }, (_, hour) => hourOf(12 * hour, [[keyOf(hour), 5]]));
    assert.deepEqual(
      [...pastOf(hours, 200 * hourMs).keys()],
      Array.from({ length: 26 }, (_, at) => keyOf(174 + at)),
    );
  });

  it("restore forty tenants that each have a daily peak", () => {
    const keysOf = (hour: number) =>
      [0, 1].map((half) => [`0/${tenantGroup(`t${(2 * hour + half) % 40}`)}`, 5] as const);
    const hours = Array.from({ length: 72 }, (_, hour) => hourOf(12 * hour, hour % 24 < 20 ? keysOf(hour % 24) : []));
    const { first, values } = pastOf(hours, 72 * hourMs).stretch(`0/${tenantGroup("t0")}`) ?? assert.fail();
    assert.deepEqual([first, values.filter((value) => value > 4).length], [0, 36]);
  });

  it("keep a wrong clock's gap, which the samples of the other nodes would fill with too little", () => {
    const stray: Slot = { slot: 3, heardMs: new Map([["n1", slotMs]]), counts: new Map(), strayNodes: new Set(["n2"]) };
    const rolled = pastOf([rollUp(slotMs, 0, [stray], resume)], hourMs);
    rolled.add({ slot: 3, heardMs: stray.heardMs, counts: stray.counts });
    const sampled = pastOf([], hourMs);
    sampled.add(stray);
    for (const past of [rolled, sampled]) assert.deepEqual([...(past.total()?.values ?? [])], [Number.NaN]);
  });

  it("are completed by samples that count every node", () => {
    const past = pastOf([], hourMs);
    for (const node of ["n1", "n2", "n3"]) past.add({ slot: 3, heardMs: new Map([[node, slotMs]]), counts: new Map() });
    assert.deepEqual([...(past.total()?.nodes ?? [])], [3]);
  });

  it("stay within their size with any number of series, and leave the omitted ones unknown", () => {
    const many = Array.from({ length: 20_000 }, (_, at) => [`${at}/${"é".repeat(at % 60)}`, at + 1] as const);
    const full = hourOf(12, many);
    assert.ok(encodeRollup(full).length <= maxRollupBytes && maxRollupBytes * rollupsKept <= 256 * 2 ** 20);
    assert.equal(full.keys[0], many.at(-1)?.[0]);
    assertNear(full.totals[0] ?? 0, (20_000 * 20_001) / 2, 1e-6);
    const values = pastOf([hourOf(0, [["0/", 1]]), full, hourOf(24, [])], 36 * slotMs).stretch("0/")?.values ?? [];
    assert.deepEqual(
      [0, 12, 24].map((at) => Math.round(values[at] ?? -1)),
      [1, Number.NaN, 0],
    );
  });

  it("are read after the sample interval has changed", () => {
    const rollups = [hourOf(0, [["0/a", 10]]), hourOf(12, [["0/a", 20]])];
    const values = pastOf(rollups, 2 * hourMs, 6 * slotMs).stretch("0/a")?.values ?? [];
    assert.deepEqual([...values].map(Math.round), [10, 10, 20, 20]);
  });
});

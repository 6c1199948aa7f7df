import { deepStrictEqual, ok, strictEqual } from "node:assert";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { catalogue, defaultFaults, faultNames, kindsOf, needsOf } from "../../../../tools/lab/chaos/catalogue.js";
import type { FaultKind } from "../../../../tools/lab/chaos/fault.js";
import { createFaultPlan, type ScheduledFault } from "../../../../tools/lab/chaos/injector.js";

function kinds(text: string): readonly FaultKind[] {
  const found = kindsOf(text);
  ok(!("unknown" in found));
  return found;
}

function struck(seed: number, count: number): ScheduledFault[] {
  const plan = createFaultPlan(seededRandom(seed), catalogue);
  return Array.from({ length: count }, () => plan.next());
}

describe("chaos: catalogue", () => {
  it("resolves fault and group names, and reports unknown ones", () => {
    deepStrictEqual(kinds("all"), catalogue);
    deepStrictEqual(
      kinds(defaultFaults).map(({ name }) => name),
      defaultFaults.split(","),
    );
    strictEqual(needsOf(kinds(defaultFaults)).size, 0);
    deepStrictEqual(
      kinds("oldFolder,disk").map(({ name }) => name),
      ["nodeOld", "storeOld", "disk"],
    );
    deepStrictEqual(kindsOf("disk,flood"), { unknown: "flood" });
    strictEqual(new Set(faultNames).size, faultNames.length);
  });
});

describe("chaos: plan", () => {
  const names = (list: readonly ScheduledFault[]): string[] =>
    list.flatMap(({ faults }) => faults.map(({ kind }) => kind.name));

  it("is determined by the seed", () => {
    const told = (seed: number) =>
      struck(seed, 50).map(({ afterMs, faults }) => [afterMs, ...faults.map(({ kind, draw }) => [kind.name, draw])]);
    deepStrictEqual(told(7), told(7));
    ok(JSON.stringify(told(7)) !== JSON.stringify(told(8)));
  });

  it("schedules every kind before repeating any, and overlaps only faults that allow it", () => {
    for (let seed = 0; seed < 50; seed++) {
      const list = struck(seed, catalogue.length);
      deepStrictEqual(new Set(names(list).slice(0, catalogue.length)).size, catalogue.length);
      for (const { faults } of list) {
        ok(faults.length === 1 || faults.every(({ kind }) => kind.joins));
        for (const { kind, draw } of faults) {
          const [least, most] = kind.lastsMs;
          ok(draw.lastsMs >= least && draw.lastsMs <= most);
        }
      }
    }
    ok(struck(1, 200).some(({ faults }) => faults.length === 2));
  });

  it("retries a fault that found no target", () => {
    const plan = createFaultPlan(seededRandom(3), catalogue.slice(0, 3));
    const [missed] = plan.next().faults;
    ok(missed !== undefined);
    plan.putBack(missed.kind);
    const later = [plan.next(), plan.next(), plan.next()];
    ok(names(later).includes(missed.kind.name));
  });
});

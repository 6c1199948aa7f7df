import { deepStrictEqual, strictEqual } from "node:assert/strict";
import * as fc from "fast-check";
import { addAnyCopy, addTo, addUnserved, addWork, createCounter } from "../../../../src/prediction/load/counter.js";
import { groupOf, otherGroup, unnamedGroup } from "../../../../src/prediction/load/group.js";
import { loadKinds } from "../../../../src/prediction/load/kinds.js";

describe("counting load", () => {
  it("reports each operation once, by fragment, group and kind", () => {
    const counter = createCounter();
    const cell = counter.cell(16, 1, "shop");
    addTo(cell, 0, 100, 2);
    addTo(cell, 0, 50, 1);
    addTo(cell, 8, 10, 3);
    addAnyCopy(cell);
    addTo(counter.cell(32, 1, "shop"), 1, 5, 1);
    deepStrictEqual(counter.take(), [
      {
        fragment: 16,
        table: 1,
        group: "shop",
        ops: [
          { kind: 0, count: 2, bytes: 150, serviceMs: 3 },
          { kind: 8, count: 1, bytes: 10, serviceMs: 3 },
        ],
        work: 3,
        unservedWork: 0,
        anyCopy: 1,
        anyCopyWork: 1,
        applyWork: 0,
        diskReads: 0,
      },
      {
        fragment: 32,
        table: 1,
        group: "shop",
        ops: [{ kind: 1, count: 1, bytes: 5, serviceMs: 1 }],
        work: 1,
        unservedWork: 0,
        anyCopy: 0,
        anyCopyWork: 0,
        applyWork: 0,
        diskReads: 0,
      },
    ]);
    deepStrictEqual(counter.take(), []);
    // An operation in flight at sampling time is counted in the next sample.
    addTo(cell, 0, 1, 1);
    strictEqual(counter.take()[0]?.ops[0]?.count, 1);
  });

  it("limits the named groups without losing operations", async () => {
    const asked = fc.array(
      fc.record({ group: fc.integer({ min: 0, max: 40 }), kind: fc.integer({ min: 0, max: loadKinds.length - 1 }) }),
      { maxLength: 300 },
    );
    await fc.assert(
      fc.property(fc.array(asked, { minLength: 1, maxLength: 5 }), (intervals) => {
        const counter = createCounter({ named: 4, counted: 9 });
        for (const ops of intervals) {
          for (const { group, kind } of ops) addTo(counter.cell(16, 1, `g${group}`), kind, 1, 1);
          const cells = counter.take();
          strictEqual(
            cells.flatMap((cell) => cell.ops).reduce((sum, { count }) => sum + count, 0),
            ops.length,
          );
          strictEqual(cells.filter(({ group }) => group !== otherGroup).length <= 4, true);
          strictEqual(new Set(cells.map(({ group }) => group)).size, cells.length);
        }
      }),
    );
  });

  it("prices a group's shed demand like the fragment's operations if it has none of its own", () => {
    const counter = createCounter();
    addWork(counter.cell(16, 1, "shop"), 0, 19);
    addTo(counter.cell(16, 1, "shop"), 0, 1, 1);
    addUnserved(counter.cell(16, 1, otherGroup), 0, 3, 3);
    const [served, shed] = counter.take();
    strictEqual(shed?.unservedWork, 3 * (served?.work ?? 0));
  });

  it("names the largest groups and keeps them named while others are about as large", () => {
    const counter = createCounter({ named: 2, counted: 8 });
    const ask = (group: string, times: number) => {
      for (let at = 0; at < times; at++) addTo(counter.cell(16, 1, group), 0, 1, 1);
    };
    const named = () =>
      counter
        .take()
        .map(({ group }) => group)
        .sort();
    ask("a", 100);
    ask("b", 90);
    ask("c", 10);
    deepStrictEqual(named(), ["a", "b", otherGroup]);
    ask("a", 100);
    ask("b", 90);
    ask("c", 120);
    deepStrictEqual(named(), ["a", "b", otherGroup]);
    for (let round = 0; round < 10; round++) {
      ask("a", 100);
      ask("b", 10);
      ask("c", 120);
      counter.take();
    }
    ask("a", 1);
    ask("b", 1);
    ask("c", 1);
    deepStrictEqual(named(), ["a", "c", otherGroup]);
  });

  it("uses the configured group, then the user name, then the unnamed group", () => {
    strictEqual(groupOf("ada", { ada: "research" }), "research");
    strictEqual(groupOf("bob", { ada: "research" }), "bob");
    strictEqual(groupOf("constructor", {}), "constructor");
    strictEqual(groupOf("", {}), unnamedGroup);
    strictEqual(groupOf("x".repeat(500), {}).length, 64);
  });
});

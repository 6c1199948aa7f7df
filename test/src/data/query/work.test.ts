// The work of filters and changes is counted, and the quicker algorithms agree with the plain ones.

import assert from "node:assert/strict";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { executeStep } from "../../../../src/data/fragment/step.js";
import { applyFieldChanges } from "../../../../src/data/query/apply-change.js";
import { Budget, costlyRequest, maxSteps } from "../../../../src/data/query/budget.js";
import { decodeChange } from "../../../../src/data/query/change.js";
import { encodeDocument } from "../../../../src/data/query/document.js";
import { decodeFilter, matches } from "../../../../src/data/query/filter.js";
import type { Document, WriteStep } from "../../../../src/data/query/query.js";
import { must } from "../../../results.js";
import { costlyFilters, times } from "./costly.js";

function stepsOf(filter: object, row: Document): number {
  const budget = new Budget();
  assert.equal(matches(must(decodeFilter(filter)), row, budget), false);
  return budget.steps;
}

/** Counts how often the members of `target` are listed or read. */
function watched<T extends object>(target: T, count: { reads: number }): T {
  return new Proxy(target, {
    get(inner, name) {
      count.reads++;
      return Reflect.get(inner, name);
    },
  });
}

describe("the work on one row", () => {
  it("folds text once for all conditions", () => {
    const row = { v: "Привет ".repeat(1000) };
    const one = stepsOf({ v: { ieq: "x" } }, row);
    assert.ok(one > row.v.length);
    assert.ok(stepsOf({ $or: times(250, (at) => ({ v: { ieq: `x${at}` } })) }, row) < 1.1 * one);
  });

  it("sorts an object once for all comparisons", () => {
    const count = { reads: 0 };
    stepsOf({ $or: times(100, (at) => ({ v: { eq: { a: at } } })) }, { v: watched({ a: -1, b: 2, c: 3 }, count) });
    assert.equal(count.reads, 3);
  });

  it("copies an object once for all changes, and leaves the original alone", () => {
    const fields = Object.fromEntries(times(50, (at) => [`f${at}`, at]));
    const change = must(decodeChange(Object.fromEntries(times(50, (at) => [`v.f${at}`, { add: 1 }]))));
    const before = Object.freeze({ v: Object.freeze({ ...fields }) });
    const after = must(applyFieldChanges(before, change));
    assert.deepEqual(
      Object.values(after.v ?? {}),
      times(50, (at) => at + 1),
    );
  });

  it("reads each element a few times to remove or append distinct values", () => {
    for (const operation of [
      { remove: times(200, (b) => ({ b })) },
      { append: times(200, (b) => ({ b })), distinct: true },
    ]) {
      const count = { reads: 0 };
      const v = times(200, (a) => watched({ a }, count));
      const after = must(applyFieldChanges({ v }, must(decodeChange({ v: operation }))));
      assert.equal(Object(after.v).length, "remove" in operation ? 200 : 400);
      assert.ok(count.reads <= 3 * v.length, `${count.reads} reads`);
    }
  });

  it("passes over a text once for all the parts that it is searched for", () => {
    const v = "a".repeat(250_000);
    for (const partOf of [(at: number) => `a${at}`, (at: number) => `${"a".repeat(300)}${at}`])
      assert.ok(stepsOf({ $or: times(250, (at) => ({ v: { contains: partOf(at) } })) }, { v }) < 2 * maxSteps.turn);
  });

  it("counts a comparison by the shorter of its values", () => {
    const long = "a".repeat(32_000);
    for (const wrap of [(text: string) => text, (text: string) => [text]]) {
      const steps = (found: string): number => stepsOf({ v: { gt: wrap(long) } }, { v: wrap(found) });
      assert.deepEqual([steps(long) >= 1000, steps("a") < 10], [true, true]);
    }
  });

  it("finds text like includes, with parts of any length", () => {
    const random = seededRandom(1);
    const word = (length: number): string =>
      random.hex(length).slice(0, length).replace(/[0-a]/g, "a").replace(/[b-d]/g, "ж").replace(/[ef]/g, "x");
    const budget = new Budget();
    budget.charge(maxSteps.turn);
    const verdicts = times(200, (round) => {
      const v = word(round % 2 === 0 ? 70 : 400);
      const parts = times(20, (at) => (at % 2 === 0 ? word((at + round) % 9) : v.slice(at, 20 * at) + word(1)));
      const found = parts.map((part) => v.includes(part));
      const all = parts.map((part, at) =>
        found[at] ? { v: { contains: part } } : { $not: { v: { contains: part } } },
      );
      assert.ok(matches(must(decodeFilter({ $and: all })), { v }, budget), `${parts} in ${v}`);
      return found;
    });
    assert.deepEqual(new Set(verdicts.flat()), new Set([true, false]));
  });

  it("ends within a row when the conditions of a write have used up its budget", () => {
    const [row, filter] = costlyFilters["many objects"] ?? assert.fail();
    const where = Object(filter.v);
    const stored = { version: 1, document: must(encodeDocument({ v: [row.v] })) };
    const step = { position: new Uint8Array(0), document: new Uint8Array(0) };
    const nested = must(decodeChange({ v: { each: { $: { removeWhere: where.some } }, where: { $not: where } } }));
    const condition = must(decodeFilter({ $not: { v: { some: where } } }));
    const requests: readonly (readonly WriteStep[])[] = [
      [{ ...step, act: "change", change: nested }],
      times(2, () => ({ ...step, act: "check", condition })),
    ];
    for (const steps of requests) {
      const budget = new Budget();
      const results = steps.map((one) => executeStep(one, stored, { timeMs: 0, ttlMs: Infinity, budget }));
      assert.deepEqual(results.at(-1), { ok: false, fault: costlyRequest });
      assert.ok(budget.steps < 1.01 * maxSteps.request, `${budget.steps} steps`);
    }
  });
});

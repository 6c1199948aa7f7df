// The work of filters and changes is counted, and the quicker algorithms agree with the plain ones.

import assert from "node:assert/strict";
import { seededRandom } from "../../../src/kernel/random.js";
import { applyFieldChanges } from "../../../src/query/apply-change.js";
import { Budget, maxSteps } from "../../../src/query/budget.js";
import { decodeChange } from "../../../src/query/change.js";
import { decodeFilter, matches } from "../../../src/query/filter.js";
import type { Document } from "../../../src/query/query.js";
import { TextSearch } from "../../../src/query/substring.js";
import { must } from "../../results.js";
import { times } from "./costly.js";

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

  it("finds text like includes, with parts of any length", () => {
    const random = seededRandom(1);
    const word = (length: number): string =>
      random.hex(length).slice(0, length).replace(/[0-b]/g, "a").replace(/[c-f]/g, "ж");
    const budget = new Budget();
    budget.charge(maxSteps.turn);
    const search = new TextSearch(budget);
    const verdicts = times(600, (at) => {
      const text = word(at % 2 === 0 ? 70 : 400);
      const part = at % 2 === 0 ? word(2 + (at % 5)) : text.slice(at % 100, 360) + word(1);
      assert.equal(search.includes(text, part), text.includes(part), `${part} in ${text}`);
      return text.includes(part);
    });
    assert.deepEqual(new Set(verdicts), new Set([true, false]));
  });
});

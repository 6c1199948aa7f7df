import { strictEqual } from "node:assert/strict";
import * as fc from "fast-check";
import type { Op } from "../../../../src/data/query/exec.js";
import { addTo, createCounter } from "../../../../src/prediction/load/counter.js";
import { createUnservedLoad } from "../../../../src/prediction/load/unserved.js";

function setUp() {
  const counter = createCounter();
  const unserved = createUnservedLoad();
  const cell = counter.cell(16, 1, "shop");
  const settle = (nowMs: number): number => {
    unserved.settle(nowMs);
    // A served query keeps the cell from being evicted.
    addTo(cell, 0, 0, 0);
    return counter.take()[0]?.ops[1]?.count ?? 0;
  };
  return { unserved, cell, settle };
}

const get = (name: number): Op => ({ op: "get", position: Uint8Array.of(name), read: { level: "strong" } });
const write = (requestId: string): Op => ({ op: "write", requestId, steps: [] });

describe("rejected demand", () => {
  it("counts an operation once, after its retries have stopped", () => {
    const { unserved, cell, settle } = setUp();
    for (let nowMs = 0; nowMs <= 1000; nowMs += 100) unserved.refused(write("a"), cell, 50, nowMs);
    strictEqual(settle(1500), 0);
    strictEqual(settle(2500), 1);
    strictEqual(settle(9000), 0);
  });

  it("excludes operations whose retry succeeds", () => {
    const { unserved, cell, settle } = setUp();
    unserved.refused(write("a"), cell, 50, 0);
    unserved.refused(get(1), cell, 50, 0);
    unserved.served(write("a"), 60);
    unserved.served(get(1), 60);
    strictEqual(settle(9000), 0);
  });

  it("distinguishes concurrent reads of one row", () => {
    const { unserved, cell, settle } = setUp();
    for (let caller = 0; caller < 10; caller++) unserved.refused(get(1), cell, 100, caller);
    strictEqual(settle(9000), 10);
  });

  it("equals the number of operations never served, for any retry pattern", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.record({ beginsMs: fc.nat(5000), tries: fc.integer({ min: 1, max: 6 }), isServed: fc.boolean() })),
        (callers) => {
          const { unserved, cell, settle } = setUp();
          const events = callers.flatMap(({ beginsMs, tries, isServed }, caller) =>
            Array.from({ length: tries }, (_, at) => ({
              atMs: beginsMs + at * 80,
              op: write(String(caller)),
              isServed: isServed && at === tries - 1,
            })),
          );
          let counted = 0;
          let settledMs = 0;
          for (const { atMs, op, isServed } of events.sort((one, other) => one.atMs - other.atMs)) {
            for (; settledMs < atMs; settledMs += 100) counted += settle(settledMs);
            if (isServed) unserved.served(op, atMs);
            else unserved.refused(op, cell, 50, atMs);
          }
          counted += settle(99_000);
          strictEqual(counted, callers.filter(({ isServed }) => !isServed).length);
        },
      ),
    );
  });
});

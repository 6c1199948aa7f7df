import assert from "node:assert/strict";
import * as fc from "fast-check";
import { FairQueue, type Flow } from "../../../../src/base/flow/fair-queue.js";

interface Item extends Flow {
  readonly cost: number;
}

const item = (group: string, member: string, cost = 1): Item => ({ group, member, cost });
const newQueue = (): FairQueue<Item> => new FairQueue<Item>(({ cost }) => cost);
const take = (queue: FairQueue<Item>, length: number): Item[] => Array.from({ length }, () => queue.shift() as Item);

describe("the fair queue", () => {
  it("returns every item once and each flow's in order, and skips only flows that are not ready", async () => {
    const step = fc.tuple(fc.constantFrom("push", "push", "push", "shift", "extract"), fc.nat(2), fc.nat(2), fc.nat(9));
    const holds = fc.property(fc.array(step, { maxLength: 80, size: "max" }), (steps) => {
      const queue = newQueue();
      const held = new Set<Item>();
      const heldBy = (flow: Flow): Item[] =>
        [...held].filter(({ group, member }) => group === flow.group && member === flow.member);
      for (const [action, group, member, cost] of steps) {
        const given = item(`g${group}`, `m${member}`, cost);
        if (action === "push") {
          queue.push(given);
          held.add(given);
        } else if (action === "extract") {
          for (const one of queue.extract((other) => other.cost === cost)) assert.ok(held.delete(one));
        } else {
          const isReady = (other: Item): boolean => other.member !== given.member;
          const next = queue.shift(isReady);
          assert.equal(next, (next === undefined ? [...held] : heldBy(next)).find(isReady));
          held.delete(next as Item);
        }
        assert.deepEqual([queue.length, queue.lengthOf(given)], [held.size, heldBy(given).length]);
      }
      assert.deepEqual(new Set(take(queue, held.size)), held);
      assert.equal(queue.shift(), undefined);
    });
    await fc.assert(holds, { seed: 1 });
  });

  for (const level of ["group", "member"] as const)
    it(`divides cost, not items, equally by ${level}`, () => {
      const queue = newQueue();
      for (let n = 0; n < 1000; n++)
        for (const cost of [50, 1]) queue.push({ ...item("g", "m", cost), [level]: `${cost}` });
      assert.equal(take(queue, 510).filter(({ cost }) => cost === 50).length, 10);
    });

  it("gives a group no larger share for having many flows", () => {
    const queue = newQueue();
    for (let n = 0; n < 200; n++) queue.push(n < 100 ? item("many", `m${n}`) : item("solo", "m"));
    assert.equal(take(queue, 100).filter(({ group }) => group === "solo").length, 50);
  });

  it("serves requeued items first, in the order of their return", () => {
    const queue = newQueue();
    for (const cost of [1, 2, 3]) queue.push(item("g", "m", cost));
    for (const one of take(queue, 2)) queue.requeue(one);
    assert.deepEqual(
      take(queue, 3).map(({ cost }) => cost),
      [1, 2, 3],
    );
  });

  it("keeps room for other flows and groups, within twice the bound", () => {
    const queue = newQueue();
    const fill = (one: Item): number => {
      while (queue.hasRoom(one, 100)) queue.push(one);
      return queue.lengthOf(one);
    };
    assert.deepEqual([item("a", "x"), item("a", "y"), item("b", "x")].map(fill), [100, 25, 38]);
    for (let n = 0; n < 100; n++) fill(item(`g${n}`, "x"));
    assert.equal(queue.length, 200);
  });
});

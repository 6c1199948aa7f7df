// The router's ordering of conflicting transactions, and its handling of timeouts and shutdown.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { createRowQueues } from "../../../actors/router/transactions/row-queues.js";
import type { RouterStop } from "../../../actors/router.js";
import type { Op, OpResult } from "../../../src/data/query/exec.js";
import type { Phase, PhaseReply } from "../../../src/data/query/phase.js";
import { type Ask, execOf, ScriptedWorld } from "./scripted-world.js";

const phaseOf = (op: Op | undefined): Phase => {
  assert.ok(op?.op === "write" && op.phase !== undefined, "a phase of a transaction");
  return op.phase;
};
const phasesOf = (asks: readonly Ask[]): Phase[] =>
  asks.flatMap((ask) => execOf(ask).parts.flatMap(({ ops }) => ops.map(phaseOf)));
const told = (state: PhaseReply["state"]): OpResult => ({ op: "write", versions: [], vote: { state } });
const pay = (from: string, to: string): unknown[] =>
  [from, to].map((key) => ({ table: "accounts", op: "put", key, doc: {} }));

describe("router: transactions", () => {
  let world: ScriptedWorld;
  const transact = (ops: unknown[], deadlineMs = 5000): number =>
    world.ask("foreshard.query._cluster.transact", { ops, deadlineMs });

  beforeEach(() => {
    world = new ScriptedWorld().begin();
    world.table({ name: "accounts", partitioning: "range", splitAt: ["g", "p"] });
  });

  it("serializes transactions on the same rows, and runs others concurrently", () => {
    const ids = Array.from({ length: 10 }, () => transact(pay("a", "h")));
    const other = transact(pay("b", "i"));
    assert.equal(new Set(phasesOf(world.asks).map(({ id }) => id)).size, 2, "one of the ten, and the other one");
    const holders = new Map<string, string>();
    world.serveAll((op) => {
      const phase = phaseOf(op);
      for (const { position } of op.op === "write" ? op.steps : []) {
        const row = String(position);
        if (phase.kind === "prepare") assert.equal(holders.get(row), undefined, "the row is free");
        if (phase.kind === "prepare") holders.set(row, phase.id);
        if (phase.kind === "end") holders.delete(row);
      }
      return told(phase.kind === "prepare" ? "held" : phase.kind === "end" ? "committed" : "done");
    });
    for (const id of [...ids, other]) assert.deepEqual(world.body(id), { committed: true });
  });

  it("aborts a transaction that timed out, and starts the next", () => {
    const late = transact(pay("a", "h"), 100);
    const next = transact(pay("a", "h"));
    const [begun] = phasesOf(world.asks);
    world.pass(101);
    assert.equal(world.fault(late).code, "UNKNOWN_OUTCOME");
    const ends = phasesOf(world.asks).filter(({ kind }) => kind === "end");
    assert.deepEqual(ends, [{ kind: "end", id: begun?.id, committed: false }]);
    world.serveAll((op) => {
      const phase = phaseOf(op);
      if (phase.kind === "prepare") return told("held");
      return told(phase.kind === "end" ? (phase.committed ? "committed" : "refused") : "done");
    });
    assert.deepEqual(world.body(next), { committed: true });
  });

  it("reuses unlocked rows while another fragment has not received the outcome", () => {
    const partly = (ask: Ask, state: PhaseReply["state"]): void => world.serve(ask, () => told(state));
    const first = transact(pay("a", "h"));
    for (const ask of [...world.asks]) partly(ask, "held");
    assert.deepEqual(world.body(first), { committed: true });
    const [next, behind] = [transact(pay("a", "q")), transact(pay("b", "h"))];
    assert.deepEqual([world.answered(next), world.answered(behind)], [false, false]);
    partly(world.onlyAsk, "committed");
    const waiting = phasesOf(world.asks);
    assert.deepEqual(waiting.map(({ kind }) => kind).sort(), ["end", "prepare", "prepare"], "one end is not heard");
    for (const ask of world.asks.filter((one) => phasesOf([one])[0]?.kind === "prepare")) partly(ask, "held");
    assert.deepEqual(world.body(next), { committed: true });
    assert.equal(world.answered(behind), false);
  });

  it("fails at once and releases the other locks when a table is dropped", () => {
    world.table({ name: "orders", partitioning: "range" });
    const ops = [...pay("a", "h"), { table: "orders", op: "put", key: "o", doc: {} }];
    const open = transact(ops);
    const next = transact(pay("a", "h"));
    world.append({ kind: "tableDropped", table: 2 });
    for (const ask of [...world.asks]) {
      const { home } = phasesOf([ask])[0] as Extract<Phase, { kind: "prepare" }>;
      assert.equal(home.table, "accounts");
      if (execOf(ask).parts.some(({ fragment }) => fragment < 48)) world.serve(ask, () => told("held"));
      else world.answer(ask, { kind: "answer", body: { fault: { code: "UNKNOWN_FRAGMENT", message: "gone" } } });
    }
    world.pass(50);
    const ends = world.asks.filter((ask) => phasesOf([ask])[0]?.kind === "end");
    for (const ask of ends) world.serve(ask, () => told("refused"));
    assert.equal(world.fault(open).code, "UNKNOWN_TABLE");
    world.serveAll((op) => told(phaseOf(op).kind === "prepare" ? "held" : "committed"));
    assert.deepEqual(world.body(next), { committed: true });
  });

  it("on shutdown, fails unfinished transactions and releases all locks", () => {
    const done = transact(pay("a", "h"));
    const open = transact(pay("b", "i"));
    for (const ask of world.asks.slice(0, 2)) world.serve(ask, () => told("held"));
    assert.deepEqual(world.body(done), { committed: true });
    world.kernel.deliver("router", { kind: "stop", leave: false, withinMs: 0 } as RouterStop);
    world.settle();
    assert.equal(world.fault(open).code, "UNKNOWN_OUTCOME");
    const ends: boolean[] = [];
    world.serveAll((op) => {
      const phase = phaseOf(op);
      if (phase.kind === "end") ends.push(phase.committed);
      return told(phase.kind === "end" ? (phase.committed ? "committed" : "refused") : "done");
    });
    assert.deepEqual(ends.sort(), [false, false, true, true]);
    assert.ok(!world.kernel.has("router"));
  });

  it("stops after a timeout if outcomes cannot be delivered", () => {
    transact(pay("a", "h"));
    world.kernel.deliver("router", { kind: "stop", leave: false, withinMs: 0 } as RouterStop);
    world.settle();
    assert.ok(world.kernel.has("router"));
    world.pass(1000);
    assert.ok(!world.kernel.has("router"));
  });

  it("grants rows exclusively and in order of arrival, without starvation", async () => {
    const wanted = fc.dictionary(fc.constantFrom<string>("a", "b", "c", "d"), fc.boolean(), { minKeys: 1 });
    await fc.assert(
      fc.property(
        fc.array(wanted, { maxLength: 20 }),
        fc.iterator(fc.nat(), { minLength: Infinity }),
        (all, choices) => {
          const turns = createRowQueues<number>();
          const clash = (one: number, other: number): boolean =>
            Object.entries(all[one] ?? {}).some(([row, writes]) => {
              const others = all[other]?.[row];
              return others !== undefined && (writes || others);
            });
          const going = new Set<number>();
          const gone = new Set<number>();
          const go = (who: number): void => {
            for (let before = 0; before < who; before++)
              assert.ok(gone.has(before) || !clash(before, who), `${who} came before ${before}`);
            going.add(who);
          };
          all.forEach((rows, who) => {
            if (turns.enter(who, new Map(Object.entries(rows)))) go(who);
          });
          while (going.size > 0) {
            const choice = choices.next().value ?? assert.fail();
            // Occasionally cancel a waiting transaction.
            const from = choice % 4 === 0 ? all.map((_, who) => who).filter((who) => !gone.has(who)) : [...going];
            const who = from[choice % from.length] as number;
            going.delete(who);
            gone.add(who);
            turns.leave(who).forEach(go);
          }
          assert.equal(gone.size, all.length);
        },
      ),
    );
  });
});

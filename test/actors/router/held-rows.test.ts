import assert from "node:assert/strict";
import type { HeldRow, PeerAnswer } from "../../../src/api/protocol/peer.js";
import { positionOf } from "../../../src/data/table/key.js";
import { must } from "../../results.js";
import { hash, ScriptedWorld } from "./scripted-world.js";

const begunMs = 1_700_000_000_000;
const idOf = (name: string): string => begunMs.toString(16).padStart(12, "0") + name.padStart(16, "0");
const table = { partitioning: "range", key: { partition: "string" } } as const;

describe("router: listing locks", () => {
  let world: ScriptedWorld;
  let fragments: number[];
  const row = (at: number, key: string, id: string, more: Partial<HeldRow> = {}): HeldRow => ({
    ...{ fragment: fragments[at] ?? -1, position: must(positionOf(table, [key], hash)), id: idOf(id) },
    ...{ writes: true, heldMs: 500, waiting: [], requests: 0, ...more },
  });
  const ask = (options: object, answers: readonly (PeerAnswer | undefined)[]): Record<string, unknown> => {
    const id = world.ask("foreshard.query._cluster.transactions", options);
    for (const [at, one] of [...world.asks].entries()) {
      const body = answers[at];
      world.answer(one, body === undefined ? { kind: "timeout" } : { kind: "answer", body });
    }
    return world.body(id);
  };

  beforeEach(() => {
    world = new ScriptedWorld().begin();
    fragments = world.table({ name: "accounts", partitioning: "range", splitAt: ["g", "p"] });
  });

  it("reports lock waits across nodes, and the nodes that did not reply", () => {
    const first = row(0, "ada", "1", { waiting: [idOf("2")], requests: 3 });
    const other = row(1, "hal", "2", { heldMs: 300 });
    const { rows, silent } = ask({}, [{ held: [first] }, { held: [other] }, undefined]);
    const told = (rows as readonly Record<string, unknown>[]).map(({ key, waitsFor, waiting, heldMs, requests }) => ({
      ...{ key, waitsFor, waiting, heldMs, requests },
    }));
    assert.deepEqual(told, [
      { key: "ada", waitsFor: [], waiting: [idOf("2")], heldMs: 500, requests: 3 },
      { key: "hal", waitsFor: [idOf("1")], waiting: [], heldMs: 300, requests: 0 },
    ]);
    assert.deepEqual(silent, ["n3"]);
  });

  it("filters by age and table, and caps a lock's age at that of its transaction", () => {
    world.table({ name: "orders" });
    const rows = [row(0, "ada", "1", { heldMs: 9e9 }), row(0, "bob", "2", { heldMs: 10 })];
    const found = ask({ heldMs: 100 }, [{ held: rows }]).rows as readonly { heldMs: number; sinceMs: number }[];
    assert.deepEqual(
      found.map(({ heldMs, sinceMs }) => [heldMs, sinceMs]),
      [[1000, begunMs]],
    );
    assert.deepEqual(ask({ table: "orders" }, [{ held: rows }]).rows, []);
    assert.equal(
      world.fault(world.ask("foreshard.query._cluster.transactions", { table: "no" })).code,
      "UNKNOWN_TABLE",
    );
  });
});

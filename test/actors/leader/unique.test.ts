// Tests the leader's part in unique indexes across fragments: it creates their value table, and enforces them once
// every primary has finished its backfill.

import assert from "node:assert/strict";
import { decodeLocations, encodeLocations } from "../../../src/api/protocol/location-codec.js";
import { must } from "../../results.js";
import { createTable, Sim } from "./world.js";

const index = { kind: "createIndex", table: "users", name: "by-mail", fields: ["mail"], unique: "table" } as const;

function cluster(): Sim {
  const sim = new Sim();
  sim.startMember("c1");
  for (const id of ["n1", "n2", "n3"]) sim.startNode(id);
  sim.until("all nodes", () => [...sim.view().nodes.values()].filter(({ state }) => state === "up").length === 3);
  assert.ok("done" in sim.admin(createTable("users", 4, 2)));
  sim.until("the table serves", () => [...sim.view().fragments.values()].every((f) => f.activatedEpoch === f.epoch));
  return sim;
}

const tables = (sim: Sim): string[] => [...sim.view().tables.values()].map(({ name }) => name);
const indexIn = (sim: Sim) => [...sim.view().tables.values()].find(({ name }) => name === "users")?.indexes?.[0];

/** Of all copies of the table; the others report nothing of indexes. */
function report(sim: Sim, status: (fragment: number, node: string) => object): void {
  const users = sim.view().tableIds.get("users");
  for (const { id, table, replicas } of sim.view().fragments.values())
    if (table === users) for (const { node } of replicas) sim.nodes.get(node)?.odd.set(id, status(id, node));
}

describe("leader: indexes that are unique over many fragments", () => {
  it("are not enforced during a split, when a primary may have validated only one half", () => {
    const sim = cluster();
    const [fragment = 0] = sim.view().fragments.keys();
    assert.ok("done" in sim.admin(index));
    assert.ok("done" in sim.admin({ kind: "splitFragment", table: "users", fragment, by: "test" }));
    report(sim, () => ({ indexes: [{ index: 1, isWhole: true, rows: 0 }] }));
    sim.pass(2000);
    assert.deepEqual([sim.view().splits.size, indexIn(sim)?.enforced], [1, undefined]);
  });

  it("never reuse the name of a dropped table of values", () => {
    const sim = cluster();
    assert.ok("done" in sim.admin(index));
    const dropped = indexIn(sim)?.values;
    assert.ok("done" in sim.admin({ kind: "dropIndex", table: "users", name: "by-mail" }));
    assert.ok("done" in sim.admin(index));
    assert.notEqual(indexIn(sim)?.values, dropped);
  });

  it("are not announced as complete to libraries of 0.2, which would look up nulls in them", () => {
    const sim = cluster();
    assert.ok("done" in sim.admin(index));
    report(sim, () => ({ indexes: [{ index: 1, isWhole: true, rows: 0 }] }));
    sim.until("the index holds", () => indexIn(sim)?.enforced === true);
    const wire = encodeLocations(sim.view(), 0);
    assert.match(JSON.stringify(wire), /\[\["mail"]],"users--by-mail",false/);
    assert.equal(must(decodeLocations(wire)).tables[0]?.indexes?.[0]?.enforced, true);
  });

  it("are enforced once each primary confirms in its own epoch, and are dropped with their value table", () => {
    const sim = cluster();
    assert.ok("done" in sim.admin(index));
    assert.deepEqual(tables(sim), ["users", "users--by-mail"]);
    assert.equal(sim.view().tables.get(sim.view().tableIds.get("users--by-mail") ?? -1)?.valuesOf, "users");
    const whole = { indexes: [{ index: 1, isWhole: true, rows: 0 }] };
    const [first] = sim.view().fragments.values();
    report(sim, (fragment, node) =>
      fragment === first?.id && node === first.primary ? { ...whole, epoch: 0 } : whole,
    );
    sim.pass(3000);
    assert.equal(indexIn(sim)?.enforced, undefined, "the report came from another epoch");
    report(sim, () => whole);
    sim.until("the index holds", () => indexIn(sim)?.enforced === true);
    assert.ok("done" in sim.admin({ kind: "dropIndex", table: "users", name: "by-mail" }));
    assert.deepEqual(tables(sim), ["users"]);
    assert.ok("done" in sim.admin(index));
    report(sim, () => ({ indexes: [{ index: 2, isWhole: true, rows: 0, clash: "rows a and b have the same mail" }] }));
    sim.until("it is refused", () => indexIn(sim)?.refused !== undefined);
    assert.deepEqual([tables(sim), indexIn(sim)?.values], [["users"], undefined]);
  });
});

describe("leader: an index that is unique within one fragment", () => {
  it("makes a copy-on-write move copy the rows first", () => {
    const sim = cluster();
    assert.ok("done" in sim.admin(createTable("one", 1, 1)));
    assert.ok("done" in sim.admin({ ...index, table: "one" }));
    sim.pass(2000);
    const { id: fragment = 0, primary } = [...sim.view().fragments.values()].at(-1) ?? {};
    const move = { table: "one", fragment, from: "", to: primary === "n1" ? "n2" : "n1", role: true, withinMs: 0 };
    assert.ok("done" in sim.admin({ kind: "moveFragment", ...move, strategy: "copy-on-write", by: "test", why: "" }));
    assert.equal([...sim.view().moves.values()].find((one) => one.fragment === fragment)?.strategy, "log-shipping");
  });
});

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import { afterBytes } from "../../../src/base/kernel/bytes.js";
import { fault } from "../../../src/base/kernel/fault.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { encodeDocument } from "../../../src/data/query/document.js";
import { positionOf } from "../../../src/data/table/key.js";
import { hash, ScriptedWorld } from "./scripted-world.js";

describe("a router that is behind the ledger", () => {
  it("answers questions about the cluster only after it has read the ledger", () => {
    const world = new ScriptedWorld();
    const tables = world.ask(subjects.cluster("tables"), { deadlineMs: 500 });
    const nodes = world.ask(subjects.cluster("nodes"), {});
    world.pass(1000);
    assert.equal(faultIn(world.body(tables))?.code, "DEADLINE_EXCEEDED");
    world.begin();
    assert.equal((world.body(nodes) as { nodes: unknown[] }).nodes.length, 3);
  });

  for (const [leaderSays, code] of [
    ["UNKNOWN_TABLE", "UNKNOWN_TABLE"],
    ["CONFLICT", "UNAVAILABLE"],
  ] as const)
    it(`answers the drop of a table that it does not know with ${code} if the leader says ${leaderSays}`, () => {
      const world = new ScriptedWorld().begin();
      const drop = world.ask(subjects.cluster("dropTable"), { name: "orders" });
      const [ask] = world.asks;
      assert.ok(ask !== undefined);
      assert.deepEqual(ask.body, { kind: "dropTable", name: "orders", fence: { untilMs: 0, leadership: "" } });
      world.answer(ask, { kind: "answer", body: { fault: fault(leaderSays, "") } });
      assert.equal(faultIn(world.body(drop))?.code, code);
    });
});

describe("requests for an unknown table", () => {
  const get = subjects.query("users", "get");

  it("wait in a client until its router has read the ledger", () => {
    const inside = new ScriptedWorld().begin();
    const edge = new ScriptedWorld({ reach: "edge", partitions: 0, id: "client-1" });
    inside.undelivered = 1;
    const id = edge.ask(get, { key: "ann" });
    edge.refreshFrom(inside, 600);
    assert.ok(!edge.answered(id));
    inside.undelivered = 0;
    inside.table({ name: "users" });
    edge.refreshFrom(inside, 250);
    edge.serve(edge.onlyAsk, () => ({ op: "get", row: undefined }));
    assert.deepEqual(edge.body(id), { row: null });
  });

  it("share reads of the ledger if there are many", () => {
    const world = new ScriptedWorld().begin();
    const ids = Array.from({ length: 1000 }, () => world.request(get, { key: "ann" }));
    world.settle();
    world.pass(250);
    assert.deepEqual(new Set(ids.map((id) => world.fault(id).code)), new Set(["UNKNOWN_TABLE"]));
    assert.ok(world.streamReads < 50, `${world.streamReads} reads`);
  });
});

describe("a client whose cached table has been recreated", () => {
  const stringKeys = { partitioning: "hash", key: { partition: "string" } } as const;
  const users = (op: string): string => subjects.query("users", op);

  /** The router that gets the first refresh is frozen. */
  function afterSlowRefresh(op: string, bodyFor: (inside: ScriptedWorld) => object) {
    const inside = new ScriptedWorld().begin();
    const edge = new ScriptedWorld({ reach: "edge", partitions: 0, id: "client-1" });
    const refresh = (): void => {
      const ask = edge.onlyAsk;
      edge.answer(ask, { kind: "answer", body: inside.body(inside.ask(ask.subject, ask.body)) });
    };
    inside.table({ name: "users", key: { partition: "number" } });
    refresh();
    inside.append({ kind: "tableDropped", table: 1 });
    inside.table({ name: "users", fragments: 1 });
    const id = edge.ask(users(op), bodyFor(inside));
    edge.pass(1000);
    assert.ok(!edge.answered(id), "it waits for the refresh");
    edge.answer(edge.onlyAsk, { kind: "timeout" });
    edge.refreshFrom(inside, 250);
    return { edge, id };
  }

  it("accepts a key of the new type", () => {
    const { edge, id } = afterSlowRefresh("get", () => ({ key: "ann" }));
    edge.serve(edge.onlyAsk, () => ({ op: "get", row: undefined }));
    assert.deepEqual(edge.body(id), { row: null });
  });

  it("accepts a cursor of the new table", () => {
    const { edge } = afterSlowRefresh("deleteRange", (inside) => {
      const scan = inside.ask(users("scan"), { partial: true, limit: 1 });
      const [position, document] = [positionOf(stringKeys, ["ann"], hash), encodeDocument({})];
      assert.ok(position.ok && document.ok);
      const rows = [{ position: position.value, version: 1, document: document.value }];
      inside.serve(inside.onlyAsk, () => ({ op: "scan", rows, next: afterBytes(position.value) }));
      return { all: true, cursor: `delete.${inside.body(scan).cursor}` };
    });
    assert.equal(edge.onlyAsk.subject, users("deleteRange"));
  });

  it("rejects a key that fits neither table", () => {
    const { edge, id } = afterSlowRefresh("get", () => ({ key: true }));
    assert.equal(edge.fault(id).code, "BAD_KEY");
  });
});

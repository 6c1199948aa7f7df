// Reads that examine much more data than they return.

import assert from "node:assert/strict";
import { protocolVersion } from "../../../src/base/config/versions.js";
import { compareBytes } from "../../../src/base/kernel/bytes.js";
import { createGroups, encodeGroups } from "../../../src/data/query/aggregate.js";
import { encodeDocument } from "../../../src/data/query/document.js";
import type { Op, OpResult } from "../../../src/data/query/exec.js";
import { positionOf } from "../../../src/data/table/key.js";
import { must } from "../../results.js";
import { hash, ScriptedWorld } from "./scripted-world.js";

const layout = { partitioning: "range", key: { partition: "number" } } as const;
const positions = Array.from({ length: 120 }, (_, key) => must(positionOf(layout, [key], hash)));
const matching = [45, 46, 80];
const document = must(encodeDocument({ n: 1 }));

function withTable(): ScriptedWorld {
  const world = new ScriptedWorld().begin();
  world.table({ name: "line", ...layout, splitAt: [60] });
  return world;
}

/** A node that examines one row per request. */
function serve(op: Op): OpResult {
  if (op.op === "write") return { op: "write", versions: [2] };
  assert.ok(op.op === "scan");
  const inside = positions.filter((at) => compareBytes(at, op.from) >= 0 && (!op.to || compareBytes(at, op.to) < 0));
  const [position, after] = op.reverse ? inside.reverse() : inside;
  const rows = position && matching.includes(positions.indexOf(position)) ? [{ position, version: 1, document }] : [];
  return { op: "scan", rows, next: after && (op.reverse ? position : after) };
}

/** Follows the cursors. The deadline of each request allows for 25 rows of a fragment. */
function replies(op: string, body: object): Record<string, unknown>[] {
  const world = withTable();
  const all: Record<string, unknown>[] = [];
  do {
    assert.ok(all.length < positions.length, "no progress");
    const id = world.ask(`foreshard.query.line.${op}`, { ...body, filter: { n: 1 }, cursor: all.at(-1)?.cursor });
    while (!world.answered(id)) {
      world.pass(200);
      for (const ask of [...world.asks]) world.serve(ask, serve);
    }
    all.push(world.body(id));
  } while (typeof all.at(-1)?.cursor === "string");
  return all;
}

describe("router: a search that takes longer than the deadline", () => {
  for (const reverse of [false, true])
    it(`returns every row once in partial pages${reverse ? ", in reverse" : ""}`, () => {
      const keys = replies("scan", { partial: true, reverse }).flatMap(({ rows }) => rows as { key: number }[]);
      assert.deepEqual(
        keys.map(({ key }) => key),
        reverse ? matching.toReversed() : matching,
      );
    });

  it("fails without partial, because an empty page would look like no match", () => {
    assert.match(JSON.stringify(replies("scan", {})[0]), /DEADLINE_EXCEEDED/);
  });

  it("lets a range delete finish", () => {
    const steps = replies("deleteRange", { all: true });
    assert.equal(steps.at(-1)?.cursor, null, JSON.stringify(steps.at(-1)));
    assert.equal(
      steps.reduce((sum, { deleted }) => sum + Number(deleted), 0),
      matching.length,
    );
  });
});

describe("router: an aggregate over many fragments", () => {
  it("reads a bounded number at once, each once, and keeps its cursor short", () => {
    const world = new ScriptedWorld().begin();
    world.append({ kind: "clusterVersionRaised", version: protocolVersion });
    world.table({ name: "wide", fragments: 300 });
    const aggregates = [{ fn: "count", as: "count" }] as const;
    const groups = encodeGroups(createGroups([], aggregates));
    const cursors: unknown[] = [];
    const read: number[] = [];
    while (cursors.at(-1) !== null) {
      const id = world.ask("foreshard.query.wide.aggregate", { aggregates, partial: true, cursor: cursors.at(-1) });
      while (!world.answered(id)) {
        assert.ok(world.asks.length <= 32);
        world.pass(400);
        for (const ask of [...world.asks])
          world.serve(ask, (_, fragment) => ({ op: "aggregate", groups, rowsSeen: read.push(fragment) }));
      }
      assert.ok("cursor" in world.body(id));
      cursors.push(world.body(id).cursor);
    }
    assert.deepEqual([read.length, new Set(read).size], [300, 300]);
    assert.ok(cursors.length > 1 && cursors.every((cursor) => String(cursor).length < 100));
  });
});

describe("router: getMany with fields", () => {
  it("counts only those fields towards the size of the reply", () => {
    const world = withTable();
    const row = { version: 1, document: must(encodeDocument({ n: 1, text: "x".repeat(200_000) })) };
    const keys = [1, 2, 3, 4, 5, 6];
    const id = world.ask("foreshard.query.line.getMany", { keys, fields: ["n"] });
    world.serveAll(() => ({ op: "get", row }));
    assert.deepEqual(world.body(id), { rows: keys.map((key) => ({ key, version: 1, doc: { n: 1 } })) });
  });
});

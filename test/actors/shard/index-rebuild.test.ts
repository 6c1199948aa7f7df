// A replica whose index entries were written by release 0.3.

import assert from "node:assert/strict";
import { emptyBytes } from "../../../src/base/kernel/bytes.js";
import { pack, unpack } from "../../../src/base/kernel/msgpack.js";
import {
  type Coverage,
  encodeCoverage,
  joinCoverage,
  readCoverage,
} from "../../../src/data/fragment/index-coverage.js";
import { indexKey, metadataKey } from "../../../src/data/fragment/layout.js";
import { valueKeys } from "../../../src/data/indexes/value-key.js";
import { decodeFilter } from "../../../src/data/query/filter.js";
import type { IndexDef } from "../../../src/data/table/table.js";
import { must } from "../../results.js";
import { at, fragment, type Node, servingAlone, write } from "./replica-world.js";

const index: IndexDef = { id: 1, name: "i", fields: [["v"]], unique: "table", caseInsensitive: true, enforced: true };
const prefix = 1;
const long = "x".repeat(70);
/** Each row's key, its value, and the text of its entry. */
const rows = [
  ["a", "Kır", "kir"],
  ["b", "Zoe\u0308", "zoe\u0308"],
  ["c", `\uFEFF${long}`, long],
  ["d", "Ada", "ada"],
] as const;
let requests = 0;
const put = (node: Node, key: string, v: string) => node.outcome(node.exec(write("put", key, { v }, `r${++requests}`)));

/** The rebuild does not advance until time passes. */
function upgraded(): Node {
  const { n1 } = servingAlone();
  for (const [key, value] of rows) put(n1, key, value);
  const entries = rows.flatMap(([key, , text]) =>
    valueKeys(text).map((value) => ({ key: indexKey(prefix, index.id, value, at(key)), value: emptyBytes })),
  );
  const key = metadataKey(fragment);
  const value = pack({ ...Object(must(unpack(n1.store.get(key) ?? emptyBytes))), indexes: [[1, null]] });
  n1.store.commit({ kind: "commit", writes: [...entries, { key, value }] });
  n1.index(index);
  n1.restart();
  n1.assign(2, "n1", []);
  n1.lease(1e9);
  assert.deepEqual(n1.indexFaults(), ["index i is not whole"]);
  return n1;
}

function count(node: Node, condition: object): number {
  const filter = must(decodeFilter({ v: condition }));
  const range = { from: emptyBytes, to: undefined, reverse: false, fields: undefined, limit: 10, maxBytes: 10_000 };
  const result = node.result(node.exec({ op: "scan", ...range, filter, read: { level: "strong" } }));
  assert.ok(result?.op === "scan");
  return result.rows.length;
}

describe("shard: an index of release 0.3", () => {
  it("finds every row and stays enforced before and after its rebuild", () => {
    const node = upgraded();
    for (const ms of [100, 0]) {
      for (const [, value] of rows) {
        assert.equal(count(node, { ieq: value.normalize() }), 1, value);
        assert.equal(count(node, { iprefix: value.normalize().slice(0, 3) }), 1, value);
        assert.equal(put(node, "new", value), "EXISTS", value);
      }
      node.pass(ms);
    }
    assert.deepEqual(node.indexFaults(), []);
    assert.equal(put(node, "new", "ZOË"), "EXISTS");
  });

  it("protects a value whose spelling changes before the rebuild", () => {
    const node = upgraded();
    assert.ok(Array.isArray(put(node, "b", "Zoë")));
    assert.equal(put(node, "new", "Zoë"), "EXISTS");
  });

  it("keeps its progress through a restart or merge, and starts again after a downgrade", () => {
    const half: Coverage = { index: 1, cursor: at("c"), isRebuild: true };
    const stored: unknown[][] = Object(encodeCoverage([half])).indexes;
    assert.deepEqual(readCoverage(stored), [half]);
    assert.deepEqual(readCoverage(stored.map((one) => one.slice(0, 2))), [{ ...half, cursor: emptyBytes }]);
    assert.deepEqual(joinCoverage([{ index: 1, cursor: undefined }], [half], at("b")), [half]);
    assert.deepEqual(joinCoverage([half], [{ index: 1, cursor: at("x") }], at("m")), [{ index: 1, cursor: at("c") }]);
  });
});

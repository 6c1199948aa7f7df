// A fragment's part of a scan with `orderBy`: the same rows with any index or none, at a cost that the index bounds.

import assert from "node:assert/strict";
import { inOrder } from "../../../scripts/lab/combined/order-model.js";
import { pick } from "../../../scripts/lab/combined/scenario.js";
import { limits } from "../../../src/config/limits.js";
import { fieldsOf } from "../../../src/kernel/fields.js";
import { seededRandom } from "../../../src/kernel/random.js";
import type { OrderedRow, ScanOp, ScanResult } from "../../../src/query/exec.js";
import { decodeFilter, matches } from "../../../src/query/filter.js";
import type { Document, Order, Place } from "../../../src/query/query.js";
import { withTextDates } from "../../../src/query/text-dates.js";
import type { IndexDef } from "../../../src/table/table.js";
import { must } from "../../results.js";
import { override } from "../../sim/combined/virtual-time.js";
import { drawDocument, drawFilter, indexShapes } from "../../src/indexes/order-values.js";
import { end, prepare } from "./phases.js";
import { at, type Node, put, servingAlone, write } from "./replica-world.js";

const byN: IndexDef = { id: 1, name: "by-n", fields: [["n"]] };
const order: Order = { field: ["n"], caseInsensitive: false };

function top(options: Partial<ScanOp> = {}): ScanOp {
  return {
    ...{ op: "scan", from: new Uint8Array(0), to: undefined, reverse: true, limit: 3, maxBytes: 1e6, order },
    ...{ filter: undefined, fields: undefined, read: { level: "strong" }, explain: true, ...options },
  };
}

function resultOf(node: Node, job: number): ScanResult {
  const result = node.result(job);
  assert.ok(result?.op === "scan", JSON.stringify(result));
  return result;
}

function keysOf({ rows }: ScanResult): string[] {
  return rows.map(({ position }) => new TextDecoder().decode(position.subarray(1, -1)));
}

function serving(defs: readonly IndexDef[]): Node {
  const { n1 } = servingAlone();
  n1.index(...defs);
  n1.assign(1, "n1", []);
  n1.pass(100);
  n1.lease(60_000);
  return n1;
}

/** Row `k<n>` has the value n. */
function numbered(count: number, defs = [byN]): Node {
  const node = serving(defs);
  node.exec(...Array.from({ length: count }, (_, n) => put(`k${n}`, n)));
  return node;
}

describe("shard: ordered reads", () => {
  let restoreLimits = (): void => undefined;
  afterEach(() => restoreLimits());

  it("return the same pages as a sorted list, whatever the index", () => {
    let walks = 0;
    for (let seed = 1; seed <= 10; seed++) {
      const random = seededRandom(seed);
      restoreLimits();
      restoreLimits = override(limits, { sliceRows: pick(random, [4, 256]) });
      const fields = (indexShapes[seed % indexShapes.length] ?? []).map((name) => [name]);
      const node = serving([{ id: 1, name: "i", fields, ...(seed % 2 === 0 && { caseInsensitive: true }) }]);
      const rows = Array.from({ length: 60 }, (_, n) => ({ key: `k${n + 10}`, doc: drawDocument(random) }));
      node.exec(...rows.map(({ key, doc }) => write("put", key, doc, key)));
      for (let query = 0; query < 20; query++) {
        const given = drawFilter(random);
        const filter = must(decodeFilter(given));
        const direction = pick(random, ["asc", "desc"] as const);
        const caseInsensitive = random.next() < 0.5;
        const from = pick(random, ["k", "k", "k40"]);
        const options = { filter, from: at(from), reverse: direction === "desc", fields: [["g"]] };
        const size = { limit: pick(random, [3, 7, 100]), maxBytes: pick(random, [1000, 1e6]) };
        const found: string[] = [];
        let after: Place | undefined;
        for (let isLast = false; !isLast && found.length <= rows.length; ) {
          const op = top({ ...options, ...size, order: { field: ["v"], caseInsensitive, after } });
          const result = resultOf(node, node.exec(op));
          found.push(...keysOf(result));
          after = result.rows.at(-1) as OrderedRow;
          isLast = result.frontier === undefined;
          if (result.examined?.entries !== 0) walks++;
        }
        const matching = rows.filter(({ key, doc }) => key >= from && matches(filter, doc as Document));
        const expected = inOrder(matching, { field: "v", direction, caseInsensitive }).map(({ key }) => key);
        assert.deepEqual(found, expected, `seed ${seed}, ${direction}, ${JSON.stringify(given)}`);
      }
    }
    assert.ok(walks > 100, `only ${walks} pages used an index`);
  });

  it("examine only the page with an index, and all rows without", () => {
    const [indexed, plain] = [[byN], []].map((defs) => {
      const node = numbered(1000, defs);
      return resultOf(node, node.exec(top({ limit: 20 })));
    });
    assert.deepEqual(indexed?.examined, { rows: 20, entries: 20, indexes: ["by-n"] });
    assert.deepEqual(plain?.examined, { rows: 1000, entries: 0, indexes: [] });
    assert.deepEqual(indexed?.rows, plain?.rows);
  });

  it("use an index for a time that matches both text and dates", () => {
    const time = (n: number): Date => new Date(Date.UTC(2026, 0, 1, 0, n));
    const [plain, ...indexed] = [[], [byN], [{ ...byN, fields: [["n"], ["g"]] }]].map((defs) => {
      const node = serving(defs);
      const values = Array.from({ length: 300 }, (_, n) => [time(n), time(n).toISOString()]).flat();
      node.exec(...values.map((n, row) => write("put", `k${row}`, { n, g: 1 }, `r${row}`)));
      return node;
    });
    const [from, to] = [100, 104].map((n) => time(n).toISOString());
    const { order: _order, ...inKeyOrder } = top();
    for (const n of [from, { ge: from, lt: to }, { gt: from, le: to, ne: to }])
      for (const options of [top(), top({ reverse: false }), inKeyOrder])
        for (const limit of [2, 5, 20]) {
          const filter = must(decodeFilter(fieldsOf(withTextDates("scan", { filter: { n } })).filter));
          const read = (node = plain as Node) => resultOf(node, node.exec({ ...options, filter, limit }));
          for (const result of indexed.map(read)) {
            assert.deepEqual(keysOf(result), keysOf(read()));
            assert.ok(result.rows.length >= 2 && Number(result.examined?.rows) <= 10, JSON.stringify([n, options]));
          }
        }
  });

  it("read a small range directly when other rows fill the index", () => {
    const node = numbered(2000);
    node.exec(put("a1", -2), put("a2", -1));
    const result = resultOf(node, node.exec(top({ to: at("b") })));
    assert.deepEqual(keysOf(result), ["a2", "a1"]);
    assert.deepEqual(result.examined, { rows: 2, entries: 512, indexes: ["by-n"] });
  });

  it("wait for a lock only if its row belongs in the page before or after the transaction", () => {
    const node = numbered(10);
    node.exec(prepare(1, put("k1", 2)));
    assert.deepEqual(keysOf(resultOf(node, node.exec(top()))), ["k9", "k8", "k7"]);
    for (const [id, change, expected] of [
      [2, put("new", 100), ["new", "k9", "k8"]],
      [3, put("k9", 0), ["new", "k8", "k7"]],
    ] as const) {
      node.exec(prepare(id, change));
      const job = node.exec(top());
      assert.equal(node.outcome(job), "waiting");
      assert.deepEqual(resultOf(node, node.exec(top({ isProbe: true }))).rows, []);
      assert.equal(keysOf(resultOf(node, node.exec(top({ read: { level: "any" } })))).length, 3);
      node.exec(end(id, true, change));
      assert.deepEqual(keysOf(resultOf(node, job)), expected);
    }
  });

  it("find a row that moves behind the walk between two slices", () => {
    restoreLimits = override(limits, { sliceRows: 2 });
    const node = numbered(40);
    const job = node.exec(top({ limit: 30 }), put("k11", 100));
    const keys = keysOf(resultOf(node, job));
    assert.equal(keys[0], "k11", "the write must fall between two slices");
    assert.equal(new Set(keys).size, 30);
  });
});

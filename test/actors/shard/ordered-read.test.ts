// A fragment's part of a scan with `orderBy`: the same rows with any index or none, at a cost that the index bounds.

import assert from "node:assert/strict";
import { limits } from "../../../src/base/config/limits.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { decodeOrderBy } from "../../../src/data/query/decode-order.js";
import type { OrderedRow, ScanOp, ScanResult } from "../../../src/data/query/exec.js";
import { decodeFilter, matches } from "../../../src/data/query/filter.js";
import { comparePlaces, startOfRows } from "../../../src/data/query/order.js";
import type { Document, Order, Place } from "../../../src/data/query/query.js";
import { withTextDates } from "../../../src/data/query/text-dates.js";
import type { IndexDef } from "../../../src/data/table/table.js";
import { selects } from "../../../tools/lab/workload/document-model.js";
import * as listings from "../../../tools/lab/workload/listings.js";
import { inOrder } from "../../../tools/lab/workload/order-model.js";
import { pick } from "../../../tools/lab/workload/scenario.js";
import { must } from "../../results.js";
import { override } from "../../sim/combined/virtual-time.js";
import { drawDocument, drawFilter, indexShapes } from "../../src/data/indexes/order-values.js";
import { end, prepare } from "./phases.js";
import { at, type Node, put, servingAlone, write } from "./replica-world.js";

const byN: IndexDef = { id: 1, name: "by-n", fields: [["n"]] };
const order: Order = { fields: [{ path: ["n"], caseInsensitive: false, isInverted: false }] };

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
        for (let isLast = false; !isLast && found.length <= rows.length;) {
          const op = top({
            ...options,
            ...size,
            order: { fields: [{ path: ["v"], caseInsensitive, isInverted: false }], after },
          });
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

  it("return the model's rows for lists and several fields, also after a frontier", () => {
    let indexed = 0;
    for (let seed = 1; seed <= 2; seed++) {
      const random = seededRandom(seed);
      restoreLimits();
      restoreLimits = override(limits, { sliceRows: seed % 4 < 2 ? 4 : 256 });
      const defs = (listings.indexSets[seed % 2] ?? []).map(({ fields, caseInsensitive }, at): IndexDef => {
        const paths = fields.map((field) => field.split("."));
        return { id: at + 1, name: `i${at}`, fields: paths, caseInsensitive, unicode: true, entersLists: true };
      });
      const node = serving(defs);
      const draw = () =>
        Array.from({ length: 40 }, (_, n) => ({ key: `k${n + 10}`, doc: listings.drawListing(random) }));
      const [earlier, rows] = [draw(), draw()];
      for (const all of [earlier, rows])
        node.exec(...all.map(({ key, doc }) => write("put", key, doc, key + (all === rows))));
      for (let query = 0; query < 30; query++) {
        const given = listings.drawFilter(random);
        const orderBy = listings.drawOrder(random);
        const { order, reverse } = must(decodeOrderBy(orderBy)) ?? assert.fail();
        const options = { filter: must(decodeFilter(given)), reverse, limit: pick(random, [2, 7, 100]) };
        const found: string[] = [];
        for (let after: Place | undefined = startOfRows(reverse), page = 0; after !== undefined; page++) {
          // A limited walk ends at a frontier, which need not be the place of a row.
          const budget = page < 3 && random.next() < 0.5 && { maxEntries: 1 + random.below(9) };
          const result = resultOf(node, node.exec(top({ ...options, ...budget, order: { ...order, after } })));
          found.push(...keysOf(result));
          const isAhead: boolean = result.frontier === undefined || comparePlaces(result.frontier, after, reverse) > 0;
          if (isAhead) after = result.frontier;
          if (result.examined?.indexes.length) indexed++;
          assert.ok(page < 100);
        }
        const matching = rows.filter(({ doc }) => selects(given, doc));
        const what = `seed ${seed}, ${JSON.stringify([given, orderBy])}`;
        assert.deepEqual(
          found,
          inOrder(matching, orderBy).map(({ key }) => key),
          what,
        );
        const { order: _order, ...inKeyOrder } = top({ ...options, reverse: false, limit: 100 });
        assert.deepEqual(
          keysOf(resultOf(node, node.exec(inKeyOrder))),
          matching.map(({ key }) => key),
          what,
        );
      }
    }
    assert.ok(indexed > 80, `only ${indexed} pages used an index`);
  });

  it("examine only the page for any directions of a compound index, however many rows tie in the first field", () => {
    const node = serving([{ id: 1, name: "i", fields: [["a"], ["b"]] }]);
    const rows = Array.from({ length: 600 }, (_, n) => ({ key: `k${n + 100}`, doc: { a: n % 2, b: n % 7 } }));
    node.exec(...rows.map(({ key, doc }) => write("put", key, doc, key)));
    for (const first of ["asc", "desc"] as const)
      for (const second of ["asc", "desc"] as const) {
        const orderBy = [
          { field: "a", direction: first },
          { field: "b", direction: second },
        ];
        const { order, reverse } = must(decodeOrderBy(orderBy)) ?? assert.fail();
        const read = (limit: number, after?: Place) =>
          resultOf(node, node.exec(top({ reverse, limit, order: { ...order, after } })));
        const page = read(20, read(290).frontier);
        assert.deepEqual(
          keysOf(page),
          inOrder(rows, orderBy)
            .slice(290, 310)
            .map(({ key }) => key),
        );
        assert.deepEqual(page.examined, { rows: 20, entries: 20, indexes: ["i"] });
      }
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

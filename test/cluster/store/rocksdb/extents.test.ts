import assert from "node:assert/strict";
import * as fc from "fast-check";
import { assign, type Extents, ownerOf, rowsOf, sectionsOf } from "../../../../cluster/store/rocksdb/extents.js";
import { nextRearrangement, type Occupancy } from "../../../../cluster/store/rocksdb/placement.js";
import { sizingFor } from "../../../../cluster/store/rocksdb/tuning.js";

const table = "\x80\0\0\xff";
const row = (n: number): string => `\x10${table}${String.fromCharCode(n)}`;
const rows = (from: number, to: number) => ({ from: row(from), to: row(to) });
const changes = fc.array(fc.tuple(fc.nat(19), fc.integer({ min: 1, max: 10 }), fc.nat(3)));

describe("the extents of a store", () => {
  it("give each row to the instance that was assigned last, and divide any range without gaps", async () => {
    const property = fc.property(changes, (assigned) => {
      const owners = Array<number>(30).fill(0);
      let extents: Extents = [];
      for (const [first, count, instance] of assigned) {
        extents = assign(extents, [{ ...rows(first, first + count), instance }]);
        owners.fill(instance, first, first + count);
      }
      const sections = sectionsOf(extents, { from: "\x02", to: "\xff" });
      assert.deepEqual([...sections.map(({ from }) => from), "\xff"], ["\x02", ...sections.map(({ to }) => to)]);
      const holdersOf = (key: string) => sections.find(({ to }) => key < to)?.instances;
      for (const [n, owner] of owners.entries()) {
        assert.deepEqual([ownerOf(extents, row(n)), holdersOf(row(n))], [owner, [owner]]);
        assert.ok(holdersOf(`\x07${table}entry`)?.includes(owner));
      }
    });
    await fc.assert(property, { seed: 1 });
  });

  it("name only the instance of the rows whose index entries are asked for", () => {
    const extents = [1, 2, 3].map((instance) => ({ ...rows(10 * instance, 10 * instance + 10), instance }));
    const range = { from: `\x07${table}a`, to: `\x07${table}b` };
    assert.deepEqual(sectionsOf(extents, range), [{ ...range, instances: [0, 1, 2, 3] }]);
    const asked = { from: Uint8Array.of(20), to: Uint8Array.of(30) };
    assert.deepEqual(sectionsOf(extents, range, asked), [{ ...range, instances: [2] }]);
  });
});

describe("the placement of replicas in instances", () => {
  const sizing = { ...sizingFor(2 ** 24), ownInstanceBytes: 100 };
  const next = (given: Partial<Occupancy>) =>
    nextRearrangement(
      { extents: [], replicas: [], roomBytes: 1e6, roomInstances: 9, bytesOf: () => 10, ...given },
      sizing,
    );
  const [left, right] = [rows(0, 10), rows(10, 20)];
  const large = [left, right].map((range) => ({ ...range, bytes: 100 }));

  it("takes the large replicas of one table together, as far as there is room", () => {
    const other = { ...rowsOf("\x81\0\0\0"), bytes: 100 };
    const replicas = [other, ...large, { ...rows(20, 30), bytes: 99 }];
    assert.deepEqual(next({ replicas }), { to: "own", ranges: [left, right] });
    assert.deepEqual(next({ replicas, roomBytes: 199 }), { to: "own", ranges: [left] });
    assert.deepEqual(next({ replicas, roomInstances: 1 }), { to: "own", ranges: [left] });
  });

  it("leaves overlapping replicas alone", () => {
    assert.equal(next({ replicas: [...large, { ...rows(5, 15), bytes: 100 }] }), undefined);
  });

  it("keeps a replica's instance until it is a quarter as large, and one with many parked rows", () => {
    const extents = [{ ...left, instance: 1 }];
    assert.equal(next({ extents, replicas: [{ ...left, bytes: 25 }] }), undefined);
    assert.deepEqual(next({ extents, replicas: [{ ...left, bytes: 24 }] }), { to: "shared", ranges: extents });
    assert.equal(next({ extents, bytesOf: () => 25 }), undefined);
  });
});

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { contains, withoutRange } from "../../../../src/data/fragment/range.js";
import { noRequests } from "../../../../src/data/fragment/request-set.js";
import { mergeEntries, type WindowEntry } from "../../../../src/data/fragment/reshape.js";
import type { PositionRange } from "../../../../src/data/table/table.js";

const window = (ids: string, first: number): WindowEntry[] =>
  Array.from({ length: 4 }, (_, at) => ({
    lsn: first + at,
    stampMs: first + at * 10,
    requests: { ...noRequests, writes: [{ requestId: `${ids}${at}`, first: 0, count: 1, lsn: first + at }] },
  }));

describe("the windows of a merge", () => {
  it("keep each request of both fragments once, ordered by age and renumbered below the merge record", async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 50 }), fc.integer({ min: 1, max: 50 }), (a, b) => {
        const lsn = Math.max(a, b) + 4;
        const merged = mergeEntries(window("a", a), [...window("b", b), ...window("a", a)], lsn, 10_000);
        const ids = merged.flatMap(({ requests }) => requests.writes.map(({ requestId }) => requestId));
        assert.deepEqual([...ids].sort(), ["a0", "a1", "a2", "a3", "b0", "b1", "b2", "b3"]);
        merged.forEach((entry, at) => {
          assert.ok(entry.lsn >= 1 && entry.lsn < lsn);
          const before = merged[at - 1];
          assert.ok(before === undefined || (before.lsn < entry.lsn && before.stampMs <= entry.stampMs));
        });
      }),
    );
  });
});

describe("the rows deleted with a replica", () => {
  it("are its range minus the ranges of other replicas", async () => {
    const byte = fc.nat(255).map((value) => Uint8Array.of(value));
    const range = fc.tuple(byte, fc.option(byte, { nil: undefined })).map(([from, to]) => ({ from, to }));
    await fc.assert(
      fc.property(range, fc.array(range, { maxLength: 4 }), byte, (own, others, position) => {
        const cleared = others
          .reduce<readonly PositionRange[]>(withoutRange, [own])
          .some((part) => contains(part, position));
        const wanted = contains(own, position) && !others.some((other) => contains(other, position));
        assert.equal(cleared, wanted);
      }),
    );
  });
});

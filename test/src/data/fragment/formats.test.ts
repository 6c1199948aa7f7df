// The tagged and the legacy format must give the same replies, also when a fragment contains both.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { pack, unpack } from "../../../../src/base/kernel/msgpack.js";
import { expiryOf } from "../../../../src/data/fragment/expiry.js";
import { encodeLockEntry, isLiveRow, isLockEntry } from "../../../../src/data/fragment/lock-entry.js";
import { decodeRecord, encodeRecord, noChanges, zeroHash } from "../../../../src/data/fragment/record.js";
import {
  encodeResult,
  noRequests,
  type RequestSet,
  requestBytes,
  withOriginalLsn,
} from "../../../../src/data/fragment/request-set.js";
import { mergeEntries } from "../../../../src/data/fragment/reshape.js";
import { sectionsBytes } from "../../../../src/data/fragment/sections.js";
import { visibleChanges } from "../../../../src/data/fragment/visible-changes.js";
import { decodeWindowEntry, encodeWindowEntry } from "../../../../src/data/fragment/window.js";
import { prepareIndexes } from "../../../../src/data/indexes/entries.js";
import { markListBytes } from "../../../../src/data/legacy/request-marks.js";
import { testHash } from "../../../hash.js";
import { must } from "../../../results.js";
import { asLegacyLock, documentOf, Fragment, idOf, inLegacyFormat, placeOf, stepOf } from "./memory-fragment.js";
import { memoryWindow } from "./memory-window.js";

const formats = ["legacy", "tagged"] as const;
const header = {
  kind: "data",
  fragment: 1,
  epoch: 1,
  lsn: 1,
  stampMs: 0,
  writer: "n1/a",
  previousHash: zeroHash,
} as const;
const documents = [documentOf({ text: "\u0002é".repeat(200) }), null];
const result = encodeResult(documents) ?? assert.fail();
const tagOf = (n: number): string => String(n).padStart(16, "0");
const digestFor = (n: number): string => String(n).padStart(4, "\xff");

function setOf(n: number): RequestSet {
  return {
    writes: [{ requestId: `r${n}`, first: 0, count: 2, digest: digestFor(n), result }],
    receipts: [{ tag: tagOf(n), row: 12, first: 2, count: 2, result }],
    outcomes: [{ id: idOf(n), isCommitted: n % 2 === 0 }],
    legacyMarks: undefined,
  };
}

function throughLog(body: Partial<typeof noChanges>) {
  return must(decodeRecord(encodeRecord({ ...header, ...noChanges, ...body }, testHash).bytes, testHash));
}

describe("record formats", () => {
  it("stores the same window entry on the primary and on a follower", () => {
    assert.deepEqual(throughLog({ requests: setOf(1) }).requests, setOf(1));
    for (const requests of [setOf(1), inLegacyFormat(setOf(1))])
      assert.deepEqual(encodeWindowEntry(5, throughLog({ requests }).requests), encodeWindowEntry(5, requests));
  });

  it("writes the marks of version 0.2 in the legacy format", () => {
    const writes = [{ requestId: "r", first: 3, count: 1, digest: "abcd", result: pack([null]) }];
    const requests = inLegacyFormat({ ...noRequests, writes, outcomes: [{ id: "7", isCommitted: true }] });
    const marks = [
      ["r", 3, 1],
      ["\u0002r\u0002\x91\xc0", 3, 0],
      ["\u0003+7", 0, 0],
      ["\u0001abcd", 0, 0],
    ];
    assert.deepEqual(must(unpack(encodeWindowEntry(5, requests))), [5, marks]);
  });

  it("finds every write, receipt and outcome after merging windows of mixed formats", async () => {
    const sides = fc.array(fc.tuple(fc.boolean(), fc.constantFrom("left", "right", "both")), { minLength: 1 });
    await fc.assert(
      fc.property(sides, fc.integer({ min: 2, max: 12 }), (records, mergeLsn) => {
        const entriesExcept = (other: string) =>
          records.flatMap(([isLegacy, side], n) => {
            const requests = withOriginalLsn(isLegacy ? inLegacyFormat(setOf(n)) : setOf(n), n + 100);
            return side === other ? [] : [{ lsn: n + 100, stampMs: n, requests }];
          });
        const window = memoryWindow();
        for (const entry of mergeEntries(entriesExcept("right"), entriesExcept("left"), mergeLsn, 99))
          window.add(entry);
        for (const n of records.keys()) {
          const { mayBeLegacyCommit, ...write } = window.find(`r${n}`) ?? assert.fail();
          // A merge can combine entries, which marks their other writes too.
          if (records[n]?.[0] === true && n % 2 === 0) assert.ok(mayBeLegacyCommit);
          if (records.every(([isLegacy]) => !isLegacy)) assert.equal(mayBeLegacyCommit, undefined);
          assert.deepEqual(write, { lsn: n + 100, first: 0, count: 2, documents });
          assert.deepEqual(window.findReceipts(tagOf(n), 12), { lsn: n + 100, first: 2, count: 2, documents });
          assert.equal(window.findOutcome(idOf(n))?.isCommitted, n % 2 === 0);
          assert.deepEqual([window.excludes(`r${n}`, digestFor(n)), window.excludes(`r${n}`, "else")], [false, true]);
          assert.equal(window.find(idOf(n)), undefined, "a transaction id is not a request id");
        }
      }),
      { numRuns: 30 },
    );
  });

  it("rejects unknown and truncated sections", () => {
    assert.ok(decodeWindowEntry(pack([5, Uint8Array.of(3, 0, 0, 0, 1, 1, 0x61, 1, 0)])));
    assert.equal(decodeWindowEntry(pack([5, Uint8Array.of(9, 0, 0, 0, 1, 1, 0x61, 1, 0)])), undefined);
    assert.equal(decodeWindowEntry(pack([5, Uint8Array.of(3, 0, 0, 0, 1, 1, 0x61, 1)])), undefined);
  });

  it("never underestimates the size of requests", () => {
    const set = { ...noRequests, writes: Array.from({ length: 10 }, (_, n) => setOf(n).writes).flat() };
    const size = Math.max(sectionsBytes(set), markListBytes(inLegacyFormat(set).legacyMarks ?? []));
    assert.ok(size <= 10 * requestBytes(2, result));
  });

  for (const format of formats) {
    it(`hides a ${format} lock entry from reads and indexes`, () => {
      const tagged = encodeLockEntry({ state: "held", home: placeOf("a"), document: documentOf({ n: 1 }) });
      const lock = format === "legacy" ? asLegacyLock(tagged) : tagged;
      assert.deepEqual(
        [isLockEntry(lock), isLiveRow(lock, 0), expiryOf(lock) === 0],
        [true, false, format === "legacy"],
      );
      assert.deepEqual(prepareIndexes([{ id: 1, name: "n", fields: [["n"]] }]).extract.from(lock), {});
    });

    for (const commitFormat of formats)
      it(`commits a ${format} prepare in a ${commitFormat} record and publishes only the row`, () => {
        const fragment = new Fragment();
        const id = idOf(1);
        const phases = [
          { kind: "prepare", id, home: placeOf("x") },
          { kind: "end", id, committed: true },
        ] as const;
        const published = phases.map((phase) => {
          fragment.format = phase.kind === "prepare" ? format : commitFormat;
          fragment.tell(phase, stepOf("put", "a", { n: 1 }));
          return visibleChanges(throughLog(fragment.last), { partitioning: "range", key: { partition: "string" } })
            .length;
        });
        assert.deepEqual([published, fragment.read("a"), fragment.entries], [[0, 1], { n: 1 }, 0]);
        assert.deepEqual(fragment.tell({ kind: "ask", id }, stepOf("check", "a")), { state: "committed" });
      });
  }
});

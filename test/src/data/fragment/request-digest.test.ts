import assert from "node:assert/strict";
import * as fc from "fast-check";
import { pack } from "../../../../src/base/kernel/msgpack.js";
import { digestOf } from "../../../../src/data/fragment/request-digest.js";
import { digestsInMarks, encodeMarks, type LegacyMark } from "../../../../src/data/legacy/request-marks.js";
import type { WriteStep } from "../../../../src/data/query/query.js";

const put = (document: Uint8Array): readonly WriteStep[] => [
  { act: "put", position: new TextEncoder().encode("k"), document },
];
const leaf = fc.oneof(
  fc.string({ maxLength: 40 }),
  fc.double({ noNaN: true, noDefaultInfinity: true }),
  fc.maxSafeInteger(),
  fc.boolean(),
  fc.constant(null),
  fc.date({ noInvalidDate: true, min: new Date(0), max: new Date(4e12) }),
  fc.uint8Array({ maxLength: 9 }),
);
const { document } = fc.letrec<{ document: object; value: unknown }>((tie) => ({
  value: fc.oneof({ depthSize: "small" }, leaf, tie("document"), fc.array(tie("value"), { maxLength: 4 })),
  document: fc.dictionary(fc.string({ minLength: 1, maxLength: 12 }), tie("value"), {
    maxKeys: 20,
    noNullPrototype: true,
  }),
}));
const requests = (count: number) =>
  Array.from({ length: count }, (_, first) => ({ requestId: `r${first}`, first, count: 1 }));

const excludes = (marks: readonly LegacyMark[], digest: string): boolean =>
  digestsInMarks(marks)?.has(digest) === false;

describe("the digest of a request", () => {
  it("is the same whatever the order of fields, at every level", async () => {
    await fc.assert(
      fc.property(document, (doc) => {
        assert.equal(digestOf("r", put(pack(reversed(doc)))), digestOf("r", put(pack(doc))));
      }),
    );
  });

  it("does not depend on how a number is encoded", async () => {
    await fc.assert(
      fc.property(fc.maxSafeInteger(), (value) => {
        const [float, integer] = [new Uint8Array(12), new Uint8Array(12)];
        float.set([0x81, 0xa1, 0x6e, 0xcb]);
        new DataView(float.buffer).setFloat64(4, value);
        integer.set([0x81, 0xa1, 0x6e, 0xd3]);
        new DataView(integer.buffer).setBigInt64(4, BigInt(value));
        const packed = digestOf("r", put(pack({ n: value })));
        assert.deepEqual([digestOf("r", put(float)), digestOf("r", put(integer))], [packed, packed]);
      }),
    );
  });

  it("differs where a document, an element's place, a key or the id differs", () => {
    const digests = [
      ...[{}, { a: 1 }, { a: 2 }, { b: 1 }, { a: "1" }, { a: 1, b: 2 }, { a: 2, b: 1 }, { a: [1, 2] }, { a: [2, 1] }],
      ...[{ a: { b: 1 } }, { a: 12 }, { a: 21 }, { a: "12" }, { a: "21" }, { a: 0.5 }, { a: null }, { a: false }],
    ].map((doc) => digestOf("r", put(pack(doc))));
    digests.push(digestOf("s", put(pack({}))), digestOf("r", [...put(pack({})), ...put(pack({}))]));
    assert.equal(new Set(digests).size, digests.length);
  });

  it("covers field operators and expiry, and ignores the document of a deletion", () => {
    const [base] = put(pack({}));
    assert.ok(base !== undefined);
    const bare = { ...base, act: "change", document: new Uint8Array(0) } as const;
    const digests = [
      ...[1, 2].map((by) => [{ ...bare, change: [{ field: ["n"], operation: { op: "add", by } }] }]),
      ...[{ afterMs: 1000 }, { afterMs: 2000 }, { atMs: 1000 }].map((expiry) => [{ ...base, expiry }]),
    ].map((steps) => digestOf("r", steps as readonly WriteStep[]));
    assert.equal(new Set(digests).size, digests.length);
    // The header of an array of four billion elements, without the elements.
    const junk = Uint8Array.of(0xdd, 0xff, 0xff, 0xff, 0xff);
    const gone = { ...base, act: "delete" } as const;
    assert.equal(
      digestOf("r", [{ ...gone, document: junk }]),
      digestOf("r", [{ ...gone, document: new Uint8Array(0) }]),
    );
  });

  it("is found in a legacy record of any size, and is not checked in records without digests", async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 300 }), fc.nat(), (count, pick) => {
        const digests = requests(count).map(({ requestId }) => digestOf(requestId, put(pack({}))));
        const writes = requests(count).map((write, at) => ({ ...write, digest: digests[at] ?? "" }));
        const marks = encodeMarks({ writes, receipts: [], outcomes: [] });
        assert.ok(marks.every(({ requestId }) => requestId.length < 256));
        assert.equal(excludes(marks, digests[pick % count] ?? ""), false);
        assert.equal(excludes(marks, digestOf("another", put(pack({})))), true);
        assert.equal(excludes(requests(count), digestOf("another", put(pack({})))), false);
      }),
    );
  });
});

function reversed(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(reversed);
  if (typeof value !== "object" || value === null || value instanceof Date || value instanceof Uint8Array) return value;
  const entries = Object.entries(value).reverse();
  return new Map(entries.map(([name, inner]) => [name, reversed(inner)]));
}

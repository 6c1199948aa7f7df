import assert from "node:assert/strict";
import * as fc from "fast-check";
import { encodeAnswer, encodeBody } from "../../../../cluster/runtime/body.js";
import { encodeLargeIntegers } from "../../../../src/base/kernel/integers.js";
import { pack, unpack } from "../../../../src/base/kernel/msgpack.js";
import { decodeDocument, encodeDocument } from "../../../../src/data/query/document.js";
import { FieldExtract } from "../../../../src/data/query/extract.js";
import { must } from "../../../results.js";

const number = fc.oneof(fc.maxSafeInteger(), fc.double({ noNaN: true }), fc.integer());
const leaf = fc.oneof(
  number,
  fc.string({ maxLength: 300 }),
  fc.uint8Array({ maxLength: 300 }),
  fc.date({ noInvalidDate: true }),
  fc.constantFrom(null, true, false),
);
const { value } = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { depthSize: "medium" },
    leaf,
    fc.array(tie("value"), { maxLength: 20 }),
    fc.dictionary(fc.string({ maxLength: 40 }), tie("value"), { maxKeys: 20, noNullPrototype: true }),
  ),
}));

/** The first byte of an encoded number. */
function typeOf(whole: number): number | undefined {
  return encodeAnswer([whole], "msgpack")[1];
}

describe("integers in msgpack", () => {
  it("beyond 32 bits are encoded as integers at any position, without changing other values", async () => {
    await fc.assert(
      fc.property(value, (given) => {
        const before = pack(given);
        const after = before.slice();
        encodeLargeIntegers(after);
        assert.deepEqual(must(unpack(after)), must(unpack(before)));
      }),
      { numRuns: 100 },
    );
    for (const whole of [2 ** 32, 1_700_000_000_000, Number.MAX_SAFE_INTEGER]) assert.equal(typeOf(whole), 0xcf);
    for (const whole of [-(2 ** 31) - 1, Number.MIN_SAFE_INTEGER]) assert.equal(typeOf(whole), 0xd3);
    for (const other of [0.5, 2 ** 53, 1.23e100]) assert.equal(typeOf(other), 0xcb);
  });

  it("round-trip as integers in replies and documents", async () => {
    await fc.assert(
      fc.property(fc.maxSafeInteger(), fc.string(), (whole, text) => {
        const answer = encodeAnswer({ row: { key: text, version: whole, doc: { at: whole } } }, "msgpack");
        assert.deepEqual(must(unpack(answer)), { row: { key: text, version: whole, doc: { at: whole } } });
        const document = must(encodeDocument({ text, at: whole }));
        assert.notEqual(must(encodeDocument({ at: whole }))[4], 0xcb);
        assert.deepEqual(decodeDocument(document), { text, at: whole });
        assert.deepEqual(new FieldExtract([["at"]]).from(document), { at: whole });
        // As version 0.1 stored it.
        const old = encodeBody({ text, at: whole }, "msgpack");
        assert.deepEqual(new FieldExtract([["at"]]).from(old), { at: whole });
      }),
    );
  });
});

// The encoding of a row's expiry time.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { expiryOf, withExpiry, withoutExpiry } from "../../../../src/data/fragment/expiry.js";
import { isLockEntry } from "../../../../src/data/fragment/lock-entry.js";
import { legacyLockHeader } from "../../../../src/data/legacy/lock-entries.js";
import { checkDocument, decodeDocument, encodeDocument } from "../../../../src/data/query/document.js";
import { must } from "../../../results.js";
import { documents } from "../query/values.js";

const moment = Date.UTC(2030, 0, 1) + 0.5;

describe("expiry of a row", () => {
  it("round-trips with any document, which remains valid for older versions", async () => {
    await fc.assert(
      fc.property(documents, fc.double({ noNaN: true, noDefaultInfinity: true }), (document, expiresMs) => {
        const bytes = must(encodeDocument(document));
        const stored = withExpiry(bytes, expiresMs);
        assert.equal(expiryOf(stored), expiresMs);
        assert.deepEqual(decodeDocument(withoutExpiry(stored)), decodeDocument(bytes));
        must(checkDocument(withoutExpiry(stored)));
        assert.deepEqual(decodeDocument(stored), { "\u0000": expiresMs, ...decodeDocument(bytes) });
      }),
    );
  });

  it("does not change a row without a TTL", () => {
    for (const document of [{}, { a: 1 }, { "": 0.5 }, { "\u0001": 0.5 }]) {
      const bytes = must(encodeDocument(document));
      assert.equal(withExpiry(bytes, Number.POSITIVE_INFINITY), bytes);
      assert.equal(withoutExpiry(bytes), bytes);
      assert.equal(expiryOf(bytes), Number.POSITIVE_INFINITY);
    }
  });

  it("does not mistake a user's field named U+0000 for an expiry time or a lock", () => {
    const wide = Object.fromEntries(Array.from({ length: 20 }, (_, index) => [`f${index}`, index]));
    const encoded = [{ "\0": 1.5 }, { "\0": 1.5, ...wide }].map((document) => must(encodeDocument(document)));
    for (const bytes of [...encoded, Uint8Array.of(...legacyLockHeader, 1)])
      for (const expiresMs of [Number.POSITIVE_INFINITY, moment]) {
        const stored = withExpiry(bytes, expiresMs);
        assert.deepEqual([expiryOf(stored), isLockEntry(stored)], [expiresMs, false]);
        const read = withoutExpiry(stored);
        must(checkDocument(read));
        assert.deepEqual(decodeDocument(withoutExpiry(read)), decodeDocument(bytes));
        assert.deepEqual(withExpiry(read, expiresMs), stored);
      }
  });

  it("fits documents at every size of the map's header", () => {
    for (const fields of [0, 14, 15, 16, 17, 3000]) {
      const document = Object.fromEntries(Array.from({ length: fields }, (_, index) => [`f${index}`, index]));
      const bytes = must(encodeDocument(document));
      const stored = withExpiry(bytes, moment);
      assert.equal(expiryOf(stored), moment);
      assert.deepEqual(withoutExpiry(stored), bytes);
    }
  });
});

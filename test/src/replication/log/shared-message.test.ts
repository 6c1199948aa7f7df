import assert from "node:assert/strict";
import * as fc from "fast-check";
import { decodeShared, encodeShared } from "../../../../src/replication/log/shared-message.js";
import { testHash } from "../../../hash.js";
import { must } from "../../../results.js";

const count = fc.maxSafeNat();
const plain = { noNullPrototype: true };
const entry = fc.record({ fragment: count, anchorSeq: count, lsn: count, bytes: fc.uint8Array() }, plain);
const message = fc.record({ number: count, previousSeq: count, entries: fc.array(entry) }, plain);

describe("shared message of the log", () => {
  it("round-trips through its encoding", async () => {
    await fc.assert(
      fc.property(message, (one) => assert.deepEqual(must(decodeShared(encodeShared(one, testHash), testHash)), one)),
      { seed: 1 },
    );
  });

  it("is rejected if it is truncated or a bit of its directory is flipped", async () => {
    await fc.assert(
      fc.property(message, fc.nat(), (one, at) => {
        const bytes = encodeShared(one, testHash);
        assert.equal(decodeShared(bytes.subarray(0, at % bytes.length), testHash).ok, false);
        const place = at % one.entries.reduce((left, { bytes: record }) => left - record.length, bytes.length);
        bytes[place] = (bytes[place] ?? 0) ^ (1 << (at % 8));
        assert.equal(decodeShared(bytes, testHash).ok, false);
      }),
      { seed: 2 },
    );
  });
});

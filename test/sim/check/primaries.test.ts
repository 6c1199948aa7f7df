import assert from "node:assert/strict";
import { streams } from "../../../src/base/names/subjects.js";
import { encodeRecord, noChanges, zeroHash } from "../../../src/data/fragment/record.js";
import { testHash } from "../../hash.js";
import { checkPrimaries } from "./primaries.js";

function recordAt(seq: number, lsn: number, previousHash: Uint8Array, stampMs = 0) {
  const body = { kind: "epoch", fragment: 0, epoch: 1, lsn, stampMs, writer: "n1/1", previousHash } as const;
  return { ...encodeRecord({ ...body, ...noChanges }, testHash), seq, timeMs: 0, subject: "log", writer: "n1" };
}

describe("the checker of primaries", () => {
  it("lets a truncated log continue from a lost record or from the delayed append that took its place", () => {
    const first = recordAt(1, 1, zeroHash);
    const [lost, delayed] = [recordAt(2, 2, first.hash, 1), recordAt(2, 2, first.hash, 2)];
    const violationsAfter = (previousHash: Uint8Array) => {
      const records = new Map([[streams.log(0), [first, lost, delayed, recordAt(3, 3, previousHash)]]]);
      return checkPrimaries({ records }, testHash, true).violations;
    };
    assert.deepEqual(violationsAfter(delayed.hash), []);
    assert.deepEqual(violationsAfter(lost.hash), []);
    assert.match(violationsAfter(first.hash).join(), /LSN 3 .*predecessor/);
  });
});

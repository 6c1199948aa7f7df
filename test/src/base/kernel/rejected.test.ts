import assert from "node:assert/strict";
import { RejectionLimiter, rejected } from "../../../../src/base/kernel/rejected.js";

describe("rejected messages", () => {
  it("are logged once per type and interval, with the number suppressed", () => {
    const limiter = new RejectionLimiter();
    const log = (what: string, nowMs: number): unknown => limiter.admit(rejected(what, ""), nowMs)?.fields?.suppressed;
    const lines = [log("a", 0), log("a", 1), log("b", 2), log("a", 3), log("a", 10_000)];
    assert.deepEqual(lines, [0, undefined, 0, undefined, 2]);
  });
});

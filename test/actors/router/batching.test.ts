import assert from "node:assert/strict";
import { batchDelayMs, limitsOf } from "../../../actors/router/batching.js";

describe("batch delay", () => {
  const writes = limitsOf({ lane: "quick", access: "write" });
  const delayMs = (responseMs: number, messagesInFlight: number, size = 1): number =>
    batchDelayMs(writes, { responseMs, messagesInFlight, opsInFlight: 0, batchOps: 0, sentMs: 0 }, size, false, 1000);

  it("grows with the response time of a busy node, up to a limit", () => {
    assert.deepEqual(
      [5, 40, 200, 2000].map((responseMs) => delayMs(responseMs, 2)),
      [5, 25, 100, 150],
    );
  });

  it("is zero for a single request and for a full message, however slow the node is", () => {
    assert.deepEqual([delayMs(2000, 0), delayMs(2000, 2, writes.ops)], [0, 0]);
  });
});

import assert from "node:assert/strict";
import { createSampleQueue } from "../../../actors/forecaster/sample-queue.js";
import { reachable } from "../../reachability.js";

describe("the forecaster's sample queue", () => {
  it("releases a processed sample while others are queued", async () => {
    const queue = createSampleQueue();
    const nextTurn = (): number[] => [...queue.due()].map(({ seq }) => seq);
    const samples = [0, 1, 2].map((seq) => {
      const record = { seq, bytes: new Uint8Array(100_000), timeMs: 0 };
      assert.equal(queue.offer(record, 10 * seq), seq === 0 ? record : undefined);
      return new WeakRef(record);
    });
    assert.deepEqual(nextTurn(), [1]);
    assert.equal(queue.oldestMs(), 20);
    assert.deepEqual(await reachable(samples), [2]);
    assert.deepEqual(nextTurn(), [2]);
    assert.equal(queue.isEmpty(), true);
  });
});

import assert from "node:assert/strict";
import { historyFault } from "../../../actors/node/exec.js";
import type { NodeState } from "../../../actors/node/state.js";
import type { ExecRequest } from "../../../src/data/query/exec.js";

describe("a request that was planned with other metadata than the node's", () => {
  const view = { createdMs: 1, seq: 10, histories: [{ id: "first", after: 0 }] };

  function outcomeOf(history: string, seq: number, partitions: readonly object[] = [{ tail: { view } }]): string {
    const request = { point: { createdMs: 1, history, seq }, parts: [] } as unknown as ExecRequest;
    const fault = historyFault({ partitions } as unknown as NodeState, request);
    return fault === undefined ? "served" : `${fault.code}: ${fault.message}`;
  }

  it("is served if the node only lags within a history", () => {
    assert.equal(outcomeOf("first", 12), "served");
  });

  it("is rejected without mention of a rollback while the node is behind an election or starting", () => {
    for (const outcome of [outcomeOf("second", 12), outcomeOf("first", 5, [])])
      assert.match(outcome, /^WRONG_FRAGMENT: .* yet, as happens briefly after a restart or an election$/);
  });

  it("is rejected as a rollback if the histories have forked", () => {
    assert.match(outcomeOf("other", 8), /^WRONG_FRAGMENT: .*restored or rolled back/);
  });
});

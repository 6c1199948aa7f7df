import assert from "node:assert/strict";
import { maxTurns, OpeningTurns } from "../../../actors/shard/services/opening-turns.js";
import type { ReplicaStatus } from "../../../src/api/protocol/control.js";

describe("the turns of opening replicas", () => {
  it("go to primaries first, and pass on when a replica has opened or is stuck", () => {
    const turns = new OpeningTurns();
    const statuses = new Map<number, Pick<ReplicaStatus, "state">>();
    const primary = maxTurns + 1;
    for (let id = 0; id <= primary; id++) {
      statuses.set(id, { state: id === primary ? "opening" : "behind" });
      assert.equal(turns.take(id, id === primary ? "open" : "follow", 0), id < maxTurns);
    }
    assert.deepEqual(turns.advance(statuses, 1), []);
    statuses.set(0, { state: "following" });
    assert.deepEqual(turns.advance(statuses, 2), [{ fragment: primary, timer: "open" }]);
    assert.deepEqual(turns.advance(statuses, 60_000), [{ fragment: maxTurns, timer: "follow" }]);
  });
});

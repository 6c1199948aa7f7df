import assert from "node:assert/strict";
import { storedKeys } from "../../../actors/forecaster/stored-history.js";
import { createPast } from "../../../src/prediction/load/past.js";

describe("the series restored from history", () => {
  it("include a split's child only for groups that were seen before the split", () => {
    const past = createPast(10, 100, () => true);
    past.add({ slot: 1, heardMs: new Map([["n1", 10]]), counts: new Map([["0/old", 5]]) });
    past.add({ slot: 5, heardMs: new Map([["n1", 10]]), counts: new Map([["0/new", 5]]) });
    const pastReshapes = [{ kind: "split", fragment: 0, other: 16, outcome: "done", endedMs: 35 }];
    const state = { tails: [{ view: { pastReshapes } }], pasts: [past], horizons: [{ slotMs: 10 }] };
    assert.deepEqual(storedKeys(state as never), ["0/old", "16/old", "0/new"]);
  });
});

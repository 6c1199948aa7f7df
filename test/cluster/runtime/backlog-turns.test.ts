import assert from "node:assert/strict";
import { BacklogTurns } from "../../../cluster/runtime/backlog-turns.js";

describe("turns at reading a backlog", () => {
  it("go to one reader at a time, in order, and skip those that have left", () => {
    const started: string[] = [];
    const turns = new BacklogTurns<string>((reader) => void started.push(reader));
    assert.deepEqual(
      ["a", "b", "c", "d", "a"].map((reader) => turns.take(reader)),
      [true, false, false, false, true],
    );
    for (const reader of ["b", "other", "a"]) turns.end(reader);
    assert.deepEqual(started, ["c"]);
    assert.deepEqual([turns.take("c"), turns.take("a")], [true, false]);
    for (const reader of ["c", "d", "a"]) turns.end(reader);
    assert.deepEqual([started, turns.take("b")], [["c", "d", "a"], true]);
  });
});

import assert from "node:assert/strict";
import { versionOf } from "../../../src/data/fragment/record.js";
import { FakeLog, Node, put } from "./replica-world.js";

describe("shard: a log that begins at its table's first LSN", () => {
  it("is replayed by an empty follower, and by a successor that does not know that LSN", () => {
    const firstLsn = 2 ** 40;
    const log = new FakeLog();
    const n1 = new Node("n1", log, undefined, firstLsn);
    n1.lease(1e9);
    n1.assign(1, "n1", []);
    assert.deepEqual(n1.outcome(n1.exec(put("a", 1))), [versionOf(firstLsn + 1, 0)]);
    const n2 = new Node("n2", log, undefined, firstLsn);
    n2.assign(1, "n1", ["n1"]);
    assert.deepEqual([n2.sees("a"), n2.asks], [{ n: 1 }, []]);
    const n3 = new Node("n3", log);
    n3.assign(2, "n3", []);
    assert.deepEqual(n3.outcome(n3.exec(put("b", 1))), [versionOf(firstLsn + 3, 0)]);
    assert.deepEqual([n3.sees("a"), n3.incidents], [{ n: 1 }, []]);
  });
});

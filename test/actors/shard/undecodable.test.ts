// A replica that cannot decode the end of its log does not know the current rows, and must not serve any.

import assert from "node:assert/strict";
import { subjects } from "../../../src/base/names/subjects.js";
import { FakeLog, finish, get, Node, put, servingAlone } from "./replica-world.js";

/** The last write of `n1` is in a shared message that cannot be decoded. */
function damagedSharedMessage(): readonly [Node, Node] {
  const log = new FakeLog();
  const [n1, n2] = [new Node("n1", log), new Node("n2", log)];
  n1.sharesLog = true;
  n1.assign(1, "n1", []);
  for (const node of [n1, n2]) node.lease(1e9);
  for (const n of [2, 3, 4]) n1.exec(put("a", n));
  log.subject(subjects.sharedLog(0, "n1")).records.at(-1)?.bytes.fill(0, 0, 4);
  return [n1, n2];
}

describe("shard: undecodable log", () => {
  it("a new primary stays closed behind an undecodable shared message", () => {
    const [, n2] = damagedSharedMessage();
    n2.assign(2, "n2", []);
    n2.pass(2000);
    assert.deepEqual([n2.state, n2.outcome(n2.exec(get("a")))], ["faulted", "FRAGMENT_FAULTED"]);
    assert.deepEqual(n2.incidents, ["recordCorrupt noticed", "recordCorrupt refused"]);
  });

  it("a follower closes, and recovers from the primary that wrote the message", () => {
    const [n1, n2] = damagedSharedMessage();
    n2.assign(1, "n1", ["n1"]);
    assert.deepEqual([n2.state, n2.sees("a")], ["faulted", "FRAGMENT_FAULTED"]);
    n1.tell({ kind: "sharedUndecodable" });
    n2.pass(300);
    finish(n2, n1);
    assert.deepEqual([n1.state, n2.state, n2.sees("a")], ["serving", "following", { n: 4 }]);
  });

  it("a follower serves no stale row behind an undecodable record", () => {
    const { log, n1, n2 } = servingAlone();
    for (const n of [1, 2]) n1.exec(put("a", n));
    log.rot();
    n2.tail();
    assert.deepEqual([n2.state, n2.sees("a")], ["faulted", "FRAGMENT_FAULTED"]);
    n1.exec(put("b", 1));
    n2.pass(300);
    finish(n2, n1);
    assert.deepEqual([n2.state, n2.sees("a")], ["following", { n: 2 }]);
  });
});

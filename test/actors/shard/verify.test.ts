import assert from "node:assert/strict";
import { type FakeLog, type Node, put, servingAlone } from "./replica-world.js";

type World = { log: FakeLog; n1: Node; n2: Node; n3: Node };

/** Three complete replicas with four rows each. `n1` is primary. */
function three(): World {
  const world = servingAlone();
  const { n1, n2, n3 } = world;
  for (const key of ["a", "b", "c", "d"]) n1.exec(put(key, 1));
  n1.assign(1, "n1", ["n2", "n3"]);
  n2.assign(1, "n1", ["n1", "n3"]);
  n3.assign(1, "n1", ["n1", "n2"]);
  for (const follower of [n2, n3]) follower.tail();
  assert.deepEqual([n1.lsn, n2.lsn, n3.lsn], [5, 5, 5]);
  return world;
}

/** Runs a comparison on all replicas. */
function compare({ log, n1, n2, n3 }: World): void {
  n1.tell({ kind: "verify" });
  const lastSeq = log.records.at(-1)?.seq ?? 0;
  for (const node of [n1, n2, n3]) {
    if (node !== n1) node.tail(lastSeq);
    node.digests();
  }
  for (let round = 0; round < 20 && (n1.letAnswer(n2) > 0 || n1.letAnswer(n3) > 0); round++) n1.settle();
}

/** Runs the copy that repairs `node`. */
function refill(node: Node, source: Node): void {
  for (let round = 0; round < 20; round++) {
    node.letAnswer(source);
    node.pass(400);
  }
}

describe("shard: comparing replicas", () => {
  it("appends a verify record and reports the matching replicas", () => {
    const world = three();
    compare(world);
    assert.equal(world.log.story.at(-1), "lsn 6 epoch 1 verify");
    assert.deepEqual(world.n1.verified, { lsn: 6, agree: ["n1", "n2", "n3"], differ: [] });
    assert.ok(world.n1.reports.includes("verifyDone"));
    assert.deepEqual(world.n1.incidents, []);
  });

  it("takes priority over queued writes", () => {
    const { log, n1 } = three();
    n1.appendOutcomes.push("held");
    n1.exec(put("e", 1));
    n1.exec(put("f", 1));
    n1.tell({ kind: "verify" });
    n1.release();
    assert.deepEqual(log.story.slice(-3), ["lsn 6 epoch 1 1 change", "lsn 7 epoch 1 verify", "lsn 8 epoch 1 1 change"]);
  });

  it("reports a differing replica and key range, and repairs the replica", () => {
    const world = three();
    const { n1, n2, n3 } = world;
    n3.corrupt("c");
    compare(world);
    const verified = n1.verified as { agree: string[]; differ: { node: string; from: string; to: string }[] };
    assert.deepEqual(verified.agree, ["n1", "n2"]);
    assert.deepEqual(
      verified.differ.map(({ node }) => node),
      ["n3"],
    );
    assert.deepEqual(n1.incidents, ["replicaDiverged noticed"]);
    assert.equal(n3.state, "copying");
    refill(n3, n1);
    assert.equal(n3.state, "following");
    assert.deepEqual(n3.incidents, ["replicaRepaired healed"]);
    compare(world);
    assert.deepEqual(n1.verified, { lsn: 7, agree: ["n1", "n2", "n3"], differ: [] });
    assert.equal(n2.state, "following");
  });

  it("repairs an outvoted primary after its demotion", () => {
    const world = three();
    const { n1, n2 } = world;
    n1.corrupt("b");
    compare(world);
    const verified = n1.verified as { agree: string[]; differ: { node: string }[] };
    assert.deepEqual([verified.agree, verified.differ.map(({ node }) => node)], [["n2", "n3"], ["n1"]]);
    assert.equal(n1.state, "serving", "until the leader has found another primary");
    n1.assign(2, "n2", ["n2", "n3"]);
    assert.equal(n1.state, "copying");
    n2.assign(2, "n2", []);
    assert.equal(n2.state, "serving");
    refill(n1, n2);
    n1.tail();
    assert.equal(n1.state, "following");
    assert.deepEqual(n1.incidents, ["replicaDiverged noticed", "replicaRepaired healed"]);
  });

  it("only raises an incident if there is no majority", () => {
    const world = three();
    const { n1, n2, n3 } = world;
    n2.corrupt("a");
    n3.corrupt("d");
    compare(world);
    assert.deepEqual(n1.incidents, ["replicaDiverged refused", "replicaDiverged refused"]);
    assert.deepEqual([n2.state, n3.state], ["following", "following"]);
    assert.deepEqual((n1.verified as { agree: string[] }).agree, ["n1"]);
  });

  it("needs a majority of all replicas, including unresponsive ones", () => {
    const quiet = three();
    quiet.n1.tell({ kind: "verify" });
    quiet.n1.digests();
    quiet.n2.tail();
    quiet.n2.digests();
    for (let seconds = 0; seconds < 20; seconds++) {
      quiet.n1.letAnswer(quiet.n2);
      quiet.n1.timeOut();
      quiet.n1.pass(1000);
    }
    assert.deepEqual(quiet.n1.verified, { lsn: 6, agree: ["n1", "n2"], differ: [] });
    const split = three();
    split.n2.corrupt("a");
    split.n1.tell({ kind: "verify" });
    split.n1.digests();
    split.n2.tail(6);
    split.n2.digests();
    for (let seconds = 0; seconds < 20; seconds++) {
      split.n1.letAnswer(split.n2);
      split.n1.timeOut();
      split.n1.pass(1000);
    }
    assert.deepEqual(split.n1.incidents, ["replicaDiverged refused"]);
    assert.equal(split.n2.state, "following");
  });

  it("ends on demotion and notifies the node", () => {
    const { n1 } = three();
    n1.tell({ kind: "verify" });
    n1.assign(2, "n2", ["n2", "n3"]);
    assert.equal(n1.reports.filter((kind) => kind === "verifyDone").length, 1);
    n1.assign(3, "n1", ["n2", "n3"]);
    assert.equal(n1.reports.filter((kind) => kind === "verifyDone").length, 1);
  });

  it("notifies the node if the primary reopens before its verify record is stored", () => {
    const reappointed = servingAlone().n1;
    reappointed.appendOutcomes.push("held");
    reappointed.tell({ kind: "verify" });
    reappointed.assign(2, "n1", []);
    assert.ok(reappointed.reports.includes("verifyDone"), "after a new epoch");

    const { n1, log } = servingAlone();
    n1.exec(put("a", 1));
    log.lose(1);
    n1.tell({ kind: "verify" });
    assert.ok(n1.reports.includes("verifyDone"), "after the log was truncated");
  });

  it("times out without the primary's own digests, and allows the next comparison", () => {
    const world = three();
    world.n1.tell({ kind: "verify" });
    world.n1.pass(30_000);
    assert.ok(world.n1.reports.includes("verifyDone"));
    assert.equal(world.n1.verified, undefined);
    world.n1.tell({ kind: "verify" });
    assert.equal(world.log.story.at(-1), "lsn 7 epoch 1 verify");
  });

  it("ignores a repair request that does not refer to the latest digests", () => {
    const { n3 } = three();
    const request = { kind: "mend", fragment: 16, lsn: 4, damage: { ranges: [], whole: true, where: "" } } as const;
    n3.tell({ kind: "peer", request, from: { reply: 999 } });
    assert.equal(n3.state, "following");
  });
});

import assert from "node:assert/strict";
import { skippedEpochs } from "../../../src/base/kernel/lost-versions.js";
import { FakeLog, fragment, get, Node, put, servingAlone } from "./replica-world.js";

/** `n1` served epoch 1 and has failed. `n2` and `n3` have its writes. */
function orphaned(): { log: FakeLog; n1: Node; n2: Node; n3: Node } {
  const world = servingAlone();
  const { n1, n2, n3 } = world;
  n1.exec(put("a", 1));
  n1.exec(put("b", 2));
  for (const follower of [n2, n3]) follower.tail();
  for (const node of [n2, n3]) {
    node.trace = [];
    assert.equal(node.lsn, 3);
  }
  return world;
}

describe("shard: opening", () => {
  it("the first primary of a new fragment marks its epoch in the empty log", () => {
    const log = new FakeLog();
    const n1 = new Node("n1", log);
    n1.assign(1, "n1", []);
    assert.deepEqual(n1.trace, ["read the last record", "append after 0: lsn 1 epoch 1 epoch"]);
    assert.equal(n1.state, "serving");
  });

  it("waits for every live peer, and serves only once its marker is in the log", () => {
    const { log, n2, n3 } = orphaned();
    n2.lease(1e9);
    n2.assign(2, "n2", ["n3"]);
    const read = n2.exec(get("a"));
    const written = n2.exec(put("c", 3));
    n2.pass(500);
    assert.equal(n2.state, "opening");
    assert.deepEqual(n2.trace, ["read the last record"]);
    n2.appendOutcomes.push("held");
    n2.letAnswer(n3);
    assert.deepEqual(n2.trace.slice(1), ["read after 1", "append after 3: lsn 4 epoch 2 epoch"]);
    assert.deepEqual([n2.state, n2.outcome(read), n2.outcome(written)], ["opening", "waiting", "waiting"]);
    n2.release();
    assert.equal(n2.state, "serving");
    assert.deepEqual(n2.outcome(read), { n: 1 });
    assert.ok(Array.isArray(n2.outcome(written)));
    assert.deepEqual(log.story.slice(3), ["lsn 4 epoch 2 epoch", "lsn 5 epoch 2 1 change"]);
  });

  it("retries an unresponsive peer until the ledger marks it down", () => {
    const { n2 } = orphaned();
    n2.assign(2, "n2", ["n3"]);
    for (let round = 0; round < 3; round++) {
      assert.equal(n2.asks.length, 1, "one outstanding request");
      n2.timeOut();
      n2.pass(100);
    }
    assert.equal(n2.state, "opening");
    n2.assign(2, "n2", [], { all: ["n3"] });
    n2.pass(100);
    assert.equal(n2.state, "serving");
  });

  it("a peer that has replied serves no more strong reads for older epochs (I7)", () => {
    const { n1, n2 } = orphaned();
    assert.deepEqual(n1.outcome(n1.exec(get("a"))), { n: 1 });
    n2.assign(2, "n2", ["n1"]);
    n2.letAnswer(n1);
    assert.equal(n1.outcome(n1.exec(get("a"))), "NOT_PRIMARY");
  });

  it("catches up before it appends its marker", () => {
    const { n1, n2 } = orphaned();
    n1.exec(put("c", 3));
    n1.exec(put("d", 4));
    n2.assign(2, "n2", []);
    assert.deepEqual(n2.trace, [
      "read the last record",
      "read after 2",
      "read after 3",
      "read after 4",
      "read after 3",
      "append after 5: lsn 6 epoch 2 epoch",
    ]);
    assert.deepEqual(n2.sees("d"), { n: 4 });
  });

  it("applies its predecessor's last records as they are delivered", () => {
    const { log, n1, n2 } = orphaned();
    n2.assign(2, "n2", ["n1"]);
    n1.exec(put("c", 3));
    n2.tail(log.records.at(-1)?.seq);
    n2.letAnswer(n1);
    assert.deepEqual(n2.trace, ["read the last record", "append after 4: lsn 5 epoch 2 epoch"]);
    assert.deepEqual([n2.state, n2.sees("c"), n2.incidents], ["serving", { n: 3 }, []]);
  });

  it("retries its marker after a competing record without querying the peers again", () => {
    const { log, n1, n2 } = orphaned();
    n2.assign(2, "n2", ["n1"]);
    n2.appendOutcomes.push("held");
    n2.letAnswer(n1);
    n1.exec(put("c", 3));
    n2.release();
    assert.deepEqual(n2.trace, [
      "read the last record",
      "read after 1",
      "append after 3: lsn 4 epoch 2 epoch",
      "read after 3",
      "append after 4: lsn 5 epoch 2 epoch",
    ]);
    assert.deepEqual([n2.state, n2.asks.length, n2.sees("c")], ["serving", 0, { n: 3 }]);
    assert.deepEqual(log.story.slice(3), ["lsn 4 epoch 1 1 change", "lsn 5 epoch 2 epoch"]);
  });

  it("reads the end of the log again if a peer is ahead of it", () => {
    const { log, n1, n2, n3 } = orphaned();
    const before = log.read("last", 0);
    n1.exec(put("c", 3));
    n3.tail();
    n2.readOutcomes.push(before);
    n2.assign(2, "n2", ["n3"]);
    n2.letAnswer(n3);
    assert.deepEqual(n2.trace, [
      "read the last record",
      "read the last record",
      "read after 2",
      "read after 3",
      "read after 2",
      "append after 4: lsn 5 epoch 2 epoch",
    ]);
    assert.deepEqual(n2.incidents, []);
    assert.deepEqual(n2.sees("c"), { n: 3 });
  });

  it("rebases a truncated log on its own rows", () => {
    const { log, n2, n3 } = orphaned();
    log.lose(2);
    n2.assign(2, "n2", ["n3"]);
    n2.letAnswer(n3);
    assert.deepEqual(log.story, ["lsn 1 epoch 1 epoch", "lsn 4 epoch 2 rebase"]);
    assert.deepEqual(n2.incidents, ["logRegressed healed"]);
    assert.deepEqual([n2.sees("a"), n2.sees("b")], [{ n: 1 }, { n: 2 }]);
    n3.tell({ kind: "logShaken" });
    n3.tail();
    assert.deepEqual([n3.state, n3.lsn, n3.sees("b")], ["following", n2.lsn, { n: 2 }]);
  });

  describe("on a truncated log while a peer is down", () => {
    function truncated(epoch = 2): ReturnType<typeof orphaned> {
      const world = orphaned();
      world.n1.exec(put("late", 3));
      world.log.lose(3);
      world.n2.assign(epoch, "n2", [], { down: ["n1"] });
      return world;
    }

    it("stays closed until the peer returns with the writes that only it has", () => {
      const { n1, n2 } = truncated();
      assert.deepEqual([n2.state, n2.incidents], ["faulted", ["logGap refused"]]);
      assert.match(n2.services.reports.incidents[0]?.note ?? "", /n1 may have later writes.*foreshard remove/);
      n1.assign(2, "n2", ["n2"]);
      n2.assign(2, "n2", ["n1"]);
      for (let round = 0; round < 10; round++) {
        n2.pass(100);
        n2.letAnswer(n1);
      }
      assert.deepEqual([n2.state, n2.sees("late")], ["serving", { n: 3 }]);
    });

    it("opens once the peer's node has been removed", () => {
      const { n2 } = truncated();
      n2.assign(2, "n2", [], { all: ["n1"] });
      n2.pass(1000);
      assert.deepEqual([n2.state, n2.sees("b")], ["serving", { n: 2 }]);
    });

    it("stays closed however many primaries have tried to open it", () => {
      assert.equal(truncated(1 + skippedEpochs).n2.state, "faulted");
    });

    it("continues if it has acknowledged all writes itself", () => {
      const { log, n1 } = orphaned();
      n1.assign(1, "n1", [], { down: ["n2"] });
      log.lose(2);
      n1.exec(put("c", 3));
      n1.pass(1000);
      assert.deepEqual([n1.state, n1.sees("b")], ["serving", { n: 2 }]);
      assert.ok(n1.incidents.includes("logRegressed healed"));
    });
  });

  for (const clusterVersion of [4, 5])
    it(`${clusterVersion < 5 ? "skips no LSN" : "reuses no version of a lost write"} in a rebase at cluster version ${clusterVersion}`, () => {
      const { log, n1, n2 } = orphaned();
      for (let n = 0; n < 5; n++) n1.exec(put("lost", n));
      log.lose(6);
      n2.assign(2, "n2", [], { clusterVersion });
      assert.deepEqual([n2.state, n2.incidents], ["serving", ["logRegressed healed"]]);
      assert.ok(clusterVersion < 5 ? n2.lsn === 4 : Number(n2.lsn) > Number(n1.lsn), `LSN ${n2.lsn}`);
    });

  it("ignores a delayed skip of an earlier primary whose clock was ahead", () => {
    const { log, n2, n3 } = orphaned();
    log.lose(1);
    n2.pass(60_000);
    n2.assign(2, "n2", []);
    const delayed = log.records.at(-1);
    assert.ok(delayed !== undefined);
    log.lose(1);
    n3.assign(3, "n3", []);
    assert.ok(Number(n3.lsn) < Number(n2.lsn));
    log.lose(1);
    assert.equal(log.append(delayed.bytes, delayed.seq - 1).kind, "stored");
    n3.assign(4, "n3", []);
    assert.deepEqual([n3.state, n3.sees("b")], ["serving", { n: 2 }]);
  });

  it("copies from the most advanced peer if that is ahead of both the log and itself", () => {
    const { log, n1, n2, n3 } = orphaned();
    n1.exec(put("c", 3));
    n3.tail();
    log.lose(3);
    n2.assign(2, "n2", ["n3"]);
    n2.lease(1e9);
    for (let round = 0; round < 10 && !n2.is("serving"); round++) {
      n2.letAnswer(n3);
      n2.pass(100);
    }
    assert.equal(n2.state, "serving");
    assert.deepEqual(log.story, ["lsn 1 epoch 1 epoch", "lsn 5 epoch 2 rebase"]);
    assert.deepEqual(n2.outcome(n2.exec(get("c"))), { n: 3 });
  });

  it("recovers a completely lost log from the replicas", () => {
    const { log, n2, n3 } = orphaned();
    log.lose(3);
    n2.assign(2, "n2", ["n3"]);
    n2.letAnswer(n3);
    assert.deepEqual(log.story, ["lsn 4 epoch 2 rebase"]);
    assert.deepEqual(n2.sees("a"), { n: 1 });
  });

  it("stays closed while known history is missing, and names the unreachable replicas", () => {
    const { log, n1, n2, n3 } = orphaned();
    for (let n = 0; n < 4; n++) n1.exec(put("late", n));
    log.lose(4);
    n2.assign(2, "n2", ["n3"], { activatedLsn: 7, all: ["n1", "n3"] });
    n2.lease(1e9);
    const read = n2.exec(get("a"));
    for (let round = 0; round < 5; round++) {
      n2.letAnswer(n3);
      n2.pass(100);
    }
    assert.equal(n2.state, "faulted");
    assert.deepEqual(n2.incidents, ["logGap refused"], "said once");
    assert.match(
      n2.services.reports.incidents[0]?.note ?? "",
      new RegExp(`fragment ${fragment} reached at least LSN 7.*unreachable replicas on n1`),
    );
    assert.equal(n2.outcome(read), "waiting");
    assert.equal(log.records.length, 3, "no marker is appended to a truncated history");
    n2.assign(2, "n2", ["n1", "n3"], { activatedLsn: 7 });
    for (let round = 0; round < 20 && !n2.is("serving"); round++) {
      n2.letAnswer(n1);
      n2.letAnswer(n3);
      n2.pass(100);
    }
    assert.equal(n2.state, "serving");
    assert.deepEqual(n2.outcome(n2.exec(get("late"))), { n: 3 });
    assert.deepEqual(log.story.at(-1), "lsn 8 epoch 2 rebase");
  });

  it("stays closed if the last record is corrupt, until a peer has its contents", () => {
    const { log, n2 } = orphaned();
    log.rot();
    n2.assign(2, "n2", []);
    n2.pass(1000);
    assert.equal(n2.state, "faulted");
    assert.ok(n2.incidents.includes("recordCorrupt refused"), n2.incidents.join(", "));
  });

  it("stops opening if a newer primary's marker comes first", () => {
    const { log, n2, n3 } = orphaned();
    n2.appendOutcomes.push("held");
    n2.assign(2, "n2", []);
    n3.assign(3, "n3", []);
    assert.equal(n3.state, "serving");
    n2.release();
    assert.notEqual(n2.state, "serving");
    assert.deepEqual(log.story.at(-1), "lsn 4 epoch 3 epoch");
    n2.tail();
    n2.pass(5000);
    assert.deepEqual([n2.state, n2.lsn], ["following", 4]);
  });
});

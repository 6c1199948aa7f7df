// A replica whose epoch, rows or range are out of date when an answer or an assignment reaches it.

import assert from "node:assert/strict";
import type { Outward } from "../../../src/base/kernel/kernel.js";
import { metadataKey, rowKey } from "../../../src/data/fragment/layout.js";
import { readParked } from "../../../src/data/fragment/parked.js";
import { contains } from "../../../src/data/fragment/range.js";
import { emptyReplica, metadataWrite } from "../../../src/data/fragment/replica.js";
import { at, finish, fragment, Node, put, servingAlone, write } from "./replica-world.js";

describe("shard: an outdated primary", () => {
  it("does not open its epoch behind the marker of a newer one", () => {
    const { log, n2, n3 } = servingAlone();
    n2.assign(3, "n2", []);
    const before = log.story;
    assert.match(before.at(-1) ?? "", /epoch 3/);
    n3.assign(2, "n3", []);
    n3.pass(5000);
    assert.deepEqual([n3.state, log.story], ["opening", before]);
  });

  it("serves its new epoch although an append of its old one is rejected", () => {
    const { log, n1, n2 } = servingAlone();
    n1.appendOutcomes.push("held");
    n1.exec(put("a", 1));
    n2.assign(2, "n2", []);
    n1.assign(3, "n1", []);
    n1.release();
    assert.equal(n1.state, "serving");
    assert.match(log.story.at(-1) ?? "", /epoch 3/);
  });

  it("rejects no insert or conditional write on rows that its successor has changed", () => {
    const { n1, n2 } = servingAlone();
    n1.exec(put("a", 1));
    n2.assign(2, "n2", ["n1"]);
    n2.letAnswer(n1);
    n2.lease(1e9);
    n2.exec(write("delete", "a", {}, "delete"));
    const stored = n2.result(n2.exec(put("b", 1)));
    assert.ok(stored?.op === "write");
    const insert = n1.exec(write("insert", "a", { n: 2 }, "insert"));
    const update = n1.exec(write("put", "b", { n: 2 }, "update", stored.versions[0]));
    assert.deepEqual([n1.outcome(insert), n1.outcome(update)], ["NOT_PRIMARY", "NOT_PRIMARY"]);
  });

  it("remembers its request ids when its wall clock jumps", () => {
    const { n1 } = servingAlone();
    const first = n1.outcome(n1.exec(put("a", 1)));
    assert.ok(Array.isArray(first));
    const wallMs = n1.wallMs;
    n1.wallMs = () => wallMs() + 3_600_000;
    for (const n of [1, 2]) n1.exec(put("b", n));
    assert.deepEqual(n1.outcome(n1.exec(put("a", 1))), first);
  });
});

/** A node whose reads of the log wait for `answerRead`. */
class SlowReader extends Node {
  private readonly reads: (() => void)[] = [];

  override perform(actor: string, effect: Outward): void {
    if (effect.kind === "readLog") this.reads.push(() => super.perform(actor, effect));
    else super.perform(actor, effect);
  }

  answerRead(): boolean {
    const read = this.reads.shift();
    read?.();
    this.settle();
    return read !== undefined;
  }
}

describe("shard: an outdated follower", () => {
  const merged = 48;

  it("applies nothing that it has asked the log for once it is told to copy", () => {
    const { log, n1 } = servingAlone();
    n1.exec(put("z", 1));
    const n2 = new SlowReader("n2", log);
    n2.assign(1, "n1", ["n1"]);
    assert.ok(n2.answerRead());
    n1.assign(1, "n1", [], { splitAt: "m" });
    n2.assign(1, "n1", ["n1"], { reshaped: true });
    assert.ok(n2.answerRead());
    while (n2.answerRead());
    assert.deepEqual([n2.state, n2.stores("z")], ["copying", false]);
  });

  it("removes or parks the rows that a merged fragment had beyond the range of its copy", () => {
    const { log, n1 } = servingAlone();
    n1.exec(put("a", 1));
    n1.assign(1, "n1", [], { splitAt: "m" });
    const n2 = new Node("n2", log);
    // The disk is from before the merge at "f", which the split at "m" followed.
    const own = emptyReplica(fragment, 1, { from: new Uint8Array(0), to: at("f") });
    const old = emptyReplica(merged, 1, { from: at("f"), to: undefined });
    const row = { key: rowKey(old.prefix, at("z")), value: n1.store.get(rowKey(old.prefix, at("a"))) };
    n2.store.commit({ kind: "commit", writes: [metadataWrite(own), metadataWrite(old), row] });
    n2.restart();
    n2.services.merges.retire(merged);
    assert.ok(n2.stores("z"));
    n2.assign(1, "n1", ["n1"], { reshaped: true });
    finish(n2, n1);
    assert.deepEqual([n2.state, n2.stores("a"), n2.store.get(metadataKey(merged))], ["following", true, undefined]);
    assert.ok(!n2.stores("z") || readParked(n2.store).some(({ range }) => contains(range, at("z"))));
  });

  it("lets its node remove a merged fragment after a copy, which may have skipped the merge", () => {
    const { log, n1 } = servingAlone();
    n1.exec(put("a", 1));
    const n2 = new Node("n2", log);
    n2.services.merges.retire(merged);
    n2.assign(1, "n1", ["n1"], { reshaped: true });
    assert.deepEqual([n2.state, n2.reports.includes("reshaped")], ["copying", false]);
    finish(n2, n1);
    assert.deepEqual([n2.state, n2.reports.includes("reshaped")], ["following", true]);
  });
});

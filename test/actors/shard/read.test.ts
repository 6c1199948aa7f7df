import assert from "node:assert/strict";
import { limits } from "../../../src/base/config/limits.js";
import { filterIn } from "../../../src/data/query/decode-parts.js";
import { encodeDocument } from "../../../src/data/query/document.js";
import { must } from "../../results.js";
import { at, get, type Node, put, servingAlone } from "./replica-world.js";

const bounded = (maxStaleMs: number) => ({ level: "bounded", maxStaleMs }) as const;

describe("shard: reads", () => {
  it("a strong read needs the lease, to the millisecond, if the log is unreachable", () => {
    const { n1 } = servingAlone();
    n1.exec(put("a", 1));
    n1.appendOutcomes.push("held");
    n1.lease(100);
    n1.pass(99);
    assert.deepEqual(n1.outcome(n1.exec(get("a"))), { n: 1 });
    n1.pass(1);
    const unleased = n1.exec(get("a"));
    n1.pass(1000);
    assert.equal(n1.outcome(unleased), "UNAVAILABLE");
    assert.deepEqual(n1.sees("a"), { n: 1 }, "level any needs no lease");
    n1.lease(100);
    assert.deepEqual(n1.outcome(n1.exec(get("a"))), { n: 1 });
  });

  it("a row that has expired for the client stays expired on a node whose clock is behind", () => {
    const { n1, n2 } = servingAlone();
    const expiry = { atMs: n1.clockMs + 500 };
    const step = { act: "put" as const, position: at("a"), document: must(encodeDocument({ n: 1 })), expiry };
    n1.exec({ op: "write", requestId: "a", steps: [step] });
    n2.tail();
    n2.clockMs = n1.clockMs;
    assert.notEqual(n2.sees("a"), "no row");
    n2.seenMs = expiry.atMs;
    assert.equal(n2.sees("a"), "no row");
    n2.clockMs = expiry.atMs - 20_000;
    assert.notEqual(n2.sees("a"), "no row", "a client time far in the future is capped");
  });

  it("a slow filtered scan reports its progress before the deadline", () => {
    const { n1 } = servingAlone();
    n1.exec(...Array.from({ length: 10 * limits.sliceRows }, (_, n) => put(`k${n}`, n)));
    n1.lease(1_000_000);
    n1.nowMs = () => (n1.clockMs += 700);
    const filter = must(filterIn({ n: 999 }));
    const scan = { to: undefined, reverse: false, limit: 10, maxBytes: 1000, filter, fields: undefined };
    const found: number[] = [];
    for (let from: Uint8Array | undefined = new Uint8Array(); from !== undefined;) {
      const result = n1.result(n1.exec({ op: "scan", ...scan, from, read: { level: "strong" } }));
      assert.ok(result?.op === "scan", JSON.stringify(result));
      found.push(result.rows.length);
      from = result.next;
    }
    assert.ok(found.length > 2);
    assert.deepEqual(found.filter(Boolean), [1]);
  });

  it("a follower rejects strong reads and writes", () => {
    const { n2 } = servingAlone();
    assert.deepEqual([n2.outcome(n2.exec(get("a"))), n2.outcome(n2.exec(put("a", 1)))], ["NOT_PRIMARY", "NOT_PRIMARY"]);
  });

  it("a primary without a lease counts staleness from the lease's expiry", () => {
    const { n1 } = servingAlone();
    n1.exec(put("a", 1));
    n1.lease(100);
    n1.pass(300);
    assert.deepEqual(n1.outcome(n1.exec(get("a", bounded(200)))), { n: 1 });
    n1.appendOutcomes.push("held");
    assert.equal(n1.outcome(n1.exec(get("a", bounded(199)))), "waiting");
  });

  describe("bounded reads on a follower", () => {
    function behindByOne(): { n1: Node; n2: Node } {
      const { n1, n2 } = servingAlone();
      n1.exec(put("a", 1));
      n2.tail();
      n1.exec(put("a", 2));
      return { n1, n2 };
    }

    it("requests the primary's LSN and replies after applying it", () => {
      const { n1, n2 } = behindByOne();
      const job = n2.exec(get("a", bounded(500)));
      assert.equal(n2.letAnswer(n1), 1);
      assert.equal(n2.outcome(job), "waiting", "it lacks a record that the primary had");
      n2.tail();
      assert.deepEqual(n2.outcome(job), { n: 2 });
    });

    it("waiting reads share one request, and staleness counts from when it was sent", () => {
      const { n1, n2 } = behindByOne();
      n2.tail();
      const jobs = [1, 2, 3].map(() => n2.exec(get("a", bounded(300))));
      assert.equal(n2.asks.length, 1);
      n2.pass(200);
      n2.letAnswer(n1);
      for (const job of jobs) assert.deepEqual(n2.outcome(job), { n: 2 });
      n2.pass(100);
      assert.deepEqual(n2.outcome(n2.exec(get("a", bounded(300)))), { n: 2 }, "300 ms after it was asked");
      n2.pass(1);
      const stale = n2.exec(get("a", bounded(300)));
      assert.equal(n2.outcome(stale), "waiting", "the proof is too old");
      assert.equal(n2.asks.length, 1);
    });

    it("fails with TOO_STALE if the primary does not reply or has no lease", () => {
      const { n1, n2 } = behindByOne();
      const silent = n2.exec(get("a", bounded(500)));
      n2.timeOut();
      assert.equal(n2.outcome(silent), "TOO_STALE");
      n1.lease(0);
      const refused = n2.exec(get("a", bounded(500)));
      n2.letAnswer(n1);
      assert.equal(n2.outcome(refused), "TOO_STALE");
    });

    it("a lagging follower sends reads to the primary well before their deadline", () => {
      const { n1, n2 } = behindByOne();
      const job = n2.exec(get("a", bounded(500)));
      n2.letAnswer(n1);
      n2.pass(300);
      assert.equal(n2.outcome(job), "TOO_STALE");
      assert.equal(n2.outcome(n2.exec(get("a", bounded(500)))), "TOO_STALE", "the next one does not wait");
    });
  });

  it("reads queued at an opening primary are rejected when it is demoted", () => {
    const { n2 } = servingAlone();
    n2.assign(2, "n2", ["n3"]);
    const job = n2.exec(get("a"));
    assert.equal(n2.outcome(job), "waiting");
    n2.assign(3, "n3", ["n3"]);
    assert.equal(n2.outcome(job), "NOT_PRIMARY");
  });

  it("a scan fails once the lease has long expired", () => {
    const { n1 } = servingAlone();
    for (let batch = 0; batch < 3; batch++) n1.exec(...Array.from({ length: 300 }, (_, n) => put(`k${batch}-${n}`, n)));
    const scan = (limit: number) =>
      n1.exec({
        op: "scan",
        from: new Uint8Array(0),
        to: undefined,
        reverse: false,
        limit,
        maxBytes: 1e6,
        filter: undefined,
        fields: undefined,
        read: { level: "strong" },
      });
    const whole = n1.result(scan(1000));
    assert.ok(whole?.op === "scan" && whole.rows.length === 900 && whole.next === undefined);
    const page = n1.result(scan(10));
    assert.ok(page?.op === "scan" && page.rows.length === 10 && page.next !== undefined);
    n1.lease(-60_000);
    assert.equal(n1.outcome(scan(1000)), "UNAVAILABLE");
  });
});

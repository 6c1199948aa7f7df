// The fast path that applies a follower's next routine record in the node's step.

import assert from "node:assert/strict";
import type { LogRecord } from "../../../src/base/kernel/effect.js";
import { get, put, servingAlone } from "./replica-world.js";

describe("shard: fast path for log records", () => {
  function written(): ReturnType<typeof servingAlone> & { marker: LogRecord; first: LogRecord; second: LogRecord } {
    const world = servingAlone();
    world.n1.exec(put("a", 1));
    world.n1.exec(put("b", 2));
    const [marker, first, second] = world.log.records;
    assert.ok(marker !== undefined && first !== undefined && second !== undefined);
    return { ...world, marker, first, second };
  }

  it("applies data records, but not a primary's marker", () => {
    const { n1, n2, marker, first, second } = written();
    assert.deepEqual(
      [marker, first, second].map((record) => n2.deliver(record)),
      [false, true, true],
    );
    assert.deepEqual([n2.sees("a"), n2.sees("b"), n2.lsn], [{ n: 1 }, { n: 2 }, n1.lsn]);
    n2.restart();
    n2.assign(1, "n1", ["n1"]);
    assert.deepEqual([n2.sees("b"), n2.lsn], [{ n: 2 }, n1.lsn]);
  });

  it("applies neither out-of-order nor duplicate records", () => {
    const { n2, marker, first, second } = written();
    n2.deliver(marker);
    const listener = n2.port?.deliver;
    assert.ok(listener !== undefined);
    assert.equal(listener(second, n2.clockMs), undefined);
    assert.equal(n2.deliver(first), true);
    assert.equal(listener(first, n2.clockMs), undefined);
    assert.equal(listener({ ...second, bytes: second.bytes.map((byte) => byte ^ 1) }, n2.clockMs), undefined);
    assert.deepEqual([n2.sees("a"), n2.sees("b")], [{ n: 1 }, "no row"]);
  });

  it("is bypassed while a read waits for the record", () => {
    const { n1, n2, marker, first, second } = written();
    n2.deliver(marker);
    const read = n2.exec(get("b", { level: "bounded", maxStaleMs: 100 }));
    n2.letAnswer(n1);
    assert.deepEqual([n2.deliver(first), n2.deliver(second)], [false, false]);
    assert.deepEqual(n2.outcome(read), { n: 2 });
  });

  it("drops records that the primary has already applied", () => {
    const { n1, second } = written();
    assert.equal(n1.deliver(second), true);
    n1.appendOutcomes.push("held");
    n1.exec(put("c", 3));
    assert.equal(n1.deliver(second), false);
    n1.release();
    assert.deepEqual(n1.sees("c"), { n: 3 });
  });
});

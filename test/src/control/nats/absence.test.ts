import assert from "node:assert/strict";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { streams } from "../../../../src/base/names/subjects.js";
import { AbsenceWatch } from "../../../../src/control/nats/absence.js";
import type { StreamPlacement } from "../../../../src/control/nats/load.js";

function placed(leader: string, down: readonly string[], name: string = streams.log(0)): StreamPlacement[] {
  const copies = ["s1", "s2", "s3"].map((server) => {
    const isUp = !down.includes(server);
    return { server, isUp, isCurrent: isUp };
  });
  return [{ name, leader, copies, lastSeq: 0, messages: 0, bytes: 0 }];
}

/** The times of the transfers after s3 is lost. Several supervisors observe, and take turns to act. */
function transfersUntil(endMs: number, succeeds = (): boolean => true): number[] {
  const watches = [new AbsenceWatch(), new AbsenceWatch()];
  const timesMs: number[] = [];
  for (let nowMs = 0, leader = "s1"; nowMs < endMs; nowMs += 500) {
    const due = watches.map((watch) => watch.observe(placed(leader, nowMs < 3000 ? [] : ["s3"]), nowMs));
    const [step] = due[Math.floor(nowMs / 60_000) % 2] ?? [];
    if (step === undefined || !succeeds()) continue;
    assert.deepEqual([step.from, step.to].sort(), ["s1", "s2"]);
    leader = step.to;
    timesMs.push(nowMs);
  }
  return timesMs;
}

describe("while a NATS server is absent", () => {
  it("its streams gain a term every five seconds, whichever supervisor acts and although transfers fail", () => {
    const random = seededRandom(1);
    const timesMs = transfersUntil(202_000, () => random.next() < 0.7);
    assert.equal(timesMs.length, 40);
    assert.ok(Math.min(...timesMs) > 13_000, "the failover comes first");
    for (const [at, timeMs] of timesMs.entries()) assert.ok(timeMs <= 5000 * Math.max(4, at + 1), `${timesMs}`);
  });

  it("only the streams that requests need change leaders", () => {
    const watch = new AbsenceWatch();
    const all = (down: string[]) => [streams.audit, streams.lease].flatMap((name) => placed("s1", down, name));
    watch.observe(all([]), 0);
    assert.deepEqual(watch.observe(all(["s3"]), 20_000), [
      { kind: "transfer", stream: streams.lease, from: "s1", to: "s2" },
    ]);
  });

  it("the transfers end after five minutes", () => {
    assert.equal(transfersUntil(3_600_000).length, 60);
  });

  it("nothing is transferred without a successor, after the return, or if the server was never seen", () => {
    const watch = new AbsenceWatch();
    const counts = [["s3"], [], ["s2", "s3"], ["s3"], []].map(
      (down, at) => watch.observe(placed("s1", down), 20_000 * at).length,
    );
    assert.deepEqual([counts, watch.isActive], [[0, 0, 0, 1, 0], false]);
  });
});

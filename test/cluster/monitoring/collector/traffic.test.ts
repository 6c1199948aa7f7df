import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { createReplicas } from "../../../../cluster/monitoring/collector/replicas.js";
import { createTraffic } from "../../../../cluster/monitoring/collector/traffic.js";
import type { Heartbeat, ReplicaStatus } from "../../../../src/api/protocol/control.js";
import { noLoad, type Sample } from "../../../../src/prediction/load/sample.js";
import { createTallies, noteIn } from "../../../../src/prediction/load/tally.js";

const base: Sample = {
  node: "n1",
  incarnation: "a",
  interval: 10,
  intervalMs: 1000,
  spanMs: 1000,
  part: 0,
  parts: 1,
  load: { ...noLoad, threadCpuMs: 200, refused: 3 },
  cells: [{ fragment: 16, table: 1, group: "shop", ops: [{ kind: 0, count: 50, bytes: 1, serviceMs: 5 }] }],
};

describe("traffic", () => {
  it("ignores duplicate samples and reports the last interval", () => {
    const traffic = createTraffic();
    const tallies = createTallies();
    noteIn(tallies.of(0, 1), 0, "done", 2);
    noteIn(tallies.of(0, 1), 0, "refused", 700);
    const sample = { ...base, tallies: tallies.take() };
    ok(traffic.take(sample));
    ok(!traffic.take(sample));
    ok(traffic.take({ ...sample, node: "n2", tallies: [] }));
    strictEqual(traffic.nodes().get("n1")?.operations, 50);
    strictEqual(traffic.nodes().get("n1")?.overloaded, 3);
    strictEqual(traffic.rates().get(16), 100);
    strictEqual(traffic.now().get("n1")?.cpuShare, 0.2);
    const [count] = [...traffic.tables()];
    deepStrictEqual(count?.ended, [1, 1, 0, 0]);
    strictEqual(count?.serviceMs, 702);
  });

  it("sums the parts of an interval, resets at the next, and drops the rates of silent nodes", () => {
    const traffic = createTraffic();
    traffic.take({ ...base, parts: 2 });
    traffic.take({ ...base, part: 1, parts: 2 });
    strictEqual(traffic.now().get("n1")?.perSecond, 100);
    traffic.take({ ...base, interval: 11 });
    strictEqual(traffic.now().get("n1")?.perSecond, 50);
    traffic.take({ ...base, node: "n2", interval: 30, cells: [] });
    strictEqual(traffic.now().get("n1"), undefined);
    strictEqual(traffic.rates().get(16), undefined);
  });

  it("reports latency and errors per table for the last minute only", () => {
    const traffic = createTraffic();
    const tallies = createTallies();
    for (let interval = 0; interval < 120; interval++) {
      const isEarly = interval < 60;
      for (let asked = 0; asked < 100; asked++)
        noteIn(tallies.of(0, 1), 0, isEarly ? "again" : "done", asked < 98 ? 2 : 200);
      traffic.take({ ...base, interval, tallies: tallies.take() });
    }
    const [felt, ...others] = traffic.recent();
    deepStrictEqual(others, []);
    deepStrictEqual(felt, {
      ...{ partition: 0, table: 1, perSecond: 100, medianMs: 2.5, slowMs: 250 },
      ...{ refused: 0, again: 0, unknown: 0 },
    });
  });

  it("keeps an hour of history per node, in buckets", () => {
    const traffic = createTraffic();
    for (let interval = 0; interval < 5_000; interval++) traffic.take({ ...base, interval });
    const past = traffic.past("n1");
    ok(past.length > 700 && past.length <= 722, String(past.length));
    ok(past.every(({ perSecond }) => Math.abs(perSecond - 50) < 1e-6));
  });
});

describe("replica statuses", () => {
  const status = (fragment: number, state: ReplicaStatus["state"], lsn: number): ReplicaStatus => ({
    fragment,
    state,
    sparse: false,
    epoch: 1,
    lsn,
    markerLsn: 0,
    durableSeq: 0,
    rows: 7,
    bytes: 70,
  });
  const beat = (node: string, statuses: readonly ReplicaStatus[], all = false): Heartbeat => ({
    kind: "heartbeat",
    node,
    incarnation: "a",
    zone: "z",
    weight: 1,
    storeId: "s",
    bootCount: 1,
    viewSeq: 1,
    statuses,
    all,
    incidents: [],
    leaving: false,
  });

  it("give the lag of the slowest replica, and omit removed replicas", () => {
    const replicas = createReplicas(() => true);
    replicas.take(beat("n1", [status(16, "serving", 90), status(32, "following", 5)], true), 1);
    replicas.take(beat("n2", [status(16, "following", 70)]), 2);
    replicas.take(beat("n3", [status(16, "following", 88)]), 2);
    deepStrictEqual(replicas.fragments().get(16), { rows: 7, bytes: 70, lagRecords: 20 });
    strictEqual(replicas.fragments().get(32)?.lagRecords, undefined);
    replicas.take(beat("n1", [status(16, "serving", 91)], true), 3);
    strictEqual(replicas.fragments().get(32), undefined);
    strictEqual(replicas.nodes().get("n2")?.heardAtMs, 2);
  });

  it("ignore the stale status of a replica that has moved", () => {
    const holders = new Set(["n1", "n2"]);
    const replicas = createReplicas((node) => holders.has(node));
    replicas.take(beat("n1", [status(16, "serving", 90)], true), 1);
    replicas.take(beat("n2", [status(16, "following", 70)]), 2);
    strictEqual(replicas.fragments().get(16)?.lagRecords, 20);
    deepStrictEqual([...replicas.states("n2")], [["following", 1]]);
    holders.delete("n2");
    strictEqual(replicas.fragments().get(16)?.lagRecords, 0);
    deepStrictEqual([...replicas.states("n2")], []);
  });
});

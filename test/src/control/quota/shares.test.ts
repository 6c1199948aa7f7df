// Tests quota enforcement by nodes that coordinate only through the leader.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { RateLimiter } from "../../../../src/base/flow/rate-limiter.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import type { Amount } from "../../../../src/control/quota/amount.js";
import { QuotaMeter } from "../../../../src/control/quota/meter.js";
import type { Quota } from "../../../../src/control/quota/quota.js";
import type { GroupReport } from "../../../../src/control/quota/report.js";
import { QuotaShares } from "../../../../src/control/quota/shares.js";

const group = "acme";

/** Some nodes and a leader; what a node stores is counted at once. */
class Cluster {
  readonly meters: QuotaMeter[];
  readonly stored: Amount[];
  private shares = new QuotaShares(0);
  private requests = 0;
  nowMs = 0;
  isCounted = true;

  constructor(
    nodes: number,
    private readonly quota: Quota,
  ) {
    this.meters = Array.from({ length: nodes }, () => new QuotaMeter());
    this.stored = this.meters.map(() => ({ rows: 0, bytes: 0 }));
    for (const meter of this.meters) meter.declare([quota]);
    for (const _ of [1, 2]) this.round();
  }

  get rows(): number {
    return this.stored.reduce((sum, { rows }) => sum + rows, 0);
  }

  /** One heartbeat round trip. */
  beat(node: number, all = false): void {
    const meter = this.meters[node];
    const stored = this.stored[node];
    if (meter === undefined || stored === undefined) return;
    const { groups, marks } = meter.report(new Map([[group, stored]]), all);
    const quotas = new Map([[group, this.quota]]);
    const askedAtMs = this.nowMs;
    meter.hear(this.shares.answer(`n${node}`, "i", groups, quotas, this.isCounted, this.nowMs), marks, askedAtMs);
  }

  round(): void {
    this.nowMs += 400;
    this.meters.forEach((_, node) => {
      this.beat(node);
    });
  }

  /** Retries one write as a router does, and returns the code of its last rejection. */
  write(node: number, rows: number): string | undefined {
    const requestId = `r${++this.requests}`;
    let code: string | undefined;
    for (let tries = 0; tries < 100; tries++) {
      const growth = { rows, bytes: rows * 10 };
      const fault = this.meters[node]?.admit(requestId, [{ group, ...growth }], this.nowMs);
      const stored = this.stored[node];
      if (fault === undefined && stored !== undefined) {
        this.stored[node] = { rows: stored.rows + rows, bytes: stored.bytes + growth.bytes };
        return undefined;
      }
      code = fault?.code;
      if (code !== "UNAVAILABLE") return code;
      this.nowMs += 20;
      // Urgent reports are sent immediately, and others with regular heartbeats.
      this.meters.forEach((meter, other) => {
        if (meter.isUrgent || tries % 20 === 19) this.beat(other);
        meter.isUrgent = false;
      });
    }
    return code;
  }

  newLeader(): void {
    this.shares = new QuotaShares(this.nowMs);
    this.isCounted = false;
    for (const node of this.meters.keys()) this.beat(node, true);
    this.isCounted = true;
  }
}

describe("quotas over several nodes", () => {
  it("admit exactly the quota on any node, and more after deletions", async () => {
    const step = fc.record({ node: fc.nat(2), rows: fc.integer({ min: -6, max: 8 }) });
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 60 }), fc.array(step, { minLength: 10, maxLength: 80 }), (limit, steps) => {
        const cluster = new Cluster(3, { group, rows: limit, keys: ["t"] });
        for (const { node, rows } of steps) {
          const before = cluster.rows;
          if (rows < 0 && (cluster.stored[node]?.rows ?? 0) + rows < 0) continue;
          const refused = cluster.write(node, rows);
          assert.equal(
            refused,
            before + rows > limit && rows > 0 ? "NOT_POSSIBLE" : undefined,
            `${before} + ${rows} of ${limit}`,
          );
        }
      }),
      { numRuns: 200 },
    );
  });

  it("stay exhausted during a recount and under a new leader", () => {
    const cluster = new Cluster(3, { group, rows: 10, keys: ["t"] });
    for (let n = 0; n < 10; n++) assert.equal(cluster.write(n % 3, 1), undefined);
    cluster.round();
    const before = cluster.stored[0] ?? { rows: 0, bytes: 0 };
    cluster.stored[0] = { rows: 0, bytes: 0 };
    cluster.isCounted = false;
    assert.equal(cluster.write(0, 1), "NOT_POSSIBLE");
    cluster.stored[0] = before;
    cluster.isCounted = true;
    cluster.newLeader();
    assert.equal(cluster.write(1, 1), "NOT_POSSIBLE");
    assert.equal(cluster.write(1, -1), undefined);
    assert.equal(cluster.write(2, 1), undefined);
  });

  it("show the reported usage before a new leader has granted any allowance", () => {
    const shares = new QuotaShares(0);
    const report = { group, number: 1, rows: 12, bytes: 212, asked: 0 };
    const quota: Quota = { group, keys: ["notes:acme/*"], rows: 20 };
    shares.answer("n1", "i", [report], new Map([[group, quota]]), false, 100);
    assert.deepEqual(shares.useOf(group, 100), { rows: 12, bytes: 212, perSecond: 0 });
  });

  it("count rows once where a report from before a hand-over arrives after the newer one", () => {
    const shares = new QuotaShares(0);
    const quotas = new Map([[group, { group, rows: 50, keys: ["t"] }]]);
    const [old, next] = [new QuotaMeter(), new QuotaMeter()];
    for (const meter of [old, next]) meter.declare([...quotas.values()]);
    const reportOf = (meter: QuotaMeter, rows: number): readonly GroupReport[] =>
      meter.report(new Map([[group, { rows, bytes: rows * 10 }]]), false).groups;
    const tell = (node: string, reports: readonly GroupReport[]): Amount | undefined =>
      shares.answer(node, "i", reports, quotas, true, 0)[0]?.used;
    const [before, after] = [reportOf(old, 12), reportOf(old, 0)];
    tell("old", before);
    tell("old", after);
    tell("old", before);
    assert.deepEqual(tell("next", reportOf(next, 12)), { rows: 12, bytes: 120 });
  });

  it("replace an estimate once all rows are counted, although no node has news", () => {
    const shares = new QuotaShares(0);
    const quotas = new Map([[group, { group, rows: 50, keys: ["t"] }]]);
    shares.answer("n1", "i", [{ group, rows: 12, bytes: 0, asked: 0 }], quotas, true, 0);
    shares.answer("n1", "i", [{ group, rows: 7, bytes: 0, asked: 0 }], quotas, false, 0);
    shares.answer("n1", "i", [], quotas, true, 0);
    assert.equal(shares.useOf(group, 0)?.rows, 7);
  });

  it("hand revoked room to another node only after its owner has confirmed", () => {
    const shares = new QuotaShares(0);
    const quotas = new Map([[group, { group, rows: 1, keys: ["t"] }]]);
    const row = { rows: 1, bytes: 0 };
    const roomOf = (node: string, report: Partial<GroupReport>): number | undefined =>
      shares.answer(node, "i", [{ group, rows: 0, bytes: 0, asked: 0, ...report }], quotas, true, 0)[0]?.room?.rows;
    assert.equal(roomOf("n1", { room: row }), 0);
    assert.equal(roomOf("n2", { needs: row }), 0, "n1 may use it until the answer arrives");
    roomOf("n1", {});
    assert.equal(roomOf("n2", { needs: row }), 1);
  });

  it("are never exceeded, in whatever order overlapping heartbeats and their answers arrive", () => {
    const quota: Quota = { group, rows: 6, keys: ["t"] };
    const quotas = new Map([[group, quota]]);
    let full = 0;
    for (let seed = 1; seed <= 200; seed++) {
      const random = seededRandom(seed);
      const shares = new QuotaShares(0);
      const nodes = ["n1", "n2", "n3"].map((id) => ({ id, meter: new QuotaMeter(), rows: 0, inFlight: 0 }));
      for (const { meter } of nodes) meter.declare([quota]);
      const network: (() => void)[] = [];
      for (let nowMs = 0; nowMs < 400; nowMs++) {
        const node = nodes[random.below(nodes.length)];
        assert.ok(node !== undefined);
        const rows = node.rows > 0 && random.below(4) === 0 ? -1 : 1;
        const action = random.below(4);
        if (action === 0 && node.meter.admit(`r${nowMs}`, [{ group, rows, bytes: 0 }], nowMs) === undefined)
          node.rows += rows;
        if (action === 1 && node.inFlight < 3) {
          node.inFlight++;
          const { groups, marks } = node.meter.report(new Map([[group, { rows: node.rows, bytes: 0 }]]), false);
          network.push(() => {
            const answer = shares.answer(node.id, "i", groups, quotas, true, nowMs);
            network.push(() => {
              node.inFlight--;
              node.meter.hear(answer, marks, nowMs);
            });
          });
        }
        if (action > 1 && network.length > 0) network.splice(random.below(network.length), 1)[0]?.();
        const total = nodes.reduce((sum, one) => sum + one.rows, 0);
        assert.ok(total <= 6, `seed ${seed}: ${total} rows`);
        if (total === 6) full++;
      }
    }
    assert.ok(full > 1000);
  });

  it("count writes whose fragment moved before they were reported", () => {
    const cluster = new Cluster(2, { group, rows: 10, keys: ["t"] });
    assert.equal(cluster.write(0, 8), undefined);
    cluster.stored[0] = { rows: 0, bytes: 0 };
    cluster.isCounted = false;
    cluster.round();
    assert.equal(cluster.write(1, 3), "NOT_POSSIBLE");
    assert.equal(cluster.write(1, 2), undefined);
  });

  it("accept a quota below what is stored, and refuse only what grows", () => {
    const cluster = new Cluster(2, { group, rows: 5, keys: ["t"] });
    cluster.stored[0] = { rows: 20, bytes: 200 };
    for (const meter of cluster.meters) meter.declare([{ group, rows: 5, keys: ["t"] }]);
    cluster.round();
    assert.equal(cluster.write(0, 0), undefined);
    assert.equal(cluster.write(0, 1), "NOT_POSSIBLE");
    for (const _ of [1, 2]) {
      assert.equal(cluster.write(0, -1), undefined);
      assert.equal(cluster.write(0, 1), "NOT_POSSIBLE", "what was deleted makes no room yet");
    }
    assert.equal(cluster.write(0, -14), undefined);
    assert.equal(cluster.write(0, 1), undefined);
    assert.equal(cluster.write(1, 1), "NOT_POSSIBLE");
  });

  it("refuse nothing under a leader of an earlier version", () => {
    const meter = new QuotaMeter();
    meter.declare([{ group, rows: 1, keys: ["t"] }]);
    meter.hear(undefined, meter.report(new Map(), true).marks, 0);
    assert.equal(meter.admit("r", [{ group, rows: 5, bytes: 1 }], 0), undefined);
  });

  it("limit the cluster-wide rate for any distribution of load", () => {
    for (const loads of [
      [1000, 0, 0],
      [1000, 1000, 1000],
      [1000, 1000, 5],
    ]) {
      const cluster = new Cluster(3, { group, perSecond: 300, keys: [] });
      const limiter = new RateLimiter();
      let admitted = 0;
      for (let ms = 0; ms < 10_000; ms += 10) {
        cluster.nowMs += 10;
        loads.forEach((load, node) => {
          for (let n = 0; n < load / 100; n++) {
            const meter = cluster.meters[node] as QuotaMeter;
            const rate = { name: `${node}`, ...meter.rateOf(group) };
            meter.noteDemand(group, 1);
            if (limiter.waitMs(rate, 1, cluster.nowMs) > 0) continue;
            limiter.charge(rate, 1, cluster.nowMs);
            if (ms >= 4000) admitted++;
          }
        });
        if (ms % 400 === 0) for (const node of loads.keys()) cluster.beat(node);
      }
      assert.ok(Math.abs(admitted / 6 - 300) < 30, `${loads.join()}: ${admitted / 6} a second`);
    }
  });
});

import assert from "node:assert/strict";
import { defaultVerifyRate } from "../../../actors/node/verify.js";
import { defaultTiming } from "../../../src/base/config/limits.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { streams } from "../../../src/base/names/subjects.js";
import { SmallCluster } from "./small-cluster.js";

describe("heartbeats of an idle node", () => {
  let cluster: SmallCluster;
  let sent: Readonly<Record<string, unknown>>[];
  const renewals = (): number => sent.filter(({ kind }) => kind === "renewal").length;

  function start(): void {
    cluster = new SmallCluster({ verify: defaultVerifyRate });
    cluster.createTable("t", []);
    cluster.put("t", "a", 1);
    cluster.pass(5000);
    sent = [];
    cluster.onEffect = (host, effect) => {
      if (host === "n1" && effect.kind === "ask" && effect.subject.includes(".heartbeat"))
        sent.push(fieldsOf(effect.body));
    };
    cluster.pass(10_000);
  }
  afterEach(() => cluster.close());

  it("are mostly renewals, which keep its lease", () => {
    start();
    assert.ok(renewals() >= 0.75 * sent.length && sent.length - renewals() >= 1, `${renewals()} of ${sent.length}`);
    assert.deepEqual(cluster.get("t", "a"), { n: 1 });
    assert.deepEqual(cluster.incidents(), []);
  });

  it("are half as frequent as those of a node with requests, as are the leader's renewals", () => {
    start();
    const countWithin = (work: () => void): readonly number[] => {
      const counts = { heartbeats: 0, leases: 0 };
      cluster.onEffect = (host, effect) => {
        if (host === "n1" && effect.kind === "ask" && effect.subject.includes(".heartbeat")) counts.heartbeats++;
        if (effect.kind === "append" && effect.log.stream === streams.lease) counts.leases++;
      };
      const fromMs = cluster.world.clock.nowMs;
      for (let round = 0; round < 20; round++) {
        work();
        cluster.pass(500);
      }
      const periods = (cluster.world.clock.nowMs - fromMs) / defaultTiming.heartbeatMs;
      return [counts.heartbeats, counts.leases].map((count) => Math.round((2 * count) / periods) / 2);
    };
    assert.deepEqual(
      countWithin(() => undefined),
      [0.5, 0.5],
    );
    assert.deepEqual(
      countWithin(() => cluster.put("t", "a", 2)),
      [1, 1],
    );
  });

  it("are repeated within the lease if a reply is lost", () => {
    start();
    let replies = 0;
    cluster.onMessage = (host, message) => {
      const { kind, outcome } = fieldsOf(message);
      const isLease = host === "n1" && kind === "answered" && "leaseMs" in fieldsOf(fieldsOf(outcome).body);
      return isLease && replies++ % 2 === 0 ? { ...message, ticket: -1 } : message;
    };
    let sentAtMs = cluster.world.clock.nowMs;
    const gapsMs: number[] = [];
    cluster.onEffect = (host, effect) => {
      if (host !== "n1" || effect.kind !== "ask" || !effect.subject.includes(".heartbeat")) return;
      gapsMs.push(cluster.world.clock.nowMs - sentAtMs);
      sentAtMs = cluster.world.clock.nowMs;
    };
    cluster.until("a lost reply and the next heartbeat", () => gapsMs.length === 2);
    const [first = 0, second = 0] = gapsMs;
    assert.ok(second <= 1.01 * defaultTiming.heartbeatMs && first + second < defaultTiming.nodeLeaseMs, `${gapsMs}`);
  });

  it("do not delay its failover", () => {
    for (let phaseMs = 0; phaseMs < 2400; phaseMs += 300) {
      cluster = new SmallCluster({ verify: defaultVerifyRate, sampleIntervalMs: 10_000 });
      cluster.pass(5000 + phaseMs);
      let isDown = false;
      cluster.onEffect = (_host, effect) => {
        isDown ||= effect.kind === "append" && effect.log.stream === streams.ledger(0);
      };
      const frozenAtMs = cluster.world.clock.nowMs;
      cluster.world.seats.find(({ name }) => name === "n1")?.host?.pause(60_000);
      cluster.until("a ledger record", () => isDown);
      const tookMs = cluster.world.clock.nowMs - frozenAtMs;
      assert.ok(tookMs <= 1.01 * (defaultTiming.nodeLeaseMs + defaultTiming.leaseMarginMs), `${tookMs} ms`);
      assert.ok(tookMs >= defaultTiming.nodeLeaseMs - 2 * defaultTiming.heartbeatMs, `${tookMs} ms`);
    }
  });

  it("report a change without delay", () => {
    start();
    cluster.until("a full heartbeat", () => sent.at(-1)?.kind === "heartbeat");
    sent = [];
    cluster.space.set("n1", "full");
    cluster.until("the next one", () => sent.length > 0);
    assert.equal(sent[0]?.diskFull, true);
  });
});

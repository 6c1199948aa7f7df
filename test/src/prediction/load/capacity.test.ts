import assert from "node:assert/strict";
import { createCapacityMeter } from "../../../../src/prediction/load/capacity.js";
import {
  type NodeCapacity,
  nodeCapacitySchema,
  peerCapacityOf,
} from "../../../../src/prediction/load/capacity-report.js";
import { availableCpu, type ResourceUse } from "../../../../src/prediction/load/resources.js";
import { bottleneckOf } from "../../../../src/prediction/load/saturation.js";

const peakPerCore = 100_000;

/** A node that spends all the CPU that its work leaves on smaller messages, as real nodes do. */
class BatchingNode {
  cores = 0.2;
  appendMs = 1;
  isCopying = false;
  maxMessages = Number.POSITIVE_INFINITY;
  private served = 0;
  readonly meter;

  constructor(workPerCore?: number, uncertainty?: number) {
    const stored = workPerCore === undefined ? undefined : { workPerCore, uncertainty };
    const resources = { machine: "m", take: () => this.use(), cpuLimit: () => this.cores };
    this.meter = createCapacityMeter(undefined, { resources, stored });
  }

  run(seconds: number, offered: number, maxServed = peakPerCore * this.cores): NodeCapacity {
    this.served = Math.min(offered, maxServed);
    const unserved = offered - this.served;
    for (let second = 0; second < seconds; second++)
      this.meter.note({
        spanMs: 1000,
        cpuMs: 1,
        counts: [this.served],
        unserved,
        unservedWork: unserved,
        isCopying: this.isCopying,
      });
    return nodeCapacitySchema.parse(this.meter.power);
  }

  private use(): ResourceUse {
    const [coresPerWork, coresPerMessage] = [0.6 / peakPerCore, 30 / peakPerCore];
    const messages = Math.min(
      5 + this.served,
      this.maxMessages,
      (this.cores - this.served * coresPerWork) / coresPerMessage,
    );
    const own = this.served * coresPerWork + messages * coresPerMessage;
    const pools = { machine: { cores: 8, used: 1 }, quota: { cores: this.cores, used: own } };
    const cpu = { own, thread: own, waiting: 0, ...pools };
    return { cpu, turns: messages, appends: 0, appendMs: this.appendMs, isDiskBehind: false };
  }
}

function assertWithin({ capacityQps }: NodeCapacity, expected: number, factor: number): void {
  assert.ok(capacityQps > expected / factor && capacityQps < expected * factor, `${capacityQps}, not ${expected}`);
}

describe("measured capacity", () => {
  it("does not mistake full CPU use at a fifth of the capacity for saturation", () => {
    const report = new BatchingNode().run(60, 4000);
    assertWithin(report, 20_000, 2);
    assert.deepEqual([report.source, report.pressure?.saturatedMs], ["extrapolated", 0]);
  });

  it("follows the throughput under overload, and becomes more certain", () => {
    const node = new BatchingNode(900_000);
    const report = node.run(60, 100_000);
    assertWithin(report, 20_000, 1.25);
    assert.deepEqual([report.source, report.pressure?.bottleneck, report.qps], ["saturation", "cpu", 100_000]);
    assert.ok((report.uncertainty ?? 9) < 1.3);
  });

  it("keeps its estimate through a slowdown by copies, unless they go on", () => {
    const node = new BatchingNode();
    const { capacityQps } = node.run(60, 40_000);
    node.isCopying = true;
    assertWithin(node.run(30, 12_000, 10_000), capacityQps, 1.1);
    assertWithin(node.run(3600, 12_000, 10_000), 10_000, 1.25);
  });

  it("survives a quiet night and follows a change of the CPU limit at once", () => {
    const node = new BatchingNode();
    const { capacityQps } = node.run(60, 40_000);
    assertWithin(node.run(3600, 100), capacityQps, 1.01);
    node.cores /= 2;
    assertWithin(node.run(1, 100), capacityQps / 2, 1.01);
  });

  it("is never below a load that it has just served in time", () => {
    const node = new BatchingNode();
    node.run(60, 40_000, 5000);
    assert.ok(node.run(1, 15_000).capacityQps >= 15_000);
  });

  it("becomes uncertain when the CPU limit changes, and is then corrected within seconds", () => {
    const node = new BatchingNode();
    node.run(60, 40_000, 5000);
    node.cores /= 2;
    assert.equal(node.run(1, 100).uncertainty, 2);
    assertWithin(node.run(6, 40_000), 10_000, 1.25);
  });

  it("reports a new CPU limit before the next sample", () => {
    const node = new BatchingNode();
    node.cores = 0.1;
    node.meter.readCpuLimit();
    assert.equal(node.run(0, 0).cpuLimit, 0.1);
  });

  it("starts from its stored estimate, or else from the median of its peers", () => {
    const peers = [30_000, 50_000, 900_000].map((stored) => new BatchingNode(stored).run(2, 0));
    const reports = [new BatchingNode(), new BatchingNode(80_000)].map((node) => {
      node.meter.notePeers(peerCapacityOf(node.meter.power, peers));
      return node.run(5, 0);
    });
    assert.deepEqual(
      reports.map(({ source, capacityQps }) => `${source} ${Math.round(capacityQps)}`),
      ["peers 10000", "stored 16000"],
    );
  });

  it("is no more certain for being stored or passed to a peer", () => {
    const restarted = new BatchingNode(50_000, 3).run(2, 0);
    const added = new BatchingNode();
    added.meter.notePeers(peerCapacityOf(added.meter.power, [restarted]));
    const certain = new BatchingNode(50_000, 1.25).run(2, 0);
    assert.deepEqual([restarted.uncertainty, added.run(2, 0).uncertainty, certain.uncertainty], [3, 3, 2]);
  });

  it("assumes the query mix of its peers until it has served queries", () => {
    const peer = { ...new BatchingNode(50_000).run(2, 0), qps: 100, capacityQps: 500 };
    const added = new BatchingNode();
    added.meter.notePeers(peerCapacityOf(added.meter.power, [peer]));
    assertWithin(added.run(2, 0), 500, 1.01);
  });

  it("is unchanged by a period in which NATS is the bottleneck", () => {
    const node = new BatchingNode();
    const { capacityQps } = node.run(60, 40_000);
    node.appendMs = 400;
    node.maxMessages = 10;
    assert.equal(node.run(300, 15_000, 8000).pressure?.bottleneck, "nats");
    assertWithin(node.run(1, 0), capacityQps, 1.01);
  });

  it("does not mistake compilation at a moderate load for saturation", () => {
    const bottleneck = (thread: number, load: number, unserved: number): string | undefined => {
      const cpu = { own: 0.1, thread, waiting: 0, machine: { cores: 8, used: 1 }, quota: { cores: 0.1, used: 0.1 } };
      return bottleneckOf({
        ...{ load, unserved, served: 100, objectiveMs: 1000, isAtLimit: false },
        use: { cpu, turns: 10, appends: 0, appendMs: 1, isDiskBehind: false },
        available: availableCpu(cpu, 1),
        waits: { queueP99Ms: 0, latencyP99Ms: 1500 },
      });
    };
    assert.equal(bottleneck(0.05, 0.3, 0), undefined);
    assert.deepEqual(
      [bottleneck(0.09, 0.3, 0), bottleneck(0.05, 0.9, 0), bottleneck(0.05, 0.3, 9)],
      ["cpu", "cpu", "cpu"],
    );
  });

  it("names a configured limit at which callers wait instead of being rejected", () => {
    const cpu = { own: 0.1, thread: 0.1, waiting: 0, machine: { cores: 8, used: 1 }, quota: undefined };
    const resources = { machine: "", take: () => ({ cpu, turns: 10, appends: 0, appendMs: 0, isDiskBehind: false }) };
    const meter = createCapacityMeter({ kind: "queries", perSecond: 100 }, { objectiveMs: 100, resources });
    const bottlenecks = [50, 99].map((served) => {
      meter.delays.admitted(500);
      meter.note({ spanMs: 1000, cpuMs: 100, counts: [served] });
      return meter.power.pressure?.bottleneck;
    });
    assert.deepEqual(bottlenecks, [undefined, "limit"]);
  });

  it("blames NATS only when appends are slow and CPU is to spare", () => {
    const node = new BatchingNode();
    assert.equal(node.run(5, 1000, 200).pressure?.bottleneck, undefined);
    node.appendMs = 400;
    assert.equal(node.run(5, 1000, 200).pressure?.bottleneck, "nats");
  });
});

describe("available CPU", () => {
  const use = { own: 0.1, thread: 0.1, waiting: 0, machine: { cores: 16, used: 1 }, quota: undefined };

  it("is one core for one thread on a large machine", () => {
    assert.deepEqual(availableCpu(use, 1), { cores: 1, isShared: false, isExhausted: false });
  });

  it("is divided between nodes that share a machine or a quota", () => {
    const pool = { cores: 2, used: 0.5 };
    for (const shared of [{ machine: pool }, { quota: pool }])
      assert.deepEqual(availableCpu({ ...use, ...shared }, 3), { cores: 0.4, isShared: true, isExhausted: false });
  });

  it("is what the thread gets when it always waits for a core", () => {
    const starved = { ...use, waiting: 0.9, machine: { cores: 2, used: 2 } };
    assert.deepEqual(availableCpu(starved, 1), { cores: 0.1, isShared: true, isExhausted: true });
  });
});

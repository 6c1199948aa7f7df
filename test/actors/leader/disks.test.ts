// Tests capacity, health and scaling with real capacity meters on modelled disks, and the handling of stalls.

import assert from "node:assert/strict";
import type { AdminRequest } from "../../../src/api/protocol/admin-codec.js";
import type { HealthReport } from "../../../src/control/health/report.js";
import { diskText } from "../../../src/control/health/texts.js";
import { createCapacityMeter, type NodeCapacity } from "../../../src/prediction/load/capacity.js";
import { diskCapacityOf, utilizationOf, withDiskCapacity } from "../../../src/prediction/load/capacity-report.js";
import { usableDiskShare } from "../../../src/prediction/load/disk-capacity.js";
import { cluster } from "./measured-cluster.js";
import type { Sim } from "./world.js";

interface Second {
  /** Offered gets, each of which needs a device read. */
  readonly gets: number;
  readonly limit: number;
  /** Replaces that with a share of the gets. */
  readonly missShare?: number;
  readonly isCopying?: boolean;
  /** Background traffic, which fills the disk's queue. */
  readonly background?: { readonly reads: number; readonly readBytes: number; readonly writtenBytes: number };
  /** The event loop is always busy, in turns of 100 ms. */
  readonly isCpuBound?: boolean;
  /** The share of the time in which commits wait for compactions. */
  readonly writeStall?: number;
  /** Replaces the modelled time of a read. */
  readonly measuredMs?: number;
}

/** Returns a function that runs a node for five seconds. */
function modelledNode(diskReadsPerSecond?: number): (second: Second) => NodeCapacity {
  const reads = { cachedReads: 0, diskReads: 0, readWaitMs: 0, readBusyMs: 0, backgroundReads: 0 };
  const disk = { ...reads, stalledMs: 0, writeStallMs: 0, readBytes: 0, writtenBytes: 0 };
  let [own, turns] = [0, 0];
  const take = () => ({
    cpu: { own, thread: own, waiting: 0, machine: { cores: 16, used: own }, quota: undefined },
    ...{ turns, appends: 0, appendMs: 0, isDiskBehind: false, disk: { ...disk } },
  });
  const meter = createCapacityMeter(undefined, {
    objectiveMs: 100,
    diskReadsPerSecond,
    resources: { machine: "one", take },
  });
  return ({ gets, limit, background, isCpuBound, measuredMs, writeStall = 0, missShare = 1, isCopying = false }) => {
    const served = Math.min(gets, limit);
    const readMs = measuredMs ?? (gets > limit || background || isCpuBound ? 200 : 1);
    [own, turns] = isCpuBound ? [1, 10] : [0.1, 500];
    for (let second = 0; second < 5; second++) {
      disk.diskReads += missShare * served;
      disk.writeStallMs += 1000 * writeStall;
      disk.readWaitMs += served * readMs;
      disk.readBusyMs += Math.min(1000, served * readMs);
      disk.backgroundReads += background?.reads ?? 0;
      disk.readBytes += 4096 * served + (background?.readBytes ?? 0);
      disk.writtenBytes += background?.writtenBytes ?? 0;
      meter.delays.replied(readMs, served);
      meter.note({
        spanMs: 1000,
        cpuMs: 1000 * own,
        counts: [served],
        unserved: gets - served,
        unservedWork: gets - served,
        isCopying,
      });
    }
    return meter.power;
  };
}

/** Demand divided by the load at which the disk would be fully used. */
function diskUse(report: NodeCapacity): number {
  const share = usableDiskShare(report.pressure?.disk?.readLimit ?? Number.POSITIVE_INFINITY, 100);
  return Math.round(1000 * share * utilizationOf(report)) / 1000;
}

function healthOf(sim: Sim): HealthReport {
  const answer = sim.admin({ kind: "health" } as AdminRequest);
  assert.ok("done" in answer);
  return answer.health as unknown as HealthReport;
}

function scaledUnder(second: Second): { readonly summary: string; readonly nodes: number | undefined } {
  const { sim } = cluster(3, { scaling: { leastNodes: 3, mostNodes: 4 } });
  for (const node of sim.nodes.values()) node.power = modelledNode()(second);
  sim.pass(20_000);
  return { summary: healthOf(sim).verdict.summary, nodes: sim.sharedView().scaling?.nodes };
}

describe("capacity with a limited disk", () => {
  for (const [limit, usable] of [
    [150, 127],
    [3000, 2850],
    [16_000, 15_200],
  ] as const)
    it(`infers a limit of ${limit} reads/s, keeps it at a lower load, and drops it once it is raised`, () => {
      const run = modelledNode();
      assert.equal(run({ gets: 0.9 * limit, limit }).pressure?.disk?.readLimit, undefined);
      const saturated = run({ gets: 2 * limit, limit });
      assert.deepEqual([Math.round(saturated.capacityQps), diskUse(saturated)], [usable, 2]);
      assert.equal(diskUse(run({ gets: limit / 4, limit })), 0.25);
      assert.ok(diskUse(run({ gets: 2 * limit, limit: 10 * limit })) <= 0.5);
    });

  it("uses a stated limit before any overload, and a measured one after it", () => {
    const run = modelledNode(200);
    assert.equal(diskUse(run({ gets: 150, limit: 160 })), 0.75);
    run({ gets: 320, limit: 160 });
    assert.equal(diskUse(run({ gets: 80, limit: 160 })), 0.5);
  });

  it("uses the miss rate at the peak, and not that of a quiet night or of a copy", () => {
    const run = modelledNode(1000);
    const peak = { gets: 1200, limit: 1e6, missShare: 0.5 };
    const capacities = [
      peak,
      peak,
      { ...peak, gets: 300, missShare: 0.2 },
      { ...peak, missShare: 0.8, isCopying: true },
    ];
    const [, atPeak = 0, atNight, copying = 0] = capacities.map((second) => Math.round(run(second).capacityQps));
    assert.deepEqual([atPeak, atNight], [1900, 1900]);
    assert.ok(copying > 0.97 * atPeak, `${copying}`);
    for (let times = 0; times < 10; times++) run({ ...peak, missShare: 0.8 });
    assert.ok(run({ ...peak, missShare: 0.8 }).capacityQps < 1200, "a lasting change is followed");
  });

  it("does not take a busy event loop for a slow disk", () => {
    const { pressure } = modelledNode()({ gets: 20_000, limit: 1e6, isCpuBound: true });
    assert.deepEqual([pressure?.bottleneck, pressure?.disk?.readLimit], ["cpu", undefined]);
  });

  it("names the disk of a busy node if reads wait longer than its event loop explains", () => {
    const run = (measuredMs: number) => modelledNode()({ gets: 6000, limit: 3000, isCpuBound: true, measuredMs });
    assert.deepEqual([run(306).pressure?.bottleneck, run(313).pressure?.bottleneck], ["cpu", "disk"]);
  });

  it("blames a copy that displaces requests only if those would fit without it", () => {
    const run = modelledNode();
    run({ gets: 6000, limit: 3000 });
    const background = { reads: 2500, readBytes: 10e6, writtenBytes: 0 };
    const causes = [6000, 1000].map((gets) => run({ gets, limit: 500, background }).pressure?.disk?.exhaustedBy);
    assert.deepEqual(causes, ["reads", "background"]);
  });

  it("counts writes that mostly wait for compactions as the disk's limit, and says so", () => {
    const disks = [0.2, 0.8].map((writeStall) => modelledNode()({ gets: 10, limit: 3000, writeStall }).pressure?.disk);
    assert.deepEqual(
      disks.map((disk) => disk?.exhaustedBy),
      [undefined, "writes"],
    );
    assert.match(diskText(disks[1] ?? assert.fail()), /writes wait for compactions 80 % of the time$/);
  });

  it("expects a new node to be limited like the others", () => {
    const [busy, empty] = [modelledNode()({ gets: 6000, limit: 3000 }), modelledNode()({ gets: 0, limit: 3000 })];
    assert.equal(withDiskCapacity(empty, diskCapacityOf([busy, empty])).capacityWork, 2850);
  });

  it("names the disks and adds a node at twice their limit", () => {
    const summary = "Uncached reads saturate the disks of n1, n2, n3";
    assert.deepEqual(scaledUnder({ gets: 6000, limit: 3000 }), { summary, nodes: 4 });
  });

  const backgrounds = {
    "small reads": { reads: 2700, readBytes: 11e6, writtenBytes: 0 },
    "large reads": { reads: 120, readBytes: 120e6, writtenBytes: 0 },
    writes: { reads: 0, readBytes: 0, writtenBytes: 120e6 },
  };
  for (const [name, background] of Object.entries(backgrounds))
    it(`adds no node if background ${name} delay a light load`, () => {
      const summary = "Background work saturates the disk on n1, n2, n3";
      assert.deepEqual(scaledUnder({ gets: 300, limit: 3000, background }), { summary, nodes: 3 });
    });
});

describe("a stalled disk", () => {
  function stall(sim: Sim, ids: readonly string[], forMs: number): void {
    for (const node of sim.nodes.values()) {
      node.power = { qps: 0, capacityQps: 1000, basis: "assumed" };
      node.signals = { intervalMs: 1000, diskStalledMs: ids.includes(node.id) ? 7000 : undefined };
    }
    sim.pass(forMs);
  }

  it("costs a node its primaries until it has worked again for a while", () => {
    const { sim, primaries } = cluster();
    stall(sim, ["n1"], 3000);
    assert.equal(primaries("n1"), 0);
    assert.equal(healthOf(sim).verdict.summary, "The disk is stalled on n1");
    assert.match(
      sim
        .view()
        .incidents.map(({ note }) => note)
        .join("\n"),
      /^the disk .* 7 s; n1 gives up .*$/,
    );
    stall(sim, [], 9000);
    assert.equal(primaries("n1"), 0);
    sim.until("the primaries return", () => primaries("n1") === 5);
  });

  it("moves nothing if it is reported only briefly, or by all nodes", () => {
    const { sim } = cluster();
    stall(sim, ["n1"], 500);
    stall(sim, [], 3000);
    stall(sim, ["n1", "n2", "n3"], 5000);
    assert.ok(!sim.ledgerEvents().some(({ kind }) => kind === "primariesChanged"));
  });
});

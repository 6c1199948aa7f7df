// Storage planning in a simulated cluster whose disks can fill.

import assert from "node:assert/strict";
import { limits } from "../../../src/base/config/limits.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import type { StorageOutlook } from "../../../src/control/health/report.js";
import { defaultCopyBounds } from "../../../src/data/fragment/copy-rate.js";
import { override } from "../../sim/combined/virtual-time.js";
import { storedBytes } from "../../sim/disk.js";
import { NodeStarter } from "../../sim/node-starter.js";
import { SimulatedCluster } from "../router/simulated-cluster.js";

const diskBytes = 4e6;
const doc = { text: "x".repeat(16_000) };
/** A row is written in each step, and takes 0.4 % of a disk. */
const stepMs = 400;

class GrowingCluster extends SimulatedCluster {
  rows = 0;
  /** The highest share that any disk has reached, including parked rows. */
  fullest = 0;
  private fullestAt = "";

  constructor(
    nodes: number,
    private readonly sizeOf = (_node: string): number => diskBytes,
  ) {
    super(undefined, {
      ...{ nodes, control: 2, copyBounds: defaultCopyBounds, verify: { bytesPerSecond: 1e9, everyMs: 3_600_000 } },
      diskOf: (node) => ({ totalBytes: sizeOf(node), isEnforced: true }),
    });
    this.ok("_cluster", "createTable", { name: "events", fragments: 24 });
  }

  autoscale(): void {
    const { world } = this;
    new NodeStarter(world, world.random.fork("starter"), this.views).start();
    this.ok("_cluster", "setPolicy", {
      policy: { mode: "reactive", scaling: { minNodes: 3, maxNodes: 9, horizonMs: 240_000 } },
    });
  }

  step(): void {
    this.pass(stepMs);
    for (const { name, store } of this.world.seatsOf("node")) {
      const share = store === undefined ? 0 : storedBytes(store) / this.sizeOf(name);
      if (share <= this.fullest) continue;
      this.fullest = share;
      this.fullestAt = `${name} of ${this.world.seatsOf("node").length} nodes, with ${this.rows} rows`;
    }
  }

  growTo(rows: number): void {
    while (this.rows < rows) {
      this.ok("events", "put", { key: `k${this.rows++}`, doc });
      const target = (): number => this.views()[0]?.scaling?.nodes ?? 0;
      const before = target();
      this.step();
      assert.ok(target() >= before, `a growing cluster scaled in at ${this.rows} rows`);
    }
  }

  get outlook(): StorageOutlook {
    return this.ok("_cluster", "health", {}).storage as StorageOutlook;
  }

  get holders(): number {
    return (this.ok("_cluster", "nodes", {}).nodes as Fields[]).filter(({ replicas }) => replicas !== 0).length;
  }

  assertSound(): void {
    assert.deepEqual(this.world.thrown, []);
    assert.ok(this.fullest > 0.6 && this.fullest < 0.85, `the fullest disk reached ${this.fullest}: ${this.fullestAt}`);
  }
}

describe("storage planning in the simulator", function () {
  this.timeout(180_000);
  let restoreLimits: () => void;
  before(() => {
    restoreLimits = override(limits, { diskFloorBytes: diskBytes / 100, copyFloorBytes: diskBytes / 400 });
  });
  after(() => restoreLimits());

  it("predicts when the disks of a fixed cluster fill, also after an election", () => {
    const cluster = new GrowingCluster(3);
    const { world } = cluster;
    cluster.growTo(100);
    for (const seat of world.seatsOf("control")) world.crash(seat, "by the test");
    cluster.growTo(120);
    const [{ fullInMs, historyMs }, predictedAtMs] = [cluster.outlook, world.clock.nowMs];
    assert.ok(historyMs > 100 * stepMs, `${historyMs} ms of history`);
    assert.throws(() => cluster.growTo(290), /disk of node n\d is full/);
    const actualMs = (cluster.rows - 120) * (predictedAtMs / 120);
    assert.ok(Math.abs(Number(fullInMs) / actualMs - 1) < 0.15, `predicted ${fullInMs} ms; it took ${actualMs} ms`);
  });

  it("adds nodes before a disk is 85 % full, and scales in only as far as the data fits", () => {
    const cluster = new GrowingCluster(3);
    cluster.autoscale();
    cluster.growTo(80);
    assert.equal(cluster.holders, 3);
    cluster.growTo(280);
    assert.ok(cluster.holders >= 6, `${cluster.holders} nodes`);
    cluster.assertSound();
    // Five nodes have enough space for 205 rows, but the one that is alone in its zone does not.
    for (const [rows, nodes] of [
      [205, 6],
      [150, 3],
    ] as const) {
      while (cluster.rows > rows) cluster.ok("events", "delete", { key: `k${--cluster.rows}` });
      for (let left = 1500; left > 0 && cluster.holders > nodes; left--) cluster.step();
      for (let left = 50; left > 0; left--) cluster.step();
      assert.equal(cluster.holders, nodes);
      cluster.assertSound();
    }
  });

  it("moves replicas off a small disk, and never back", () => {
    const cluster = new GrowingCluster(4, (node) => (node === "n1" ? diskBytes / 4 : diskBytes));
    cluster.growTo(140);
    cluster.assertSound();
    const moves = cluster.ok("_cluster", "moves", { history: true }).moves as Fields[];
    assert.ok(moves.some(({ why }) => /^the disk of n1 is 8\d % full$/.test(String(why))));
    assert.deepEqual(
      moves.filter(({ to, strategy }) => to === "n1" && strategy !== "leader-only").map(({ why }) => why),
      [],
    );
  });
});

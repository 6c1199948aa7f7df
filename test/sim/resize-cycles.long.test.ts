// Resizes a simulated cluster between three and six nodes under load. Times are simulated.
// FORESHARD_RESIZE_FRAGMENTS and FORESHARD_RESIZE_CYCLES set the size of the run.

import assert from "node:assert/strict";
import type { LeaderConfig } from "../../actors/leader/config.js";
import type { Heartbeat } from "../../src/api/protocol/control.js";
import type { Effect } from "../../src/base/kernel/effect.js";
import { fieldsOf } from "../../src/base/kernel/fields.js";
import { streams, subjects } from "../../src/base/names/subjects.js";
import { applyEvent, emptyView } from "../../src/control/ledger/fold.js";
import { decodeLedgerRecord } from "../../src/control/ledger/record.js";
import { countOn, countsOf } from "../../src/control/placement/load.js";
import { SmallCluster } from "../actors/node/small-cluster.js";

const fragments = Number(process.env.FORESHARD_RESIZE_FRAGMENTS ?? 18);
const cycles = Number(process.env.FORESHARD_RESIZE_CYCLES ?? 5);
const limitMs = fragments < 500 ? 20_000 : 60_000;
const [kept, scaled] = [
  ["n1", "n2", "n3"],
  ["n4", "n5", "n6"],
];
const keys = Array.from({ length: fragments }, (_, at) => `k${String(at).padStart(5, "0")}`);
/** The other fragments stay empty. */
const usedKeys = keys.filter((_, at) => at % 3 > 0);
const settings: Partial<LeaderConfig> = { minWarmedBytes: 0, logMovePace: undefined };

class ResizedCluster {
  readonly cluster = new SmallCluster({
    nodes: 6,
    verify: { bytesPerSecond: 0, everyMs: 0 },
    leaderSettings: () => settings,
  });
  readonly written = new Map<string, number>();
  readonly failures: unknown[] = [];
  counts = { moves: 0, cold: 0, warmings: 0 };
  isLoaded = true;
  private readonly view = emptyView(0);
  private readonly parked = new Map<string, Heartbeat["parked"]>();

  constructor() {
    const { cluster } = this;
    for (const node of scaled) cluster.admin("drain", { node });
    cluster.onEffect = (host, effect) => this.observe(host, effect);
    cluster.createTable("t", keys.slice(1));
    for (const key of usedKeys) cluster.put("t", key, 0);
    this.write(1);
  }

  /** Returns the time from the last node's start until replicas and primaries are even. */
  grow(apartMs: number): number {
    const { cluster } = this;
    this.counts = { moves: 0, cold: 0, warmings: 0 };
    for (const seat of this.scaledSeats()) {
      cluster.pass(apartMs);
      cluster.admin("undrain", { node: seat.name });
      cluster.world.wakeSeat(seat);
    }
    return this.untilEven([...kept, ...scaled]);
  }

  shrink(apartMs: number): number {
    const { cluster } = this;
    this.counts = { moves: 0, cold: 0, warmings: 0 };
    for (const node of scaled) {
      cluster.pass(apartMs);
      cluster.admin("drain", { node });
    }
    const tookMs = this.untilEven(kept);
    cluster.pass(1000);
    for (const seat of this.scaledSeats()) cluster.world.restSeat(seat, "released");
    cluster.pass(2000);
    return tookMs;
  }

  layout(): number[][] {
    return scaled.map((node) => [...(this.view.held.get(node) ?? [])].sort((a, b) => a - b));
  }

  private scaledSeats(): SmallCluster["world"]["seats"] {
    return this.cluster.world.seats.filter(({ name }) => scaled.includes(name));
  }

  private untilEven(nodes: readonly string[]): number {
    const isNear = (count: number, share: number): boolean => Math.abs(count - share) <= 0.1 * share;
    for (let tookMs = 0; tookMs < 5 * limitMs; tookMs += 250) {
      const counts = countsOf(this.view);
      const share = fragments / nodes.length;
      const isEven = nodes
        .map((node) => countOn(counts, node))
        .every(({ replicas, primaries }) => isNear(replicas, 3 * share) && isNear(primaries, share));
      if (isEven && this.view.moves.size === 0 && this.view.held.size === nodes.length) return tookMs;
      this.cluster.pass(250);
    }
    return assert.fail(`uneven: ${JSON.stringify([...countsOf(this.view)])}`);
  }

  private write(n: number): void {
    const { network, clock } = this.cluster.world;
    const key = usedKeys[(7 * n) % usedKeys.length] ?? "";
    network.ask("u0", subjects.query("t", "put"), { key, doc: { n } }, 10_000, (outcome) => {
      if (outcome.kind === "answer" && fieldsOf(outcome.body).fault === undefined) this.written.set(key, n);
      else this.failures.push(outcome);
      if (this.isLoaded) clock.after(100, () => this.write(n + 1));
    });
  }

  private observe(host: string, effect: Effect): void {
    const kind = effect.kind === "ask" ? fieldsOf(effect.body).kind : undefined;
    if (effect.kind === "ask" && kind === "heartbeat") this.parked.set(host, (effect.body as Heartbeat).parked);
    if (kind === "recentKeys") this.counts.warmings++;
    if (effect.kind !== "append" || effect.log.stream !== streams.ledger(0)) return;
    const record = decodeLedgerRecord(effect.bytes);
    assert.ok(record.ok);
    for (const event of record.value.events) {
      applyEvent(this.view, event);
      if (event.kind !== "moveStarted") continue;
      this.counts.moves++;
      if (!this.parked.get(event.move.to)?.includes(event.move.fragment)) this.counts.cold++;
    }
  }
}

describe("cycles between three and six nodes", () => {
  it("return to the same layout on parked rows, in time and without a failed request", function () {
    this.timeout(180_000 + 1000 * fragments);
    const resized = new ResizedCluster();
    resized.grow(0);
    assert.ok(resized.counts.cold >= 1.4 * fragments);
    const layout = resized.layout();
    for (let cycle = 0; cycle < cycles; cycle++) {
      const apartMs = cycle % 2 === 0 ? 0 : 5000;
      for (const direction of ["shrink", "grow"] as const) {
        const tookMs = resized[direction](apartMs);
        const { moves, cold, warmings } = resized.counts;
        const result = JSON.stringify({ cycle, direction, tookMs, ...resized.counts });
        assert.ok(cold === 0 && moves <= 2 * fragments && warmings > 0 && tookMs <= limitMs, result);
      }
      assert.deepEqual(resized.layout(), layout);
    }
    resized.isLoaded = false;
    resized.cluster.pass(1000);
    assert.deepEqual([resized.failures, resized.cluster.incidents()], [[], []]);
    assert.ok(resized.written.size > 0);
    for (const [key, n] of resized.written) assert.deepEqual(resized.cluster.get("t", key), { n });
    resized.cluster.close();
  });
});

// Logs leave a stream that an unavailable table holds back, up to their last possible move.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import { maxSegment } from "../../../src/base/names/log-segments.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { emptyView, fold } from "../../../src/control/ledger/fold.js";
import { decodeLedgerRecord, encodeLedgerRecord } from "../../../src/control/ledger/record.js";
import type { ClusterView, FragmentView } from "../../../src/control/ledger/view.js";
import { decodeRecord } from "../../../src/data/fragment/record.js";
import { testHash } from "../../hash.js";
import { must } from "../../results.js";
import type { Seat } from "../../sim/world.js";
import { SimulatedCluster } from "../router/simulated-cluster.js";

const logRetainBytes = 5000;
const text = "x".repeat(2000);
const cacheKeys = ["a", "b", "c"];

/** `cache` has one replica of a fragment on each node, and `orders` has one fragment on all three. */
class Scene extends SimulatedCluster {
  private readonly id: number;
  written = 0;

  constructor() {
    super(undefined, { logGroups: 3, logRetainBytes, logTailKept: 4 });
    this.ok("_cluster", "createTable", { name: "cache", partitioning: "range", splitAt: ["b", "c"], replicas: 1 });
    // A fragment that was split cannot be rebuilt from its log on another node.
    for (const [at, fragment] of this.fragments("cache").entries())
      this.ok("_cluster", "split", { table: "cache", fragment, at: `${cacheKeys[at]}z` });
    this.id = this.create("orders")[0] ?? assert.fail();
  }

  get view(): ClusterView {
    const view = emptyView(0);
    for (const { seq, bytes } of this.world.log.records(streams.ledger(0)))
      fold(view, seq, must(decodeLedgerRecord(bytes)));
    return view;
  }

  get orders(): FragmentView {
    return this.view.fragments.get(this.id) ?? assert.fail();
  }

  get segment(): number {
    return this.view.logHistories.get(this.id)?.segment ?? 0;
  }

  get logBytes(): number {
    const records = [0, 1, 2].flatMap((group) => this.world.log.records(streams.log(group)));
    return records.reduce((sum, { bytes }) => sum + bytes.length, 0);
  }

  write(count: number): void {
    for (let left = count; left > 0; left--) {
      this.ok("orders", "put", { key: `k${this.written++}`, doc: { text } });
      this.pass(50);
    }
  }

  /** Stops the node whose part of `cache` shares the stream of `orders`, before its last write is on its disk. */
  loseCache(): Seat {
    const { id, group } = this.orders;
    const neighbour = [...this.view.fragments.values()].find((other) => other.id !== id && other.group === group);
    const seat = this.world.seats.find(({ name }) => name === neighbour?.primary) ?? assert.fail();
    for (const key of cacheKeys) this.ok("cache", "put", { key, doc: { key } });
    this.world.restSeat(seat, "by the test");
    return seat;
  }

  assertComplete(): void {
    for (const key of cacheKeys) assert.deepEqual(this.get("cache", key)?.doc, { key });
    assert.equal(this.ok("orders", "aggregate", { aggregates: [{ fn: "count" }] }).rowsSeen, this.written);
    assert.deepEqual(this.world.thrown, []);
  }

  /** Records moves of the log of `orders` with nothing written in between, and restarts all hosts. */
  skipToSegment(segment: number): void {
    const { log, seats } = this.world;
    for (const seat of seats.filter(({ kind }) => kind === "control")) this.world.restSeat(seat, "by the test");
    this.pass(2000);
    for (const seat of seats) this.world.restSeat(seat, "by the test");
    this.pass(100);
    const { id: fragment, group, epoch } = this.orders;
    const subject = subjects.log(group, fragment, this.segment);
    const end = log.records(streams.log(group)).findLast((record) => record.subject === subject) ?? assert.fail();
    const { lsn, hash } = must(decodeRecord(end.bytes, testHash));
    const events = Array.from(
      { length: segment - this.segment },
      (_, at): LedgerEvent => ({ kind: "logMoved", fragment, group, epoch: epoch + at + 1, lsn, hash }),
    );
    const last = log.records(streams.ledger(0)).at(-1) ?? assert.fail();
    const bytes = encodeLedgerRecord({ ...must(decodeLedgerRecord(last.bytes)), nonce: "test", events });
    log.append("u0", { stream: streams.ledger(0), subject: subjects.ledger(0) }, bytes, last.seq, 1000, () => {});
    this.pass(100);
    for (const seat of seats) this.world.wakeSeat(seat);
    this.pass(5000);
    assert.equal(this.segment, segment);
  }
}

describe("log moves", () => {
  it("keep the log bounded while a table is unavailable, and that table loses nothing", () => {
    const scene = new Scene();
    const seat = scene.loseCache();
    scene.write(200);
    const bytes = scene.logBytes;
    scene.write(150);
    assert.ok(scene.logBytes - bytes < 50 * text.length, `the log grew from ${bytes} to ${scene.logBytes} bytes`);
    assert.ok(scene.segment > 0 && [...scene.view.fragments.values()].some(({ primary }) => primary === seat.name));
    scene.world.wakeSeat(seat);
    scene.pass(8000);
    scene.assertComplete();
    assert.ok(scene.logBytes < 20 * logRetainBytes, `${scene.logBytes} bytes remain`);
  });

  it("do not start at the moment when a lost primary returns", () => {
    const scene = new SimulatedCluster(undefined, { logGroups: 3, leaderSettings: () => ({ logMovePace: undefined }) });
    scene.ok("_cluster", "createTable", { name: "orders", fragments: 3 });
    const write = (count: number): void => {
      for (let n = 0; n < count; n++) {
        scene.ok("orders", "put", { key: `k${n}`, doc: {} });
        scene.pass(100);
      }
    };
    const events = (): string[] =>
      scene.world.log
        .records(streams.ledger(0))
        .flatMap(({ bytes }) => must(decodeLedgerRecord(bytes)).events.map(({ kind }) => kind));
    const seat = scene.world.seatsOf("node")[0] ?? assert.fail();
    write(10);
    scene.world.restSeat(seat, "by the test");
    write(150);
    const before = events().length;
    scene.world.wakeSeat(seat);
    write(80);
    const later = events().slice(before);
    assert.deepEqual([later.includes("nodeUp"), later.includes("logMoveStarted")], [true, false]);
  });

  it("end at the last segment, where writes, watches, failover, trimming and splits go on", () => {
    const scene = new Scene();
    const watch = (cursor?: unknown) => scene.send("orders", "watch", { cursor, waitMs: 0 })();
    const behind = watch().cursor;
    scene.write(1);
    let { cursor } = watch();
    scene.skipToSegment(maxSegment - 1);
    assert.equal(faultIn(watch(behind))?.code, "TRIMMED");

    const seen: unknown[] = ["k0"];
    const writeAndWatch = (count: number): void => {
      for (let left = count; left > 0; left--) {
        scene.write(1);
        const page = scene.ok("orders", "watch", { cursor });
        seen.push(...(page.changes as { key: unknown }[]).map(({ key }) => key));
        cursor = page.cursor;
      }
    };
    for (let outage = 0; outage < 2; outage++) {
      const seat = scene.loseCache();
      writeAndWatch(200);
      assert.equal(scene.segment, maxSegment);
      scene.world.wakeSeat(seat);
      scene.pass(8000);
    }
    assert.ok(scene.logBytes < 20 * logRetainBytes, `${scene.logBytes} bytes remain`);
    const { id } = scene.orders;
    const { child } = scene.ok("_cluster", "split", { table: "orders", fragment: id, at: "k403" });
    writeAndWatch(4);
    scene.pass(1000);
    scene.ok("_cluster", "merge", { table: "orders", left: id, right: child });
    writeAndWatch(2);
    assert.deepEqual(
      seen,
      Array.from({ length: scene.written }, (_, n) => `k${n}`),
    );
    scene.assertComplete();
  });
});

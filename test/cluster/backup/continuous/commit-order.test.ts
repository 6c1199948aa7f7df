// Runs random transactions on a toy cluster with skewed clocks and splits, reads its logs in passes that overlap the
// writes, and checks the times that `CommitOrder` assigns.

import assert from "node:assert/strict";
import { CommitOrder, type PendingWrites } from "../../../../cluster/backup/continuous/commit-order.js";
import { pack, unpack } from "../../../../src/base/kernel/msgpack.js";
import { type Random, seededRandom } from "../../../../src/base/kernel/random.js";
import type { JournalEntry } from "../../../../src/data/fragment/journal.js";
import { lockPosition } from "../../../../src/data/fragment/lock-entry.js";
import { idBytes } from "../../../../src/data/query/phase.js";

interface Write {
  readonly startMs: number;
  ackMs?: number;
  readonly versions: number[];
  /** Earlier writes that wrote or read its rows. */
  readonly after: Write[];
}

const rows = 6;

class ToyCluster {
  nowMs = 1000;
  readonly writes: Write[] = [];
  /** By fragment; a child has a higher number than its parent. */
  readonly logs: JournalEntry[][] = [[], [], []];
  readonly skews: number[];
  private readonly fragmentOf = Array.from({ length: rows }, (_, row) => row % 3);
  private readonly locked = new Set<number>();
  private readonly last = new Map<number, Write>();
  private readonly running: Generator[] = [];
  private version = 0;

  constructor(
    private readonly random: Random,
    skewMs: number,
  ) {
    this.skews = Array.from({ length: rows }, () => Math.round(random.next() * skewMs));
  }

  step(maySplit: boolean, mayBegin = true): void {
    this.nowMs++;
    const draw = this.random.next();
    if (maySplit && draw < 0.01) this.split();
    else if (mayBegin && draw < 0.3) this.running.push(this.transaction());
    const at = Math.floor(this.random.next() * this.running.length);
    if (this.running[at]?.next().done === true) this.running.splice(at, 1);
  }

  get isIdle(): boolean {
    return this.running.length === 0;
  }

  private split(): void {
    const row = this.logs.length;
    if (row >= rows) return;
    this.logs[this.fragmentOf[row] ?? 0]?.push({ timeMs: null, events: [], child: row });
    this.logs.push([]);
    this.fragmentOf[row] = row;
  }

  private log(row: number, events: JournalEntry["events"], commits: string[] = []): void {
    const fragment = this.fragmentOf[row] ?? 0;
    this.logs[fragment]?.push({ timeMs: this.nowMs + (this.skews[fragment] ?? 0), events, commits });
  }

  private *transaction(): Generator {
    const chosen = [...new Set([0, 1, 2].map(() => Math.floor(this.random.next() * rows)))];
    const write: Write = { startMs: this.nowMs, versions: [], after: [] };
    const id = this.random.hex(idBytes);
    const entry = (row: number) => lockPosition(Uint8Array.of(row), id);
    const isRead = (row: number): boolean => row === chosen[2];
    const change = (row: number): JournalEntry["events"] => {
      write.after.push(...[this.last.get(row) ?? []].flat());
      this.last.set(row, write);
      if (!isRead(row)) write.versions.push(++this.version);
      return isRead(row) ? [] : [["row", Uint8Array.of(row), this.version, null]];
    };
    const [first = 0] = chosen;
    if (this.random.next() < 0.3 && !this.locked.has(first)) {
      this.log(first, change(first));
      this.writes.push(Object.assign(write, { ackMs: this.nowMs }));
      return;
    }
    const held: number[] = [];
    for (const row of chosen) {
      if (this.locked.has(row)) break;
      this.locked.add(row);
      held.push(row);
      this.log(row, [[isRead(row) ? "read" : "write", entry(row)]]);
      write.ackMs = this.nowMs;
      yield;
    }
    const commits = held.length === chosen.length;
    if (commits) this.writes.push(write);
    for (const row of held) {
      this.log(row, [...(commits ? change(row) : []), ["unlock", entry(row)]], commits ? [id] : []);
      this.locked.delete(row);
      yield;
    }
  }
}

function timesOf(seed: number, skewMs: number) {
  const random = seededRandom(seed);
  const cluster = new ToyCluster(random, skewMs);
  const times = new Map<number, number>();
  const read: number[] = [];
  let order = new CommitOrder();
  let coveredMs = 0;
  for (let pass = 0; pass < 30 || !cluster.isIdle || pass < 60; pass++) {
    let passMs = Number.POSITIVE_INFINITY;
    for (let fragment = 0; fragment < cluster.logs.length; fragment++) {
      for (let steps = random.next() * 8; steps > 1; steps--) cluster.step(false, pass < 30);
      const entries = cluster.logs[fragment]?.slice(read[fragment]) ?? [];
      read[fragment] = cluster.logs[fragment]?.length ?? 0;
      const timeMs = cluster.nowMs + (cluster.skews[fragment] ?? 0);
      order.add(1, { fragment, timeMs, createdMs: null, entries });
      passMs = Math.min(passMs, timeMs);
    }
    order.endPass(passMs);
    for (let steps = 0; steps < 10; steps++) cluster.step(true, pass < 30);
    const { untilMs, writes } = order.release();
    for (const { version, timeMs } of writes) {
      assert.ok(timeMs >= coveredMs && timeMs < untilMs && !times.has(version), `seed ${seed}: version ${version}`);
      times.set(version, timeMs);
    }
    coveredMs = Math.max(coveredMs, untilMs);
    const stored = unpack(pack(order.save()));
    if (stored.ok && random.next() < 0.5) order = new CommitOrder(stored.value as PendingWrites);
  }
  assert.ok(cluster.writes.length > 10, `seed ${seed} has writes`);
  const timeOf = ({ versions }: Write): number => {
    const [only, ...others] = new Set(versions.map((version) => times.get(version)));
    assert.ok(only !== undefined && others.length === 0, `seed ${seed}: versions ${versions} have one time`);
    return only;
  };
  return { writes: cluster.writes, timeOf };
}

describe("the commit order of a continuous backup", () => {
  it("dates a write between its start and its acknowledgement if the clocks agree", () => {
    for (let seed = 1; seed <= 30; seed++) {
      const { writes, timeOf } = timesOf(seed, 0);
      for (const write of writes)
        assert.ok(write.startMs <= timeOf(write) && timeOf(write) <= (write.ackMs ?? 0), `seed ${seed}`);
    }
  });

  it("never dates a write before one that it depends on, whatever the clocks say", () => {
    for (let seed = 1; seed <= 60; seed++) {
      const { writes, timeOf } = timesOf(seed, 60);
      for (const write of writes)
        for (const earlier of write.after) assert.ok(timeOf(earlier) <= timeOf(write), `seed ${seed}`);
    }
  });

  it("gives the late writes of a stuck transaction the time of those already released", () => {
    const order = new CommitOrder();
    const lock = (row: number) => lockPosition(Uint8Array.of(row), "0".repeat(2 * idBytes));
    const log = (source: number, timeMs: number, ...events: JournalEntry["events"]): void =>
      order.add(source, { fragment: source, timeMs, createdMs: null, entries: [{ timeMs, events }] }, 0);
    const commit = (row: number, timeMs: number): void =>
      log(row, timeMs, ["row", Uint8Array.of(row), 1, null], ["unlock", lock(row)]);
    const releaseAt = (timeMs: number) => {
      for (const passMs of [timeMs, timeMs + 1]) order.endPass(passMs);
      const { untilMs, writes, blocked } = order.release(true);
      return [untilMs, writes.map((write) => write.timeMs), [...blocked]];
    };
    for (const row of [1, 2]) log(row, 10, ["write", lock(row)]);
    commit(1, 20);
    assert.deepEqual(releaseAt(30_000), [30_000, [10], [2]]);
    log(3, 15, ["read", lock(3)]);
    commit(2, 40_000);
    assert.deepEqual(releaseAt(50_000), [50_000, [10], []]);
  });

  it("waits for an open transaction, unless its table is gone", () => {
    const order = new CommitOrder();
    const lock = lockPosition(Uint8Array.of(1), "0".repeat(2 * idBytes));
    order.add(7, { fragment: 0, timeMs: 20, createdMs: null, entries: [{ timeMs: 10, events: [["write", lock]] }] });
    for (const timeMs of [20, 30, 40]) order.endPass(timeMs);
    assert.equal(order.release().untilMs, 10);
    order.forget(7);
    for (const timeMs of [50, 60]) order.endPass(timeMs);
    assert.equal(order.release().untilMs, 50);
  });
});

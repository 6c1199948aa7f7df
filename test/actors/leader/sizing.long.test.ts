import assert from "node:assert/strict";
import { maxTurns } from "../../../actors/shard/services/opening-turns.js";
import type { Heartbeat } from "../../../src/api/protocol/control.js";
import { emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import type { HotKey } from "../../../src/control/health/signals.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { emptyView, fold } from "../../../src/control/ledger/fold.js";
import { fragmentAt, fragmentsIn } from "../../../src/control/ledger/lookup.js";
import { decodeLedgerRecord } from "../../../src/control/ledger/record.js";
import { decodeSnapshot, encodeSnapshot } from "../../../src/control/ledger/snapshot.js";
import type { FragmentView } from "../../../src/control/ledger/view.js";
import { encodeKey } from "../../../src/data/table/key.js";
import type { KeyValue } from "../../../src/data/table/table.js";
import type { Shape } from "../../sim/cast.js";
import { waitFor } from "../../sim/run.js";
import { SmallCluster } from "../node/small-cluster.js";

const fragmentBytes = 100_000;
const table = "t";

/** A cluster with one table, whose ledger is followed. */
class SizedCluster extends SmallCluster {
  readonly view = emptyView(0);
  readonly events: LedgerEvent[] = [];

  constructor(definition: Fields, shape: Partial<Shape> = {}) {
    super({ leaderSettings: () => ({ fragmentBytes }), verify: { bytesPerSecond: 0, everyMs: 0 }, ...shape });
    this.onEffect = (_host, effect) => {
      if (effect.kind !== "append" || effect.log.stream !== streams.ledger(0)) return;
      const record = decodeLedgerRecord(effect.bytes);
      if (record.ok && fold(this.view, effect.expectedSeq + 1, record.value)) this.events.push(...record.value.events);
    };
    this.admin("setPolicy", { policy: { splitCoolDownMs: 4000, coolDownMs: 20_000 } });
    this.admin("createTable", { name: table, ...definition });
  }

  get fragments(): FragmentView[] {
    return fragmentsIn(this.view, 1, { from: emptyBytes, to: undefined });
  }

  get sizes(): number[] {
    return this.fragments.map(({ id, primary }) => this.status(primary, id)?.bytes ?? 0);
  }

  count(kind: LedgerEvent["kind"]): number {
    return this.events.filter((event) => event.kind === kind).length;
  }

  write(keys: readonly unknown[], bytes: number): void {
    const steps = keys.map((key) => ({ op: "put", key, doc: { text: "x".repeat(bytes) } }));
    assert.equal(this.request(subjects.query(table, "batch"), { ops: steps }).fault, undefined);
  }
}

function times<T>(length: number, make: (at: number) => T): T[] {
  return Array.from({ length }, (_, at) => make(at));
}

function nodesOf({ replicas }: FragmentView): string {
  return replicas
    .map(({ node }) => node)
    .sort()
    .join();
}

describe("the size of fragments", function () {
  this.timeout(240_000);
  let cluster: SizedCluster;
  afterEach(() => cluster.close());

  it("is halved by bytes, and a user's merge is not undone until the fragment has grown", () => {
    cluster = new SizedCluster({ partitioning: "range" });
    cluster.write(
      times(100, (at) => `a${at}`),
      10,
    );
    cluster.write(
      times(24, (at) => `b${at}`),
      5000,
    );
    cluster.pass(15_000);
    assert.deepEqual(
      cluster.sizes.map((bytes) => Math.abs(bytes - 62_000) < 5000),
      [true, true],
    );
    const restored = (): unknown => {
      const decoded = decodeSnapshot(encodeSnapshot(cluster.view));
      return decoded.ok && decoded.value.fragments;
    };
    assert.deepEqual(restored(), cluster.view.fragments);
    const [left, right] = cluster.fragments;
    cluster.admin("merge", { table, left: left?.id, right: right?.id });
    assert.deepEqual(restored(), cluster.view.fragments);
    cluster.pass(10_000);
    assert.equal(cluster.fragments.length, 1);
    cluster.write(
      times(14, (at) => `c${at}`),
      5000,
    );
    cluster.until("a split", () => cluster.fragments.length === 2);
  });

  it("shrinks back after expiry, but keeps the user's bounds", () => {
    cluster = new SizedCluster({ fragments: 2, ttlMs: 15_000 });
    const bounds = cluster.fragments.map(({ from }) => from);
    for (let at = 0; at < 100; at++) cluster.write([`k${at}`], 5000);
    cluster.until("splits", () => cluster.fragments.length > 5 && cluster.sizes.every((one) => one <= fragmentBytes));
    cluster.pass(100_000);
    assert.deepEqual(
      cluster.fragments.map(({ from }) => from),
      bounds,
    );
    assert.ok(cluster.count("splitStarted") <= 8);
  });

  it("gives up on a single partition that is too large", () => {
    cluster = new SizedCluster({ fragments: 1, key: ["string", "number"] });
    cluster.write(
      times(30, (at) => ["one", at]),
      5000,
    );
    cluster.pass(20_000);
    assert.deepEqual([cluster.count("splitStarted"), cluster.count("splitCancelled")], [2, 1]);
  });

  it("halves a single partition that is too large, if its table allows that", () => {
    cluster = new SizedCluster({ fragments: 1, key: ["string", "number"], partitionSplits: true });
    cluster.write(
      times(30, (at) => ["one", at]),
      5000,
    );
    cluster.pass(20_000);
    const { sizes } = cluster;
    assert.ok(sizes.length === 2 && sizes.every((bytes) => bytes > 70_000 && bytes < 80_000), `${sizes}`);
  });

  it("is left alone if the limit is off", () => {
    cluster = new SizedCluster({ fragments: 1 }, { leaderSettings: () => ({ fragmentBytes: 0 }) });
    cluster.write(times(30, String), 5000);
    cluster.pass(10_000);
    assert.deepEqual(
      cluster.sizes.map((bytes) => bytes > fragmentBytes),
      [true],
    );
  });

  const startMs = Date.UTC(2026, 11, 31, 23, 59);
  const growingKeys: Readonly<Record<string, (row: number) => KeyValue>> = {
    counter: (row) => row,
    "ISO time": (row) => new Date(startMs + row * 50).toISOString(),
    "site, date and device": (row) => ["eu", new Date(startMs + (row >> 2) * 200), `d${(row * 7) % 4}`],
  };
  for (const [name, keyOf] of Object.entries(growingKeys))
    it(`places each next range of a key by ${name} while it is empty`, () => {
      cluster = new SizedCluster({ partitioning: "range", key: "any" }, { nodes: 6 });
      /** The nodes of each fragment before its first row. */
      const placed = new Map<number, string>();
      for (let row = 0; row < 1600; row += 10) {
        const keys = times(10, (at) => keyOf(row + at));
        const last = encodeKey([keyOf(row + 9)]);
        const fragment = (last.ok && fragmentAt(cluster.view, 1, last.value)) || assert.fail();
        assert.ok(!cluster.view.moving.has(fragment.id), "a range is not moved while it is written");
        if (!placed.has(fragment.id)) {
          assert.equal(cluster.status(fragment.primary, fragment.id)?.rows, 0);
          placed.set(fragment.id, nodesOf(fragment));
        }
        cluster.write(
          keys.map((key) => [key]),
          130,
        );
        cluster.pass(500);
      }
      const written = cluster.fragments.slice(0, placed.size);
      assert.ok(written.length >= 4);
      assert.deepEqual(written.map(nodesOf), [...placed.values()], "no row was copied");
      assert.equal(new Set(written.flatMap((one) => nodesOf(one).split(","))).size, 6);
      assert.ok(written.slice(1).every(({ splitCause }) => splitCause === "growth"));
      for (const bytes of cluster.sizes.slice(0, placed.size - 1))
        assert.ok(bytes > fragmentBytes / 2 && bytes <= fragmentBytes, `${cluster.sizes}`);
      assert.equal(cluster.count("mergeStarted"), 0);
    });

  it("merges expired ranges that are on different nodes", () => {
    cluster = new SizedCluster({ partitioning: "range", key: "number", ttlMs: 45_000 }, { nodes: 6 });
    for (let row = 0; row < 1600; row += 20) {
      cluster.write(
        times(20, (at) => row + at),
        130,
      );
      cluster.pass(500);
    }
    assert.ok(cluster.fragments.length > 3 && new Set(cluster.fragments.map(nodesOf)).size > 1);
    const [splits, moves] = [cluster.count("splitStarted"), cluster.count("moveStarted")];
    waitFor(cluster.world, 240_000, () => cluster.fragments.length === 1);
    cluster.pass(15_000);
    assert.deepEqual([cluster.sizes, cluster.count("splitStarted")], [[0], splits]);
    assert.ok(
      cluster.count("moveStarted") - moves <= 6 * splits,
      "at most one move to merge and one to balance, per replica",
    );
  });

  it("reports a hot tail, but not the same writes under a hash prefix", () => {
    cluster = new SizedCluster({ partitioning: "range", key: ["number", "number"] }, { sampleIntervalMs: 1000 });
    const hotKeys = new Map<string, HotKey | undefined>();
    cluster.onEffect = (host, effect) => {
      const signals = effect.kind === "ask" && (effect.body as Partial<Heartbeat>).signals;
      if (signals) hotKeys.set(host, signals.hotKey);
    };
    const found = [1, 16].map((prefixes) => {
      for (let row = 0; row < 500; row++) {
        cluster.write([[row % prefixes, row]], 1);
        cluster.pass(30);
      }
      return [...hotKeys.values()].some((key) => key?.isTail);
    });
    assert.deepEqual(found, [true, false]);
  });

  it("bounds a node's outstanding log reads while a large table opens", () => {
    cluster = new SizedCluster({ fragments: 1 });
    let [reads, maxReads] = [0, 0];
    cluster.onEffect = (host, { kind }) => {
      if (host === "n1" && kind === "readLog") maxReads = Math.max(maxReads, ++reads);
    };
    cluster.onMessage = (host, message) => {
      if (host === "n1" && message.kind === "logRead") reads--;
      return message;
    };
    cluster.admin("createTable", { name: "large", fragments: 4 * maxTurns });
    assert.ok(maxReads > maxTurns / 2 && maxReads < 2 * maxTurns, `${maxReads} reads`);
  });
});

import assert from "node:assert/strict";
import type { Heartbeat } from "../../../src/api/protocol/control.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { readParked } from "../../../src/data/fragment/parked.js";
import { testHash } from "../../hash.js";
import { checkIndexes } from "../../sim/check/indexes.js";
import { checkReplicas, unsettled } from "../../sim/check/replicas.js";
import { Outage } from "../leader/recovery/outage.js";

const changes = 60;
const extraNodes = ["n4", "n5", "n6"];
const keyOf = (n: number): string => `k${String(n).padStart(5, "0")}`;

/** A cluster with one indexed table. */
class Resized extends Outage {
  private rowsRead = 0;
  private readonly random = seededRandom(1);

  constructor(
    private readonly size: number,
    { nodes = 6, replicas = 3, fragments = 4 } = {},
  ) {
    super({ nodes, verify: { bytesPerSecond: 0, everyMs: 0 } });
    const reported = new Map<string, number>();
    this.onEffect = (_host, effect) => {
      const { incarnation = "", disk }: Partial<Heartbeat> = effect.kind === "ask" ? (effect.body as object) : {};
      if (disk?.rowsRead === undefined) return;
      this.rowsRead += disk.rowsRead - (reported.get(incarnation) ?? 0);
      reported.set(incarnation, disk.rowsRead);
    };
    this.admin("setPolicy", { policy: { mode: "static" } });
    for (const node of extraNodes.slice(0, nodes - 3)) this.admin("drain", { node });
    const splitAt = Array.from({ length: fragments - 1 }, (_, n) => keyOf(((n + 1) * size) / fragments));
    this.admin("createTable", { name: "t", partitioning: "range", key: { partition: "string" }, splitAt, replicas });
    this.admin("createIndex", { table: "t", name: "byN", fields: "n" });
    // A new replica would replay a shorter log instead of copying.
    const batch = size / 100;
    for (let first = 0; first < size; first += batch) {
      const keys = Array.from({ length: batch }, (_, n) => first + n);
      this.query("batch", { ops: keys.map((n) => ({ op: "put", key: keyOf(n), doc: { n } })) });
    }
  }

  get view(): ClusterView {
    return this.viewOn("n1");
  }

  query(op: string, body: Record<string, unknown>): Readonly<Record<string, unknown>> {
    const answer = this.request(subjects.query("t", op), body);
    assert.equal(answer.fault, undefined);
    return answer;
  }

  /** Deletes, updates and inserts uniformly spread rows, some of which expire. */
  change(): void {
    for (let n = 0; n < changes / 2; n++) {
      const key = keyOf(this.random.below(this.size));
      if (n % 3 === 0) this.query("delete", { key });
      else this.put("t", n % 3 === 1 ? key : `${key}+`, -n, n % 5 === 0 ? { ttlMs: 100 } : {});
    }
  }

  /** Returns the rows that all nodes have read from `begin` until the replicas agree again. */
  measure(begin: () => void): number {
    const before = this.rowsRead;
    begin();
    for (let [seconds, calm] = [0, 0]; calm < 4; seconds++) {
      this.pass(1000);
      const waitsFor = this.view.moves.size > 0 ? "a move" : unsettled(this.world, [this.view]);
      assert.ok(seconds < 60, waitsFor);
      calm = waitsFor === undefined ? calm + 1 : 0;
    }
    assert.deepEqual(checkReplicas(this.world, [this.view], testHash).violations, []);
    assert.deepEqual(checkIndexes(this.world, [this.view]).violations, []);
    assert.deepEqual([this.view.pastMoves.filter(({ outcome }) => outcome === "failed"), this.world.thrown], [[], []]);
    return this.rowsRead - before;
  }

  resize(op: "drain" | "undrain"): number {
    return this.measure(() => {
      for (const node of extraNodes) this.admin(op, { node });
      const isDone = () =>
        extraNodes.every((node) => (this.view.held.get(node)?.size ?? 0) === (op === "drain" ? 0 : 2));
      for (let seconds = 0; !isDone(); seconds++) {
        assert.ok(seconds < 90, `the ${op} does not end`);
        this.pass(1000);
      }
    });
  }
}

describe("catching up", function () {
  this.timeout(600_000);
  let cluster: Resized;
  afterEach(() => cluster.close());

  it("reads about as many rows for a table of ten times the size, in both directions of a resize", () => {
    const [small = [], large = []] = [400, 4000].map((size) => {
      cluster = new Resized(size);
      assert.ok(cluster.resize("undrain") >= size, "the first copies read all rows");
      const reads = (["drain", "undrain", "drain"] as const).map((op) => {
        cluster.change();
        const { id: left } = cluster.fragment("t");
        const { child: right } = cluster.admin("split", { table: "t", fragment: left, at: keyOf(size / 8) });
        cluster.change();
        cluster.admin("merge", { table: "t", left, right });
        cluster.measure(() => {
          for (const seat of cluster.world.seatsOf("node")) cluster.world.crash(seat, "restart");
        });
        return cluster.resize(op);
      });
      cluster.close();
      return reads;
    });
    for (const [at, rows] of large.entries())
      assert.ok(rows >= changes && rows <= 2 * (small[at] ?? 0), `${large} rows against ${small}`);
  });

  it("reads only the changes for a node that has missed a split and a merge, once the log is trimmed", () => {
    cluster = new Resized(2000, { nodes: 3 });
    cluster.pass(2000);
    const [, , seat = assert.fail()] = cluster.world.seatsOf("node");
    const old = cluster.disk(seat.name).copy();
    cluster.change();
    const [left, right, other] = [0, 1, 2].map((at) => cluster.fragment("t", at).id);
    cluster.admin("merge", { table: "t", left, right });
    cluster.admin("split", { table: "t", fragment: other, at: keyOf(1200) });
    cluster.change();
    const lastSeq = cluster.world.log.records(streams.log(0)).at(-1)?.seq ?? 0;
    for (const n of [0, 1100, 1300, 1900]) cluster.put("t", keyOf(n), 0);
    cluster.pass(2000);
    cluster.world.restSeat(seat, "stop");
    cluster.pass(3000);
    cluster.world.log.trim("c1", streams.log(0), lastSeq);
    const disk = cluster.disk(seat.name);
    disk.restore({ ...old, bootCount: disk.bootCount });
    const rows = cluster.measure(() => cluster.world.wakeSeat(seat));
    assert.ok(rows >= changes && rows <= 4 * changes, `${rows} rows were read`);
  });

  it("returns no parked row, and discards those whose index entries are in the way of queries", () => {
    cluster = new Resized(9000, { nodes: 3, replicas: 1, fragments: 2 });
    const [first, second] = [cluster.fragment("t", 0), cluster.fragment("t", 1)];
    const node = first.primary;
    // The moves run together, because a node that is left empty gets its fragment back.
    cluster.measure(() => {
      cluster.admin("move", { table: "t", fragment: second.id, to: node });
      cluster.admin("move", { table: "t", fragment: first.id, to: second.primary });
    });
    assert.equal(cluster.fragment("t", 1).primary, node);
    cluster.query("delete", { key: keyOf(1) });
    cluster.pass(30_000);
    const staysParked = (below: number): boolean => {
      const { rows } = cluster.query("scan", { filter: { n: { lt: below } }, reverse: true, limit: 3 });
      const expected = [below - 1, below - 2, below - 3].filter((n) => n !== 1).map((n) => ({ n }));
      assert.deepEqual(
        (rows as { doc: unknown }[]).map(({ doc }) => doc),
        expected,
      );
      cluster.pass(2000);
      return readParked(cluster.disk(node)).length > 0;
    };
    assert.deepEqual([staysParked(3), staysParked(4400)], [true, false]);
    cluster.measure(() => undefined);
  });
});

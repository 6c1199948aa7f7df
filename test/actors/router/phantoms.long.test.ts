// A row that appears and disappears again is found in the logs, whatever happens to its fragment in between.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { streams } from "../../../src/base/names/subjects.js";
import { SimulatedCluster } from "./simulated-cluster.js";

describe("router: phantoms", () => {
  const range = { from: "k", to: "n" };
  let cluster: SimulatedCluster;
  let [table, tables] = ["", 0];

  function start(): void {
    cluster = new SimulatedCluster(undefined, { routers: 2 });
  }
  before(start);
  function create(splitAt: readonly string[]): void {
    table = `t${++tables}`;
    cluster.create(table, splitAt);
    cluster.ok(table, "put", { key: "m", doc: {} });
  }

  const mark = (): Fields[] => cluster.ok(table, "phantoms", range).marks as Fields[];
  const check = (since: readonly Fields[]): Fields => {
    const { changed, key } = cluster.ok(table, "phantoms", { ...range, since });
    return key === undefined ? { changed } : { changed, key };
  };
  function flash(key: string): void {
    cluster.ok(table, "put", { key, doc: {} });
    cluster.ok(table, "delete", { key });
  }
  function reshape(op: string, body: Fields): void {
    cluster.pass(1000);
    cluster.ok("_cluster", op, { table, ...body });
    cluster.pass(1000);
  }
  const split = (index: number, at: string): void =>
    reshape("split", { fragment: cluster.fragments(table)[index], at });
  function merge(index: number): void {
    const [left, right] = cluster.fragments(table).slice(index);
    reshape("merge", { left, right });
  }
  function primaryOf(index: number): { readonly fragment: number; readonly node: string } {
    const fragment = cluster.fragments(table)[index] ?? -1;
    return { fragment, node: cluster.views()[0]?.fragments.get(fragment)?.primary ?? "" };
  }
  function handOver(index: number): void {
    const { fragment, node } = primaryOf(index);
    reshape("move", { fragment, to: node === "n1" ? "n2" : "n1", role: true });
    assert.notEqual(primaryOf(index).node, node);
  }
  function failOver(index: number): void {
    const { node } = primaryOf(index);
    for (const seat of cluster.world.seatsOf("node")) if (seat.name === node) cluster.world.crash(seat, "by the test");
    cluster.pass(10_000);
  }

  // The range begins in the second of the fragments "", "f" and "s".
  const histories: Readonly<Record<string, readonly (() => void)[]>> = {
    "a hand-over": [() => handOver(1)],
    "a failover": [() => failOver(1)],
    "a split within the range": [() => split(1, "l")],
    "two splits that pass the range on": [() => split(1, "g"), () => split(2, "h")],
    "a split that is undone": [() => split(1, "g"), () => merge(1)],
    "a merge into its fragment": [() => merge(1)],
    "a merge into a neighbour that is then split": [() => merge(0), () => split(0, "c")],
    "a chain of merges": [() => split(1, "g"), () => merge(1), () => merge(0)],
  };
  for (const [name, steps] of Object.entries(histories)) {
    it(`ignores ${name}, and writes outside the range`, () => {
      create(["f", "s"]);
      const marks = mark();
      for (const step of steps) {
        step();
        ["a", "j", "p", "x"].forEach(flash);
        assert.deepEqual(check(marks), { changed: false });
      }
    });

    it(`finds a row at each stage of ${name}`, () => {
      for (let stage = 0; stage <= steps.length; stage++) {
        create(["f", "s"]);
        const marks = mark();
        for (const step of steps.toSpliced(stage, 0, () => flash("ll"))) step();
        assert.deepEqual(check(marks), { changed: true, key: "ll" }, `stage ${stage}`);
      }
    });
  }

  function askOutdated(steps: readonly (() => void)[], body: Fields): Fields {
    const change = (): void => {
      for (const step of steps) step();
    };
    return cluster.askLagging(change, table, "phantoms", Object.assign(body, range));
  }

  for (const [name, steps] of Object.entries(histories))
    describe(`on a router that has not seen ${name}`, () => {
      // In a cluster with the uneven primaries of earlier tests, the leader would undo a hand-over.
      before(start);
      beforeEach(() => create(["f", "s"]));

      it("finds a row that was written afterwards", () => {
        const { changed, key } = askOutdated([...steps, () => flash("ll")], { since: mark() });
        assert.deepEqual([changed, key], [true, "ll"]);
      });

      it("ignores writes outside the range", () => {
        assert.equal(askOutdated([...steps, () => flash("p")], { since: mark() }).changed, false);
      });

      it("accepts the marks of a router that has", () => {
        const body: Record<string, unknown> = {};
        assert.equal(askOutdated([...steps, () => Object.assign(body, { since: mark() })], body).changed, false);
      });

      it("takes marks that exclude earlier rows and show later ones", () => {
        const marks = askOutdated([...steps, () => flash("ll")], {}).marks as Fields[];
        assert.deepEqual(check(marks), { changed: false });
        flash("lm");
        assert.deepEqual(check(marks), { changed: true, key: "lm" });
      });
    });

  it("finds a row after exactly the marks that precede it, in random histories", () => {
    for (let seed = 1; seed <= 4; seed++) {
      const random = seededRandom(seed);
      const bounds = ["h", "p"];
      create(bounds);
      const taken: { readonly marks: Fields[]; isChanged: boolean }[] = [];
      for (let step = 0; step < 12; step++) {
        taken.push({ marks: mark(), isChanged: false });
        const key = "cgikloqt"[random.below(8)] ?? "";
        const index = bounds.indexOf(key);
        if (index >= 0) merge(index);
        else split(bounds.filter((bound) => bound < key).length, key);
        bounds.splice(0, bounds.length, ...[...new Set(bounds).symmetricDifference(new Set(key))].sort());
        const written = "adhjlpru"[random.below(8)] ?? "";
        flash(written);
        for (const one of taken) {
          one.isChanged ||= written === "l";
          assert.equal(check(one.marks).changed, one.isChanged, `seed ${seed}, step ${step}`);
        }
      }
    }
  });

  it("reports a change if a mark is from another history, or does not cover the range", () => {
    create(["l"]);
    const marks = mark();
    const foreign = marks.map((one, at) => (at === 1 ? { ...one, hash: 1 } : one));
    assert.deepEqual([check(marks), check(foreign)], [{ changed: false }, { changed: true }]);
    assert.deepEqual([check([]), check(marks.slice(1))], [{ changed: true }, { changed: true }]);
    assert.deepEqual(check([...marks, { ...marks[0], fragment: 999_999 }]), { changed: true });
    flash("x");
    assert.deepEqual([check(marks), check(foreign)], [{ changed: false }, { changed: true }]);
    merge(0);
    assert.deepEqual([check(marks), check(foreign)], [{ changed: false }, { changed: true }]);
  });

  it("reports a change if the log was trimmed", () => {
    create([]);
    const marks = mark();
    flash("l");
    const { log } = cluster.world;
    for (const stream of [streams.log(0), streams.log(1)])
      log.readStream("u0", stream, 1000, (read) => read.kind === "state" && log.trim("u0", stream, read.state.lastSeq));
    cluster.pass(100);
    failOver(0);
    assert.equal(check(marks).changed, true);
  });

  for (const [name, step] of [
    ["hand-over", () => handOver(1)],
    ["split", () => split(1, "l")],
    ["merge", () => merge(0)],
  ] as const)
    it(`accepts the marks of release 0.4, which have no hash, until a ${name}`, () => {
      create(["f"]);
      const marks = mark().map(({ hash: _hash, ...rest }) => rest);
      flash("x");
      assert.deepEqual(check(marks), { changed: false });
      step();
      assert.deepEqual(check(marks), { changed: true });
    });

  it("rejects a mark whose hash is no hash", () => {
    create([]);
    const since = mark().map((one) => ({ ...one, hash: -1 }));
    assert.equal(faultIn(cluster.send(table, "phantoms", { ...range, since })())?.code, "BAD_REQUEST");
  });
});

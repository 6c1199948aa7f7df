// Tests the data of the dashboard's heat map, and the future part of its timeline.

import assert from "node:assert/strict";
import type { PlanInfo, ReshapeInfo } from "../../../cluster/client/index.js";
import { heatMapOf, rangeLabel } from "../../../cluster/dashboard/heat/heat-map.js";
import { joinedForecast, plannedLine } from "../../../cluster/dashboard/overview.js";
import { createFragmentHistory, type FragmentHistory } from "../../../cluster/monitoring/collector/fragment-history.js";
import { joinBytes } from "../../../src/base/kernel/bytes.js";
import { emptyView } from "../../../src/control/ledger/fold.js";
import type { AbsorbedFragment } from "../../../src/control/ledger/reshape.js";
import type { FragmentView } from "../../../src/control/ledger/view.js";
import type { KeyValue, TableDef } from "../../../src/data/table/table.js";
import { keyWriter, writeKeyValue, writtenBytes } from "../../../src/data/table/tuple.js";
import { syntheticSources } from "../../../tools/lab/live/synthetic-heat.js";

const table: TableDef = { id: 1, name: "t", partitioning: "range", key: { partition: "string" }, replicas: 1 };

function keyOf(...values: readonly KeyValue[]): Uint8Array {
  const writer = keyWriter();
  for (const value of values) writeKeyValue(writer, value);
  return writtenBytes(writer);
}

/** Records columns of three seconds, each given as queries per second by fragment. */
function historyOf(columns: readonly Readonly<Record<number, number>>[], group = "client"): FragmentHistory {
  const history = createFragmentHistory();
  for (let interval = 0; interval < 3 * columns.length; interval++) {
    const cells = Object.entries(columns[Math.floor(interval / 3)] ?? {}).map(([id, count]) => {
      return { fragment: Number(id), table: 1, group, ops: [{ kind: 0, count, bytes: 0, serviceMs: 0 }] };
    });
    history.take({ interval, intervalMs: 1000, cells });
  }
  return history;
}

function viewOf(ids: readonly number[], parent?: number, taken: readonly AbsorbedFragment[] = []) {
  const view = { ...emptyView(0), taken: [...taken] };
  view.tables.set(1, table);
  view.order.set(1, [...ids]);
  for (const [at, id] of ids.entries()) {
    const base = at > 0 && parent !== undefined ? { parent } : undefined;
    view.fragments.set(id, { id, table: 1, from: keyOf(`k${at}`), primary: "n1", base } as FragmentView);
  }
  return view;
}

function rowsFor(view: ReturnType<typeof viewOf>, history: FragmentHistory, plan: Partial<PlanInfo>) {
  const plans = [{ partition: 0, policy: { mode: "predictive" }, ...plan }];
  return heatMapOf({ nowMs: 6000, nodeCapacity: 100, views: [view], history, plans, moves: [] }).rows;
}

describe("the heat map", () => {
  const split: ReshapeInfo = { kind: "split", fragment: 0, other: 16, atMs: 3000 };
  const [splitHistory, mergeHistory] = [
    historyOf([{ 0: 90 }, { 0: 50, 16: 40 }]),
    historyOf([{ 0: 5, 16: 80 }, { 0: 7 }]),
  ];
  const loadsOf = (rows: ReturnType<typeof rowsFor>) => rows.map(({ loads }) => loads.join(" "));

  it("keeps the past of a range through splits and merges", () => {
    const rows = rowsFor(viewOf([0, 16]), splitHistory, { reshapes: [split] });
    assert.deepEqual(loadsOf(rows), ["90 50", "90 40"]);
    assert.deepEqual([rows[1]?.sinceMs, rows[1]?.marks[0]?.text], [3000, "fragment 16 was split off 0"]);
    assert.deepEqual(loadsOf(rowsFor(viewOf([0]), mergeHistory, { reshapes: [{ ...split, kind: "merge" }] })), [
      "80 7",
    ]);
  });

  it("dates splits and merges that the leader no longer lists", () => {
    const reshapes = [{ ...split, fragment: 32, other: 48, atMs: 5000 }];
    assert.deepEqual(loadsOf(rowsFor(viewOf([0, 16], 0), splitHistory, { reshapes })), ["90 50", "90 40"]);
    assert.deepEqual(loadsOf(rowsFor(viewOf([0, 16], 0), splitHistory, {})), ["90 50", "90 40"]);
    const merged = viewOf([0], undefined, [{ left: 0, right: 16 } as AbsorbedFragment]);
    assert.deepEqual(loadsOf(rowsFor(merged, mergeHistory, { reshapes })), ["80 7"]);
  });

  const synthetic = (fragments: number, tables: readonly string[]) =>
    syntheticSources({ nodes: ["n1", "n2"], fragments, nowMs: 7_200_000, tables, capacity: 1000, loadAt: () => 0 });

  it("continues with the planner's load, divided among the pieces of a planned split", () => {
    const { rows, pastColumns, events } = heatMapOf(synthetic(10, ["orders"]));
    const row = rows.find(({ label }) => label === "fjord/");
    assert.ok(row !== undefined);
    assert.deepEqual([...new Set(row.loads.slice(pastColumns))], [0, 1400 / 4]);
    assert.deepEqual(
      row.marks.map(({ kind, piece, isAhead }) => `${kind} ${piece} ${isAhead}`),
      ["split undefined true", "move 2 true", "move 3 true", "move 4 true"],
    );
    assert.equal(events[0]?.name, "launch");
  });

  it("shows the pieces of a split that the last plan still lists", () => {
    const flat = { now: 0, mean: [0] };
    const loads = {
      ...flat,
      tables: [],
      fragments: [{ fragment: 0, now: 0, mean: [300] }],
      rest: { ...flat, count: 0 },
    };
    const [action] = synthetic(10, ["t"]).plans[0]?.actions ?? [];
    assert.ok(action?.kind === "split");
    const actions = [{ ...action, fragment: 0, pieces: 2, startMs: 2000 }];
    const plan = { atMs: 2000, stepEndsMs: [9000], loads, actions, reshapes: [split] };
    const rows = rowsFor(viewOf([0, 16]), splitHistory, plan);
    assert.deepEqual(loadsOf(rows), ["90 50 150", "90 40 150"]);
    assert.ok(rows.every((row) => row.split === undefined && row.marks.every(({ isAhead }) => !isAhead)));
  });

  it("stays small with 4,000 fragments in few or many tables, and keeps the hot ones apart", () => {
    for (const tables of [["a", "b"], Array.from({ length: 201 }, (_, at) => `t${at}`)]) {
      const heat = heatMapOf(synthetic(4000, tables));
      assert.ok(heat.rows.length <= 30 && JSON.stringify(heat).length < 30_000, `${heat.rows.length} rows`);
      assert.equal(
        heat.rows.reduce((sum, { count }) => sum + count, 0),
        4000,
      );
      const single = heat.rows.flatMap(({ fragment, label }) => (fragment === undefined ? [] : label));
      assert.deepEqual(single, ["cobalt/", "cobalt/52000", "fjord/"]);
    }
  });

  it("names ranges by key, by tenant, or by their share of the hashes", () => {
    const sorted: TableDef = { ...table, key: { partition: "string", sort: "number" }, tenantKey: "partition" };
    const hashed: TableDef = { ...sorted, partitioning: "hash" };
    const quarter = Uint8Array.of(0x40, 0, 0, 0);
    assert.equal(rangeLabel(sorted, keyOf("acme"), undefined), "acme");
    assert.equal(rangeLabel(sorted, new Uint8Array(0), keyOf("acme")), "before acme");
    assert.equal(rangeLabel(sorted, keyOf("acme", 500), undefined), "acme 500");
    assert.equal(rangeLabel(hashed, quarter, undefined), "25–100 % of hashes");
    assert.equal(rangeLabel(hashed, joinBytes(quarter, keyOf("acme", 500)), undefined), "acme 500");
    assert.equal(rangeLabel(hashed, new Uint8Array(0), undefined), "all keys");
    assert.equal(rowsFor(viewOf([0]), historyOf([{ 0: 5 }], "tenant:acme"), {})[0]?.tenant, "acme");
  });

  it("forgets load that has left its period", () => {
    const history = historyOf([{ 0: 9, 16: 9 }, ...Array.from({ length: 120 }, () => ({ 16: 1 }))]);
    assert.deepEqual([history.edgesMs().length, history.edgesMs()[0]], [121, 3000]);
    assert.deepEqual([history.activeMs(0), history.peak(16), history.rate(16, 119)], [undefined, 1, 1]);
  });
});

describe("the dashboard's timeline", () => {
  it("follows the short forecast's wave before the long forecast's average", () => {
    const band = (atMs: number, stepMs: number, middle: number[]) => ({
      atMs,
      stepMs,
      low: middle,
      middle,
      high: middle,
    });
    const [short, long] = [band(10, 10, [1, 9, 1]), band(0, 30, [5, 6, 7])];
    assert.deepEqual(joinedForecast(short, long)?.middle, [1, 9, 1, 6, 6, 7, 7, 7]);
    assert.deepEqual(joinedForecast(short, undefined), short);
  });

  it("adds up the planned loads of control partitions with different steps", () => {
    const plan = (atMs: number, stepEndsMs: number[], mean: number[]) => ({ atMs, stepEndsMs, loads: { mean } });
    const plans = [plan(0, [10, 50], [1, 600]), plan(5, [20, 60], [10, 20])] as unknown as PlanInfo[];
    assert.deepEqual(plannedLine(plans), [
      { fromMs: 0, toMs: 10, load: 11 },
      { fromMs: 10, toMs: 50, load: 620 },
    ]);
  });
});

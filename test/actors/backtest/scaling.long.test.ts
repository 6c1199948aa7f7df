// Autoscaling in the backtest's simulated cluster.

import assert from "node:assert/strict";
import { createDemand } from "../../../actors/backtest/demand.js";
import { Fleet } from "../../../actors/backtest/fleet.js";
import { forecastSteps, oracleForecasts } from "../../../actors/backtest/recorded-forecasts.js";
import { loadPerQuery, type RunShape, runBacktest } from "../../../actors/backtest/run.js";
import { createSimulatedCluster, nodeNames, type StartedAction } from "../../../actors/backtest/simulated-cluster.js";
import { peaksOf, runStrategy, type Strategy } from "../../../scripts/backtest/scaling-run.js";
import { lowerBound, studyScaling } from "../../../scripts/backtest/scaling-study.js";
import { scalingNotes } from "../../../scripts/backtest/scaling-table.js";
import { scalingSettingsOf } from "../../../scripts/cli/backtest-scaling.js";
import { defaultPolicy } from "../../../src/config/policy.js";
import { defaultParkedHours } from "../../../src/fragment/parked.js";
import { seededRandom } from "../../../src/kernel/random.js";
import { noLoad } from "../../../src/placement/skew.js";
import { testHash as hash } from "../../hash.js";

const hourMs = 3_600_000;
const windowMs = hourMs / 4;
const slotsADay = 96;
const fragments = 24;
const shape: RunShape = { nodes: 8, capacityQps: 1000, replicas: 3, fragmentBytes: 2 ** 31, spreadShare: 0, windowMs };
const policy = { ...defaultPolicy(), roundMs: windowMs, splits: false };

/** Two days whose load on all nodes together peaks at six nodes' capacity. */
function demandOf(loadAt: (slot: number) => number) {
  const values = Float64Array.from({ length: 2 * slotsADay }, (_, slot) => loadAt(slot));
  const options = { intervalMs: windowMs, fragmentsPerSeries: fragments, groupsPerSeries: 1, lagMs: 0, homeShare: 1 };
  return createDemand([{ name: "load", values }], options, 6000 / loadPerQuery(shape, policy));
}

const wave = demandOf((slot) => 9 - 7 * Math.cos((2 * Math.PI * slot) / slotsADay));

async function study(demand: typeof wave) {
  const [forecasts, peaks] = [demand.series.map(oracleForecasts), oracleForecasts(peaksOf(demand, shape, policy))];
  const options = { demand, forecasts, peaks, policy, shape, hash };
  const result = await studyScaling(async (strategy) => runStrategy(options, strategy), shape, false);
  const row = (name: string) => result.rows.find((one) => one.name === name) ?? assert.fail(`no row ${name}`);
  return { result, row };
}

describe("backtest: autoscaling", function () {
  this.timeout(60_000);

  it("serves a daily cycle with fewer node-hours than a fixed cluster, and more than the lower bound", async () => {
    const { result, row } = await study(wave);
    const [fixed, predictive, bound] = [row("static"), row("predictive"), row(lowerBound)];
    assert.deepEqual([predictive.violations, fixed.violations], [0, 0]);
    assert.deepEqual([bound.fewest, bound.highest], [shape.replicas, 6]);
    assert.ok(predictive.nodeHours < 0.9 * fixed.nodeHours, `${predictive.nodeHours} of ${fixed.nodeHours}`);
    assert.ok(predictive.nodeHours > bound.nodeHours);
    assert.ok(predictive.changesADay > 0 && predictive.changesADay <= 12, `${predictive.changesADay} changes a day`);
    assert.match(scalingNotes(result)[0] ?? "", /have 0 violations, and predictive scaling 0 with \d+ % fewer/);
  });

  it("runs reactive scaling at the target given with --set, and reports the scaling fields that it ignores", async () => {
    const { targetShare } = scalingSettingsOf(["scaling.targetShare=0.5"]);
    const targets: number[] = [];
    const run = (strategy: Strategy): Promise<never> => {
      if (strategy.kind === "reactive") targets.push(strategy.target);
      return Promise.reject(new Error("not run"));
    };
    await assert.rejects(studyScaling(run, shape, false, targetShare), /not run/);
    assert.deepEqual(targets, [0.5]);
    const { notes } = scalingSettingsOf(["risk=0.1", "scaling.targetShare=0.5", "scaling.maxNodes=9"]);
    assert.match(notes.join("\n"), /^scaling\.maxNodes has no effect.*$/);
  });

  it("says that scaling does not pay under a constant load", async () => {
    assert.match(scalingNotes((await study(demandOf(() => 1))).result)[0] ?? "", /does not pay/);
  });

  it("never scales in without a trusted forecast", () => {
    const { intervalMs: slotMs, values } = peaksOf(wave, shape, policy);
    const truth = oracleForecasts({ values });
    const peaks = { ...truth, record: () => ({ ...truth.record(0), matured: forecastSteps }) };
    const scaling = { least: 3, most: 16, startMs: 120_000, slotMs, target: 0.7, peaks };
    const { resizes, violations } = runBacktest({
      name: "",
      demand: wave,
      forecasts: undefined,
      policy,
      shape,
      hash,
      scaling,
    });
    assert.deepEqual({ resizes, violations }, { resizes: 0, violations: 0 });
  });
});

describe("backtest: nodes", () => {
  function start() {
    const cluster = createSimulatedCluster(wave, shape, policy, hash);
    const moves: StartedAction[] = [];
    const options = { startMs: 120_000, tickMs: 60_000, hash, loadOf: () => noLoad };
    const onMove = (move: StartedAction): void => void moves.push(move);
    return { cluster, moves, fleet: new Fleet(cluster, nodeNames({ nodes: 12 }), shape.nodes, { ...options, onMove }) };
  }

  it("keeps every replica on a running node, and reaches the last target, whatever the orders", () => {
    for (let seed = 1; seed <= 10; seed++) {
      const random = seededRandom(seed);
      const { cluster, fleet } = start();
      let nowMs = 0;
      for (let turn = 0; turn <= 12; turn++) {
        if (turn < 12) fleet.resize(3 + random.below(10), nowMs);
        nowMs += turn < 12 ? 60_000 * random.below(15) : 24 * hourMs;
        fleet.advance(nowMs);
        const running = new Set(fleet.joined.map(({ id }) => id));
        for (const { places } of cluster.fragments)
          assert.equal(new Set(places.filter((node) => running.has(node))).size, shape.replicas, `seed ${seed}`);
      }
      const counts = [fleet.billed, cluster.inUse().size, cluster.moves().length];
      assert.deepEqual(counts, [fleet.target, fleet.target, 0], `seed ${seed}`);
    }
  });

  it("sends a returning node only what has changed, until its parked data expires", () => {
    const bytesAfter = (hours: number): number => {
      const { fleet, moves } = start();
      fleet.resize(shape.nodes - 1, 0);
      fleet.advance(hours * hourMs);
      moves.length = 0;
      fleet.resize(shape.nodes, hours * hourMs);
      fleet.advance((hours + 1) * hourMs);
      return moves.reduce((sum, { bytes }) => sum + bytes, 0);
    };
    const share = (fragments * shape.replicas * shape.fragmentBytes) / shape.nodes;
    assert.equal(bytesAfter(defaultParkedHours + 1), share);
    const warm = bytesAfter(12);
    assert.ok(warm > 0 && warm < 0.15 * share, `${warm / share} of a full copy`);
  });

  it("hands over a draining node's primaries in step with its replicas, as the leader does", () => {
    const { fleet, moves } = start();
    fleet.resize(shape.nodes - 1, 0);
    assert.deepEqual([...new Set(moves.map(({ kind }) => kind))], ["moveReplica"]);
    fleet.advance(hourMs);
    const handovers = moves.filter(({ kind, cause }) => kind === "handOver" && cause === "drain");
    assert.equal(handovers.length, fragments / shape.nodes);
    assert.ok(new Set(handovers.map(({ atMs }) => atMs)).size > 1);
  });
});

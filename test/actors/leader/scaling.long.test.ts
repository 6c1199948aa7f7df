// Tests the leader's autoscaling: requesting and draining nodes, failover, and status texts.

import assert from "node:assert/strict";
import type { PlanInfo } from "../../../cluster/client/index.js";
import { quietForecaster } from "../../../src/api/protocol/forecast.js";
import { encodeNews } from "../../../src/api/protocol/forecast-codec.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { daySlots } from "../../../src/prediction/forecast/horizons.js";
import { saturated } from "../../src/control/health/nodes.js";
import { createTable, Sim } from "./world.js";

const slotMs = 2000;
const capacityQps = 100;
const forecaster = quietForecaster("f1", "a");

/** A daily peak of two hours, which begins 20 slots after the start of a test. */
const daily = (slot: number): number => ((slot - 20 + 9 * daySlots) % daySlots < 24 ? 300 : 100);

interface Told {
  readonly nodes: number;
  readonly running: number;
  readonly scaled: number;
  readonly release: readonly string[];
  readonly emptying: readonly string[];
  readonly text: string;
}

function cluster(nodes: number, copies = 2, nameOf = (at: number): string => `n${at}`) {
  const sim = new Sim();
  sim.startMember("c1");
  const start = (id: string): void => {
    sim.startNode(id).power = { qps: 0, capacityQps, basis: "configured" };
  };
  for (let at = 1; at <= nodes; at++) start(nameOf(at));
  sim.until("all nodes", () => [...sim.view().nodes.values()].filter(({ state }) => state === "up").length === nodes);
  assert.ok("done" in sim.admin(createTable("users", 6, copies)));
  sim.until("the table serves", () => [...sim.view().fragments.values()].every((f) => f.activatedEpoch === f.epoch));
  const ask = (load: number): void => {
    const up = [...sim.nodes.values()].filter(({ alive }) => alive);
    for (const one of up) one.power = { qps: load / up.length, capacityQps, basis: "configured" };
  };
  const slotNow = (): number => Math.floor((1_700_000_000_000 + sim.nowMs) / slotMs);
  const firstSlot = slotNow();
  /** Publishes a history. `load` takes the slot since the start of the test. */
  const say = (
    load: (slot: number) => number,
    { ageSlots = 0, days = 3.25, announced = Number.NaN, from = 0, isGuess = false } = {},
  ): void => {
    const [first, end] = [firstSlot - days * daySlots, slotNow() - ageSlots];
    const loads = Float32Array.from({ length: end - first }, (_, at) => load(first + at - firstSlot));
    const expected = new Float32Array(daySlots).fill(Number.NaN).fill(announced, from);
    const totalHistory = { slotMs, first, loads, nodes: loads.map(() => nodes), expected, isGuess };
    const news = { forecaster, slotMs: [1000, 5000], models: [], series: [], totalHistory };
    sim.request(subjects.forecasts, encodeNews(news), () => undefined);
  };
  const told = (): Told => {
    const answer = sim.admin({ kind: "showPlan" });
    const scaling = "done" in answer ? answer.plan?.scaling : undefined;
    assert.ok(scaling !== undefined, "the leader reports a target node count");
    return scaling as Told;
  };
  /** Advances time by some slots, with the given current and announced load. */
  const live = (slots: number, load: number, foreseen: number | null = load): void => {
    for (let slot = 0; slot < slots; slot++) {
      ask(load);
      if (foreseen !== null) say(() => 50, { announced: foreseen });
      sim.pass(slotMs);
    }
  };
  const follow = (leastNodes: number, mostNodes: number, slotsPerStep = 1) =>
    sim.admin({
      kind: "setPolicy",
      change: { scaling: { leastNodes, mostNodes, horizonMs: 12 * slotsPerStep * slotMs } },
      by: "ada",
    });
  return { sim, start, ask, say, told, live, follow };
}

describe("the leader's autoscaling", () => {
  it("requests nodes ahead of the load, and fills them when they join", () => {
    const { sim, start, told, live, follow } = cluster(2);
    assert.ok("done" in follow(2, 6));
    live(4, 100, 330);
    const { nodes, running, text } = told();
    assert.deepEqual([nodes, running], [4, 4], text);
    assert.match(text, /target is 4 nodes.* 2 more starting/);
    start("n3");
    start("n4");
    live(4, 100, 330);
    assert.ok([...(sim.view().held.get("n4") ?? [])].length > 0, "it has its part of the data");
    assert.doesNotMatch(told().text, /starting/);
  });

  it("has the nodes for announced load when the planner begins to lay it out", () => {
    const wanted = [100, 5].map((horizonSlots) => {
      const { sim, ask, say, told, follow } = cluster(2);
      follow(2, 6);
      sim.admin({ kind: "setPolicy", change: { horizonMs: horizonSlots * slotMs }, by: "ada" });
      ask(100);
      for (let slot = 0; slot < 12; slot++) {
        say((at) => daily(at - 220), { announced: slot < 8 ? Number.NaN : 330, from: 100 });
        sim.pass(slotMs);
      }
      return told().nodes;
    });
    assert.deepEqual([(wanted[0] ?? 0) >= 4, wanted[1]], [true, 2]);
  });

  it("reports the forecast that it plans with", () => {
    const { sim, ask, say, follow } = cluster(2);
    follow(2, 6);
    ask(100);
    for (let slot = 0; slot < 8; slot++) {
      say(daily);
      sim.pass(slotMs);
    }
    const answer = sim.admin({ kind: "showPlan" });
    const { forecast, schedule } = ("done" in answer && (answer.plan as unknown as PlanInfo).sizing) || assert.fail();
    const { atMs, stepMs, middle } = forecast ?? assert.fail("no forecast");
    const peakMs = atMs + stepMs * middle.findIndex((load) => load > 250);
    assert.deepEqual([stepMs, middle.length, Math.round(middle[20] ?? 0)], [6 * slotMs, 48, 100]);
    assert.ok(Math.abs(peakMs - (schedule[0]?.atMs ?? 0)) < 3 * stepMs, JSON.stringify([peakMs, schedule]));
  });

  it("adds no nodes because a drain has lowered the nodes' estimates", () => {
    const { sim, told, say, live, follow } = cluster(4);
    follow(2, 6);
    for (let slot = 0; slot < 20 && sim.view().scaling?.nodes !== 2; slot++) live(1, 120, 120);
    assert.equal(told().nodes, 2);
    for (const node of sim.nodes.values()) node.power = { qps: 30, capacityQps: 20, basis: "configured" };
    say(() => 50, { announced: 120 });
    sim.pass(1500);
    assert.equal(told().nodes, 2, told().text);
    sim.pass(30_000);
    assert.ok(told().nodes > 2, "afterwards the estimates count");
  });

  it("requests the nodes that it had planned, although another bottleneck saturates the cluster", () => {
    const { sim, ask, say, told, follow } = cluster(2);
    follow(2, 6);
    ask(100);
    for (let slot = 0; slot < 6; slot++) {
      say(daily);
      sim.pass(slotMs);
    }
    assert.equal(told().nodes, 2);
    for (const node of sim.nodes.values()) node.power = saturated(node.id, { bottleneck: "nats" });
    sim.pass(slotMs);
    assert.match(told().text, /NATS.*would not help/);
    sim.pass(16 * slotMs);
    assert.equal(told().nodes, 4);
  });

  it("gives the minimum as its reason for nodes that would not relieve a saturation", () => {
    const { sim, ask, told, follow } = cluster(2);
    follow(2, 6);
    ask(100);
    sim.pass(slotMs);
    for (const node of sim.nodes.values()) node.power = saturated(node.id, { bottleneck: "nats" });
    sim.pass(slotMs);
    follow(3, 6);
    sim.pass(slotMs);
    assert.equal(told().nodes, 3);
    assert.equal(sim.view().scaling?.why, "3 is the minimum");
  });

  it("drains, releases and removes surplus nodes without losing a replica", () => {
    const { sim, told, live, follow } = cluster(4);
    follow(2, 6);
    live(20, 50);
    const { nodes, running, release } = told();
    assert.deepEqual([nodes, running, release.length], [2, 2, 2], told().text);
    for (const { replicas } of sim.view().fragments.values()) {
      assert.equal(replicas.length, 2);
      assert.ok(replicas.every(({ node }) => !release.includes(node)));
    }
    for (const id of release) {
      const node = sim.nodes.get(id);
      if (node !== undefined) node.alive = false;
    }
    sim.pass(5000);
    assert.equal(sim.view().nodes.size, 2);
  });

  it("cancels a drain when load returns", () => {
    const { sim, told, live, follow } = cluster(3);
    follow(2, 6);
    live(20, 50);
    assert.equal(told().nodes, 2);
    live(2, 240);
    assert.deepEqual([told().nodes, told().running, told().release], [3, 3, []]);
    assert.ok([...sim.view().nodes.values()].every(({ draining }) => !draining));
  });

  it("never scales in on a missing, stale, invalid or short history, but scales out for the current load", () => {
    const { told, live, say, ask, sim, follow } = cluster(4);
    follow(2, 6);
    live(10, 50, null);
    assert.equal(told().nodes, 4);
    const wrongs = [
      [() => say(() => 50, { ageSlots: 30 }), /history ended/],
      [() => say(() => 50, { isGuess: true }), /special day/],
      [() => say(() => 50, { ageSlots: -30 }), /clocks differ/],
      [() => say(() => Number.NaN), /too short/],
      [() => say(() => 1e20), /too short/],
      [() => say(() => 50, { days: 2 }), /too short/],
    ] as const;
    for (const [wrong, reason] of wrongs) {
      for (let slot = 0; slot < 8; slot++) {
        wrong();
        sim.pass(slotMs);
      }
      assert.deepEqual([told().nodes, told().emptying], [4, []], told().text);
      assert.match(told().text, reason);
    }
    ask(430);
    sim.pass(5 * slotMs);
    assert.ok(told().nodes > 4, told().text);
  });

  it("removes no node soon after saturation, unexplained rejections or a change of leader", () => {
    for (const cause of ["saturation", "rejections", "election"]) {
      const { sim, told, say, ask, follow } = cluster(4);
      const pass = (ms: number, report: () => void): void => {
        for (let passed = 0; passed < ms; passed += 500) {
          report();
          say(() => 50);
          sim.pass(500);
        }
      };
      sim.startMember("c2");
      follow(4, 6, 6);
      pass(10_000, () => ask(50));
      if (cause === "election") {
        sim.kill("c1");
        sim.until("another leader", () => sim.elected().length > 1);
      } else
        pass(1000, () => {
          for (const node of sim.nodes.values())
            if (cause === "rejections") node.signals = { intervalMs: 1000, unexplainedShedQps: 50 };
            else node.power = { ...saturated(node.id, { bottleneck: "nats" }), qps: 12 };
        });
      for (const node of sim.nodes.values()) node.signals = { intervalMs: 1000 };
      follow(2, 6, 6);
      pass(5 * slotMs, () => ask(50));
      assert.equal(told().nodes, 4);
      assert.match(told().text, cause === "election" ? /leader changed recently/ : /saturated recently/);
      pass(6 * slotMs, () => ask(50));
      assert.equal(told().nodes, 2, told().text);
    }
  });

  it("removes no node while another is down, and says so", () => {
    const { sim, told, say, live, follow } = cluster(4, 3);
    follow(3, 6);
    live(10, 50, 330);
    const node = sim.nodes.get("n1") ?? assert.fail();
    node.alive = false;
    sim.hostDied(node.id, node.incarnation);
    say(() => 50);
    sim.pass(slotMs);
    assert.equal(told().nodes, 4);
    assert.match(told().text, /n1 is down/);
  });

  it("removes no node while the scale command has not delivered", () => {
    const { told, live, follow } = cluster(3);
    follow(2, 6);
    live(6, 50, 330);
    live(35, 50);
    assert.deepEqual([told().nodes, told().emptying, told().release], [4, [], []]);
    assert.match(told().text, /did not join.* scale command/);
  });

  for (const change of [{ mode: "shadow", scaling: { mostNodes: 6, horizonMs: 12 * slotMs } }, {}])
    it(`only reports its plan and the saving under the policy ${JSON.stringify(change)}`, () => {
      const { sim, ask, say } = cluster(5);
      assert.ok("done" in sim.admin({ kind: "setPolicy", change, by: "ada" }));
      ask(100);
      for (let slot = 0; slot < 6; slot++) {
        say(daily);
        sim.pass(slotMs);
      }
      const answer = sim.admin({ kind: "showPlan" });
      const { sizing } = ("done" in answer && answer.plan) as unknown as PlanInfo;
      assert.deepEqual([sizing?.isActive, sizing?.replay?.pays, sizing?.past?.fixedNodes], [false, true, 4]);
      assert.match(sizing?.summary.join(" ") ?? "", /^Advice.*between 2 and 4 nodes.*5\d % less than this cluster/);
      assert.ok([...sim.view().nodes.values()].every(({ draining }) => !draining));
    });

  it("accepts an overload budget only with autoscaling", () => {
    const set = (sim: Sim, scaling: object): string =>
      JSON.stringify(
        sim.admin({ kind: "setPolicy", change: { scaling: { overloadBudget: 0.01, ...scaling } }, by: "ada" }),
      );
    const { sim } = cluster(2);
    assert.match(set(sim, {}), /needs autoscaling/);
    assert.match(set(sim, { mostNodes: 4 }), /done/);
  });

  it("keeps the previous leader's target", () => {
    const { sim, told, live, follow } = cluster(2);
    follow(2, 6);
    live(4, 100, 330);
    const before = sim.view().scaling;
    sim.startMember("c2");
    sim.pass(1000);
    sim.kill("c1");
    sim.until("another leader", () => sim.elected().length > 1);
    sim.pass(10_000);
    assert.deepEqual([told().nodes, sim.view().scaling], [4, before], "without a forecast of its own");
  });

  it("warns at the maximum node count, and does not thrash", () => {
    const { sim, told, live, follow } = cluster(3);
    follow(2, 3);
    live(10, 500);
    assert.match(told().text, /needs 6 nodes.* maximum is 3.* scaling.maxNodes/);
    const orders = sim.ledgerEvents().filter((event) => event.kind === "nodeTargetChanged");
    assert.equal(orders.length, 1);
  });

  it("rejects bounds that contradict each other or a table's replica count", () => {
    const { sim, follow } = cluster(3, 3);
    const refused = (least: number, most: number): string => {
      const answer = follow(least, most);
      return "fault" in answer ? answer.fault.message : "";
    };
    assert.match(refused(5, 4), /minNodes.* scaling.maxNodes \(4\).* 5/);
    assert.match(refused(1, 2), /users needs 3 nodes/);
    assert.equal(refused(1, 3), "");
    assert.ok("done" in sim.admin(createTable("wide", 1, 5)));
    assert.ok("done" in sim.admin({ kind: "setPolicy", change: { risk: 0.1 }, by: "ada" }), "it says nothing of nodes");
  });

  it("cancels its drains when it is disabled", () => {
    const { sim, live, follow } = cluster(4);
    follow(2, 6);
    live(20, 50);
    assert.ok([...sim.view().nodes.values()].some(({ draining }) => draining));
    sim.admin({ kind: "setPolicy", change: { scaling: { mostNodes: 0 } }, by: "ada" });
    sim.pass(5000);
    assert.ok([...sim.view().nodes.values()].every(({ draining }) => !draining));
    assert.equal(sim.view().scaling, undefined);
  });
});

describe("the leader's autoscaling of a StatefulSet", () => {
  /** Two protected machines and some data pods. */
  function pods(count: number) {
    const made = cluster(2 + count, 2, (at) => (at <= 2 ? `main-${at - 1}-n1` : `data-${at - 3}-n1`));
    const { sim } = made;
    const want = (nodes: number): void => {
      const scaling = { leastNodes: nodes, mostNodes: nodes, keep: "main-0-n1,main-1-n1" };
      assert.ok("done" in sim.admin({ kind: "setPolicy", change: { scaling }, by: "ada" }));
    };
    const stop = (id: string): void => {
      (sim.nodes.get(id) ?? assert.fail(id)).alive = false;
    };
    return { ...made, want, stop, copiesOn: (id: string): number => sim.view().held.get(id)?.size ?? 0 };
  }

  it("gives a released pod no replicas until it has restarted, even if another node is lost and the leader changes", () => {
    const { sim, start, told, live, want, stop, copiesOn } = pods(1);
    want(2);
    live(8, 10);
    assert.deepEqual([told().scaled, told().release], [0, ["data-0-n1"]]);
    stop("main-1-n1");
    sim.startMember("c2");
    sim.pass(1000);
    sim.kill("c1");
    sim.until("another leader", () => sim.elected().length > 1);
    live(20, 10);
    assert.match(told().text, /1 more starting/, "the lost node is to be replaced");
    assert.deepEqual([told().scaled, told().release, copiesOn("data-0-n1")], [0, ["data-0-n1"], 0]);
    stop("data-0-n1");
    live(3, 10);
    assert.equal(told().scaled, 1);
    start("data-0-n1");
    live(3, 10);
    assert.equal(copiesOn("data-0-n1"), 6);
  });

  it("gives no replicas to a pod that joins after it was released, but does not release one that has joined", () => {
    const { sim, start, told, live, want, copiesOn } = pods(1);
    want(3);
    live(4, 10);
    const refused = sim.admin({ kind: "releaseNode", node: "data-0-n1" });
    assert.equal("fault" in refused && refused.fault.code, "CONFLICT");
    assert.ok("done" in sim.admin({ kind: "releaseNode", node: "data-1-n1" }));
    want(4);
    live(2, 10);
    assert.deepEqual([told().scaled, told().release], [1, ["data-1-n1"]]);
    live(20, 10);
    assert.deepEqual([told().scaled, told().release], [1, []], "too little time is left to stop it");
    start("data-1-n1");
    live(20, 10);
    assert.deepEqual([told().scaled, told().release, copiesOn("data-1-n1")], [1, ["data-1-n1"], 0]);
    assert.deepEqual(sim.view().incidents, []);
  });

  it("forgets a released pod that never joins, and then requests it again", () => {
    const { sim, told, live, want } = pods(0);
    want(3);
    assert.ok("done" in sim.admin({ kind: "releaseNode", node: "data-0-n1" }));
    live(28, 10);
    assert.equal(told().scaled, 0);
    live(4, 10);
    assert.deepEqual([told().scaled, sim.view().nodes.has("data-0-n1")], [1, false]);
  });

  it("replaces a lost low ordinal, and keeps the higher ones that hold replicas", () => {
    const { told, live, want, stop, copiesOn } = pods(3);
    want(5);
    live(4, 10);
    stop("data-0-n1");
    live(20, 10);
    assert.equal(told().scaled, 4);
    want(4);
    live(2, 10);
    assert.deepEqual([told().nodes, told().scaled, told().emptying], [4, 3, []]);
    assert.ok(copiesOn("data-2-n1") > 0);
  });
});

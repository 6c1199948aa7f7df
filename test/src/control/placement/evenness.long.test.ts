// Tests that placement stays even, with few replica sets, as tables are created and nodes come and go.
// FORESHARD_PLACEMENT_CASES sets the number of random cases.

import assert from "node:assert/strict";
import { type Random, seededRandom } from "../../../../src/base/kernel/random.js";
import { drainTransfers } from "../../../../src/control/placement/drain.js";
import { countsOf } from "../../../../src/control/placement/load.js";
import { repair } from "../../../../src/control/placement/repair.js";
import { createRing, type RingNode } from "../../../../src/control/placement/ring.js";
import { fairShares, sum, zoneOf } from "../../../../src/control/placement/shares.js";
import { testHash } from "../../../hash.js";
import { ModelCluster } from "./model-cluster.js";

const cases = Number(process.env.FORESHARD_PLACEMENT_CASES ?? 100);
const mib = 1024 * 1024;

function equalNodes(first: number, last = first): RingNode[] {
  return Array.from({ length: last - first + 1 }, (_, at) => ({ id: `n${first + at}`, weight: 1, zone: "" }));
}

function clusterOf(nodes: number, fragments: number): ModelCluster {
  const cluster = new ModelCluster(equalNodes(1, nodes));
  cluster.createTable(fragments, 3);
  return cluster;
}

const perNode = (cluster: ModelCluster, of: (node: string) => number): number[] =>
  cluster.ring.nodes.map(({ id }) => of(id));

function assertNearMean(values: readonly number[], tolerance: number): void {
  const mean = sum(values) / values.length;
  assert.ok(mean > 0 && values.every((value) => Math.abs(value - mean) <= tolerance * mean), values.join(" "));
}

describe("fair shares", () => {
  const sharesOf = (nodes: readonly (readonly [number, string])[], replicas: number): number[] => {
    const ring = nodes.map(([weight, zone], at) => ({ id: `n${at}`, weight, zone }));
    return [...fairShares(ring, Array(60).fill(replicas)).values()].map(Math.round);
  };
  const unzoned = (...weights: number[]) => weights.map((weight) => [weight, ""] as const);
  const zoned = (zones: string) => [...zones].map((zone) => [1, zone] as const);

  it("follow the weights, up to one replica of each fragment", () => {
    assert.deepEqual(sharesOf(unzoned(1, 2, 3), 1), [10, 20, 30]);
    assert.deepEqual(sharesOf(unzoned(1, 1, 1, 9), 3), [40, 40, 40, 60]);
    assert.deepEqual(sharesOf(unzoned(1, 2), 3), [60, 60]);
  });

  it("give every zone its part of each fragment", () => {
    assert.deepEqual(sharesOf(zoned("aaabbc"), 3), [20, 20, 20, 30, 30, 60]);
    assert.deepEqual(sharesOf(zoned("aabb"), 3), [45, 45, 45, 45]);
    assert.deepEqual(sharesOf(zoned("aaaab"), 3), [30, 30, 30, 30, 60]);
  });
});

describe("even placement", () => {
  it("makes each node the primary of one replica set in a new table", () => {
    for (const nodes of [4, 6, 9, 12]) {
      const cluster = clusterOf(nodes, 36);
      for (const { id } of cluster.ring.nodes) {
        const counts = [cluster.fragmentsOn(id).length, cluster.primariesOn(id).length, cluster.setsLedBy(id)];
        assert.deepEqual(counts, [108 / nodes, 36 / nodes, 1]);
      }
    }
  });

  it("reuses replica sets for further tables", () => {
    const cluster = clusterOf(9, 8);
    for (let table = 0; table < 15; table++) cluster.createTable(8, 3);
    assert.ok(Math.max(...perNode(cluster, (node) => cluster.setsLedBy(node))) <= 3);
  });

  it("spreads a table from 3 nodes over 12, at once or node by node", () => {
    const [atOnce, stepwise] = [clusterOf(3, 96), clusterOf(3, 96)];
    atOnce.join(...equalNodes(4, 12));
    for (const node of equalNodes(4, 12)) stepwise.join(node);
    assert.ok(atOnce.copies.length <= 1.05 * 9 * 24, `${atOnce.copies.length} copies`);
    for (const cluster of [atOnce, stepwise]) {
      assertNearMean(
        perNode(cluster, (node) => cluster.fragmentsOn(node).length),
        0.1,
      );
      assertNearMean(
        perNode(cluster, (node) => cluster.primariesOn(node).length),
        0,
      );
      assert.ok(sum(perNode(cluster, (node) => cluster.setsLedBy(node))) <= 3 * 12);
    }
  });

  it("gives a returning node the fragments that it had", () => {
    const cluster = clusterOf(6, 60);
    const held = (): number[] => cluster.fragmentsOn("n4").map(({ id }) => id);
    const before = held();
    cluster.drain("n4");
    assert.deepEqual(held(), []);
    cluster.join(...equalNodes(4));
    assert.deepEqual(held(), before);
  });

  it("repeats a series of sizes on parked rows, even if a new leader does not know where each replica went", () => {
    const cluster = clusterOf(5, 60);
    const copies = [0, 1, 2].map((day) =>
      [9, 7, 12, 5].flatMap((size) => {
        if (day === 2)
          for (const parked of cluster.formerlyOn.values()) for (const id of parked.keys()) parked.set(id, "");
        const { length } = cluster.ring.nodes;
        if (size > length) cluster.join(...equalNodes(length + 1, size));
        else cluster.drain(...equalNodes(size + 1, length).map(({ id }) => id));
        assertEven(cluster, "equal", 3, `${size} nodes on day ${day}`);
        return cluster.copies;
      }),
    );
    const [first = 0, ...later] = copies.map((all) => all.filter(({ isWarm }) => !isWarm).length / all.length);
    assert.ok(first > 0.3 && Math.max(...later) < 0.02, `shares of full copies: ${first}, ${later}`);
  });

  it("lets a scale-in wait for space in the same zone, but not a rebuild", () => {
    const cluster = new ModelCluster(equalNodes(1, 4).map((node, at) => ({ ...node, zone: at < 2 ? "a" : "b" })));
    cluster.createTable(4, 2);
    const { view, loadOf } = cluster;
    Object.assign(view.nodes.get("n1") ?? {}, { draining: true });
    const ring = createRing(
      cluster.ring.nodes.filter(({ id }) => id !== "n1"),
      testHash,
    );
    const rules = {
      ring,
      loadOf,
      isMovable: () => true,
      isBusy: () => false,
      mayTake: (node: string) => node !== "n2",
    };
    const moved = (keeps: boolean) =>
      [...drainTransfers(view, countsOf(view), { ...rules, mustKeepSpread: () => keeps })].length;
    assert.deepEqual([moved(false), moved(true)], [2, 0]);
    const repairRules = { ring, lost: (node: string) => node === "n1", inFlight: 8, limit: 8 };
    const staysInZone = (hasRoom: (node: string) => boolean) =>
      repair(view, countsOf(view), { ...repairRules, hasRoom }).add.map(({ node }) => node === "n2");
    assert.deepEqual([...staysInZone(rules.mayTake), ...staysInZone(() => false)], [false, false, true, true]);
  });

  it("evens out bytes and work when fragments differ", () => {
    const cluster = clusterOf(3, 90);
    const random = seededRandom(7);
    for (const id of cluster.view.fragments.keys()) {
      const [bytes, work] = [random.next() < 0.2 ? 500 * mib : 10 * mib, random.next() < 0.3 ? 1000 : 50];
      cluster.loads.set(id, { bytes, work, followerWork: work / 5 });
    }
    const workOn = (node: string): number =>
      sum(cluster.fragmentsOn(node).map((one) => cluster.loadOf(one)[one.primary === node ? "work" : "followerWork"]));
    const bytesOn = (node: string): number => sum(cluster.fragmentsOn(node).map((one) => cluster.loadOf(one).bytes));
    for (const change of [() => cluster.join(...equalNodes(4, 6)), () => cluster.drain("n2")]) {
      change();
      assertNearMean(perNode(cluster, bytesOn), 0.15);
      assertNearMean(perNode(cluster, workOn), 0.15);
    }
  });

  it("moves the fragments with the most work per byte first", () => {
    const cluster = clusterOf(3, 24);
    const ids = [...cluster.view.fragments.keys()];
    for (const [at, id] of ids.entries())
      cluster.loads.set(id, { bytes: 50 * mib, work: at % 2 ? 900 : 100, followerWork: 0 });
    for (const change of [() => cluster.join(...equalNodes(4)), () => cluster.drain("n4")]) {
      change();
      const works = cluster.copies.map(({ fragment }) => cluster.loads.get(fragment)?.work);
      assert.deepEqual([...works.slice(0, 4), works.at(-1)], [900, 900, 900, 900, 100]);
    }
  });

  for (const kind of ["equal", "weighted", "zoned"] as const)
    it(`holds for ${kind} nodes through random joins, drains and losses`, function () {
      this.timeout(10_000 + 500 * cases);
      const failures: string[] = [];
      for (let seed = 1; seed <= cases; seed++)
        try {
          runCase(kind, seed);
        } catch (error) {
          failures.push(`seed ${seed}: ${error instanceof Error ? error.message : error}`);
        }
      assert.equal(failures.length, 0, `${failures.length} cases failed:\n${failures.slice(0, 8).join("\n")}`);
    });
});

type Kind = "equal" | "weighted" | "zoned";

const between = (random: Random, min: number, max: number): number => min + Math.floor(random.next() * (max - min + 1));

function runCase(kind: Kind, seed: number): void {
  const random = seededRandom(seed);
  const zones = between(random, 2, 4);
  let created = 0;
  const newNodes = (count: number): RingNode[] =>
    Array.from({ length: count }, () => ({
      id: `n${++created}`,
      weight: kind === "weighted" ? between(random, 1, 3) : 1,
      zone: kind === "zoned" ? `z${created % zones}` : "",
    }));
  const replicas = [1, 2, 3, 3, 3][between(random, 0, 4)] ?? 3;
  const cluster = new ModelCluster(newNodes(between(random, 3, 8)), seed);
  cluster.createTable(between(random, 1, 80), replicas);
  const history = [`${created} nodes, ${cluster.view.fragments.size} fragments of ${replicas}`];
  for (let step = 0; step < 5; step++) {
    assertEven(cluster, kind, replicas, history.join(", "));
    const { nodes } = cluster.ring;
    const victim = nodes[between(random, 0, nodes.length - 1)]?.id ?? "";
    const action = nodes.length > 3 ? between(random, 0, 5) : 5;
    if (action === 0) cluster.createTable(between(random, 1, 20), replicas);
    else if (action === 1 && replicas > 1) cluster.lose(victim);
    else if (action <= 2) cluster.drain(victim);
    else {
      const added = newNodes(action === 3 ? between(random, 2, 5) : 1);
      cluster.join(...added);
      // A node that must hold nearly every fragment has little choice of donors, so others move replicas too.
      const needed = sum(added.map(({ id }) => cluster.fragmentsOn(id).length));
      assert.ok(
        cluster.copies.length <= (kind === "equal" ? 1.2 : 1.5) * needed + 2,
        `${history}: ${cluster.copies.length} copies for ${needed}`,
      );
    }
    history.push(`${["create", "lose", "drain"][action] ?? "join"} (${cluster.ring.nodes.length} nodes)`);
  }
  assertEven(cluster, kind, replicas, history.join(", "));
}

function assertEven(cluster: ModelCluster, kind: Kind, replicas: number, history: string): void {
  const { nodes } = cluster.ring;
  const fragments = [...cluster.view.fragments.values()];
  const zones = new Map(nodes.map((node) => [node.id, zoneOf(node)]));
  for (const fragment of fragments) {
    const used = fragment.replicas.flatMap(({ node }) => zones.get(node) ?? []);
    assert.deepEqual([used.length, fragment.replicas.length], [replicas, replicas], history);
    assert.equal(new Set(used).size, Math.min(replicas, new Set(zones.values()).size), `${history}: zones`);
  }
  const shares = fairShares(nodes, Array(fragments.length).fill(replicas));
  // Creating a table moves nothing, so a node at its upper bound may get a new primary on top.
  const extra = Number(/create \(\d+ nodes\)$/.test(history));
  const weights = sum(nodes.map(({ weight }) => weight));
  const assertNear = (what: string, count: number, share: number, slack: number): void =>
    assert.ok(
      Math.abs(count - share) <= Math.max(slack, 0.1 * share) + extra + 1e-6,
      `${history}: ${count} ${what}, not ${share}`,
    );
  for (const { id, weight } of nodes) {
    const slack = kind === "equal" ? 1 : 2;
    assertNear(`replicas on ${id}`, cluster.fragmentsOn(id).length, shares.get(id) ?? 0, slack);
    assertNear(`primaries on ${id}`, cluster.primariesOn(id).length, (fragments.length * weight) / weights, slack);
  }
}

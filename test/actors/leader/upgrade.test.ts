// The cluster version: when it is raised, what is stored before, and recovery from a crash during the raise.

import assert from "node:assert/strict";
import type { VersionStatus } from "../../../src/api/protocol/admin.js";
import type { AdminRequest } from "../../../src/api/protocol/admin-codec.js";
import { minClusterVersion, protocolVersion } from "../../../src/base/config/versions.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { encodeLedgerRecord } from "../../../src/control/ledger/record.js";
import type { VersionRecord } from "../../../src/control/ledger/version-record.js";
import { quotaText, settingsText } from "../../compat/ledger-texts.js";
import { createTable, Sim } from "./world.js";

const release = { kind: "releaseVersion" } as const;
const force = { ...release, force: true } as const;

function cluster(holdVersion = true): Sim {
  const sim = new Sim();
  sim.startMember("c1", holdVersion);
  sim.startNode("n1");
  sim.until("n1 is up", () => sim.view().nodes.get("n1")?.state === "up");
  return sim;
}

function outcome(sim: Sim, request: AdminRequest): string {
  const answer = sim.admin(request);
  return "done" in answer ? "done" : `${answer.fault.code}: ${answer.fault.message}`;
}

function status(sim: Sim): VersionStatus {
  const answer = sim.admin({ kind: "clusterVersion" });
  assert.ok("done" in answer && answer.version !== undefined);
  return answer.version;
}

function assertWaits(sim: Sim, reason: RegExp, version = minClusterVersion): void {
  sim.pass(5000);
  assert.equal(sim.view().clusterVersion, version);
  assert.match(status(sim).waitingFor.join(), reason);
}

function awaitRaise(sim: Sim, version = protocolVersion): void {
  sim.until("the raise", () => sim.sharedView().clusterVersion === version);
}

function appendToLedger(sim: Sim, ...events: Parameters<typeof encodeLedgerRecord>[0]["events"]): void {
  const { seq, term } = sim.view();
  const bytes = encodeLedgerRecord({ term, member: "c1", nonce: "", events });
  sim.streams.append(streams.ledger(0), subjects.ledger(0), bytes, seq);
}

/** The ledger of a stopped cluster of release 0.2 or 0.3. The primary of its only fragment is on `n1`. */
function stoppedCluster(version: 2 | 3, record?: Partial<VersionRecord>, partition = 0): Sim {
  const sim = new Sim({ partition, partitions: partition + 1 });
  const settings = { ttlMs: 5000, nextIndex: 3, indexes: [{ id: 2, name: "mail", fields: ["mail"] }] };
  const release = version === 2 ? { incarnation: "0sv" } : { incarnation: "0", protocolVersion: version };
  const events: LedgerEvent[] = [
    { kind: "leaderElected", term: 1, member: "c0" },
    { kind: "clusterCreated", logGroups: 16, partitions: partition + 1, createdMs: 5 },
    ...["n1", "n2"].flatMap((node): LedgerEvent[] => [
      { kind: "nodeJoined", node, zone: "", weight: 1, storeId: `disk-${node}`, bootCount: 0 },
      { kind: "nodeUp", node, bootCount: 0, ...release },
    ]),
    {
      kind: "tableCreated",
      table: { id: 1, name: "users", partitioning: "range", key: { partition: "string" }, replicas: 2 },
      fragments: [{ id: partition, from: new Uint8Array(0), to: undefined, group: 0, replicas: ["n1", "n2"] }],
    },
    ...settingsText(1, settings),
    ...quotaText(0, { group: "acme", perSecond: 5, keys: [] }),
    ...(version === 3 ? [{ kind: "clusterVersionRaised", version } as const] : []),
  ];
  const bytes = encodeLedgerRecord({ term: 1, member: "c0", nonce: "", events });
  sim.streams.append(streams.ledger(partition), subjects.ledger(partition), bytes, 0);
  if (record !== undefined)
    sim.streams.append(
      streams.lease,
      subjects.clusterVersion,
      pack({ version, held: false, forced: false, ...record }),
      0,
    );
  return sim;
}

function startAll(sim: Sim, holdVersion = false): Sim {
  sim.startMember("c1", holdVersion);
  for (const id of ["n1", "n2"]) sim.startNode(id);
  return sim;
}

const neededForRaise = new Set(["leaderElected", "nodeDown", "nodeUp", "nodeRemoved", "primariesChanged"]);

/** The versions that were appended to the ledger of `stoppedCluster`, after checking what preceded them. */
function raisesOf(sim: Sim): readonly number[] {
  const events = sim
    .ledger()
    .slice(1)
    .flatMap(({ record }) => record.events);
  const first = events.findIndex(({ kind }) => kind === "clusterVersionRaised");
  const before = first < 0 ? events : events.slice(0, first);
  assert.deepEqual(
    before.filter(({ kind }) => !neededForRaise.has(kind)),
    [],
  );
  return events.flatMap((event) => (event.kind === "clusterVersionRaised" ? event.version : []));
}

describe("a cluster below version 4", function () {
  this.timeout(60_000);

  for (const version of [2, 3] as const)
    it(`is raised from ${version} once its last machine has started, and records nothing else before`, () => {
      const sim = stoppedCluster(version);
      sim.startMember("c1");
      sim.startNode("n1");
      assertWaits(sim, new RegExp(`n2 is down.*may still run 0.${version}.*foreshard remove n2`), version);
      assert.match(outcome(sim, force), /^NOT_POSSIBLE/);
      assert.match(outcome(sim, createTable("more")), /^UNAVAILABLE/);
      sim.pass(10_000);
      assert.deepEqual([raisesOf(sim), sim.streams.trims, sim.appends.includes(streams.snapshot(0))], [[], [], false]);
      assert.ok((sim.view().fragments.get(0)?.epoch ?? 0) > 1, "a restarted primary needs a new epoch");
      sim.startNode("n2");
      awaitRaise(sim);
      assert.deepEqual(raisesOf(sim), [minClusterVersion, protocolVersion]);
    });

  it("waits for a node of release 0.2 until it is removed, and rejects it afterwards", () => {
    const sim = stoppedCluster(2);
    sim.startMember("c1");
    sim.startNode("n1");
    const node = sim.startNode("n2", { oldVersion: 2 });
    assertWaits(sim, /n2 runs 0.2/, 2);
    node.mute = true;
    assertWaits(sim, /n2 is down/, 2);
    assert.equal(outcome(sim, { kind: "removeNode", node: "n2" }), "done");
    awaitRaise(sim);
    node.mute = false;
    sim.pass(2000);
    assert.equal(sim.view().nodes.get("n2"), undefined);
    const notes = sim.view().incidents.map(({ note }) => note);
    assert.deepEqual(notes, ["node n2 runs Foreshard 0.2, but the cluster version is 5; upgrade it to 0.5 or newer"]);
  });

  it("is raised only to 4 beside a node of release 0.4", () => {
    const sim = stoppedCluster(3);
    sim.startMember("c1");
    sim.startNode("n1");
    sim.startNode("n2", { oldVersion: 4 });
    awaitRaise(sim, minClusterVersion);
    assertWaits(sim, /n2 runs 0.4/);
  });

  it("keeps its version under a stored hold, and under the start option", () => {
    for (const sim of [startAll(stoppedCluster(3, { held: true })), startAll(stoppedCluster(3), true)]) {
      assertWaits(sim, /^$/, 3);
      assert.deepEqual([status(sim).held, raisesOf(sim)], [true, []]);
      sim.admin(release);
      awaitRaise(sim);
    }
  });

  for (const partition of [0, 1])
    it(`completes a raise to 4 that was decided before a hold, in control partition ${partition}`, () => {
      const sim = startAll(stoppedCluster(3, { version: minClusterVersion, held: true }, partition));
      sim.pass(15_000);
      assert.deepEqual(raisesOf(sim), [minClusterVersion]);
    });

  it("is raised with all its settings after a leader crash at each append", () => {
    for (let appends = 1, wasComplete = false; !wasComplete; appends++) {
      const sim = startAll(stoppedCluster(2));
      while (sim.appends.length < appends) sim.pass(1);
      sim.kill("c1");
      wasComplete = sim.view().clusterVersion === protocolVersion;
      sim.startMember("c2");
      awaitRaise(sim);
      const { tables, nextIndex, quotas, legacyTexts } = sim.view();
      const { ttlMs, indexes } = tables.get(1) ?? assert.fail();
      assert.deepEqual([ttlMs, indexes?.[0]?.name, nextIndex.get(1), [...quotas.keys()]], [5000, "mail", 3, ["acme"]]);
      assert.deepEqual([legacyTexts.size, raisesOf(sim)], [0, [minClusterVersion, protocolVersion]]);
    }
  });

  it("reports corrupt settings, and discards them only when forced", () => {
    const sim = stoppedCluster(2);
    appendToLedger(sim, ...settingsText(1, { nextIndex: "damaged" }));
    assertWaits(startAll(sim), /table users cannot be decoded/, 2);
    assert.equal(sim.view().incidents.at(-1)?.subtype, "settingsUnreadable");
    sim.admin(force);
    awaitRaise(sim);
    assert.equal(outcome(sim, { kind: "createIndex", table: "users", name: "more", fields: ["x"] }), "done");
  });
});

describe("cluster version", function () {
  this.timeout(60_000);

  it("is that of this release in a new cluster, or that of the previous one under a hold", () => {
    const [held, current] = [cluster(), cluster(false)];
    assertWaits(held, /^$/);
    assert.equal(current.view().clusterVersion, protocolVersion);
    assert.match(outcome(current, { kind: "holdVersion" }), /already been raised/);
  });

  it("is held by the start option after a restart that lost the version record", () => {
    const sim = cluster();
    sim.kill("c1");
    sim.streams.at(streams.lease).records = [];
    sim.startMember("c2", true);
    sim.pass(5000);
    assertWaits(sim, /^$/);
  });

  it("stays held across a change of leader and the loss of the version record", () => {
    const sim = cluster();
    sim.streams.at(streams.lease).records = [];
    sim.pass(5000);
    sim.kill("c1");
    sim.startMember("c2");
    assertWaits(sim, /^$/);
    assert.equal(status(sim).held, true);
  });

  it("is held by a command, and by the start option of a standby", () => {
    const sim = cluster();
    for (const hold of [() => sim.admin({ kind: "holdVersion" }), () => sim.startMember("c2", true)]) {
      sim.admin(release);
      hold();
      assertWaits(sim, /^$/);
    }
  });

  it("waits for old readers of the ledger, for their list, and for a supervisor's mark", () => {
    const sim = cluster();
    sim.survey = { readers: [{ name: "f1", version: 4 }], requiredVersion: 0 };
    sim.admin(release);
    assertWaits(sim, /f1 runs 0.4/);
    assert.match(outcome(sim, force), /NOT_POSSIBLE.*f1 runs 0.4/);
    sim.survey = { readers: undefined, requiredVersion: 0 };
    assertWaits(sim, /cannot be listed/);
    sim.survey = { readers: [], requiredVersion: 0 };
    assertWaits(sim, /^$/);
    sim.survey = { readers: [{ name: "r9", version: 4 }], requiredVersion: protocolVersion };
    assertWaits(sim, /r9 runs 0.4/);
    sim.survey = { readers: [], requiredVersion: protocolVersion };
    awaitRaise(sim);
  });

  it("can be forced while an upgraded node is down", () => {
    const sim = cluster();
    const node = sim.startNode("n2");
    sim.pass(1000);
    node.mute = true;
    assertWaits(sim, /n2 is down/);
    sim.admin(force);
    awaitRaise(sim);
  });

  it("stops a process that is older than the ledger", () => {
    const sim = cluster(false);
    appendToLedger(sim, { kind: "clusterVersionRaised", version: 6 }, { kind: "unknown" } as never);
    assert.throws(() => sim.pass(10), /cluster version is 6; upgrade it to 0.6/);
  });
});

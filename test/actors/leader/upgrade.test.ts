// The cluster version: when it is raised, what is stored before and after, and recovery from a crash during the raise.

import assert from "node:assert/strict";
import type { VersionStatus } from "../../../src/api/protocol/admin.js";
import type { AdminRequest } from "../../../src/api/protocol/admin-codec.js";
import { protocolVersion } from "../../../src/base/config/versions.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import { encodeLedgerRecord } from "../../../src/control/ledger/record.js";
import { decodeSnapshot, encodeSnapshot } from "../../../src/control/ledger/snapshot.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { must } from "../../results.js";
import { createTable, Sim } from "./world.js";

const release = { kind: "releaseVersion" } as const;
const force = { ...release, force: true } as const;
const index = (name: string) => ({ kind: "createIndex", table: "users", name, fields: [`${name}.x`] }) as const;
const quota = (group: string) =>
  ({ kind: "setQuota", group, perSecond: 5, rows: null, bytes: null, keys: null }) as const;
const schema: readonly AdminRequest[] = [
  Object.assign(createTable("users", 2, 1), { ttlMs: 5000 }),
  { ...index("mail"), unique: "table" },
  index("old"),
  { kind: "dropIndex", table: "users", name: "old" },
  quota("gone"),
  quota("acme"),
  { kind: "removeQuota", group: "gone" },
];

function cluster(holdVersion = true): Sim {
  const sim = new Sim();
  sim.startMember("c1", holdVersion);
  sim.startNode("n1");
  sim.until("n1 is up", () => sim.view().nodes.get("n1")?.state === "up");
  for (const request of schema) assert.equal(outcome(sim, request), "done");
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

function assertWaits(sim: Sim, reason: RegExp): void {
  sim.pass(5000);
  assert.equal(sim.view().clusterVersion, 2);
  assert.match(status(sim).waitingFor.join(), reason);
}

function awaitRaise(sim: Sim): void {
  for (let round = 0; round < 40 && sim.view().clusterVersion < protocolVersion; round++) sim.pass(250);
  assert.equal(sim.view().clusterVersion, protocolVersion);
}

/** As read back from a snapshot. */
function settingsOf(view: ClusterView): object {
  const { tables, nextIndex, quotas } = must(decodeSnapshot(encodeSnapshot(view)));
  assert.deepEqual([tables.size, nextIndex.get(1), [...quotas.keys()]], [2, 3, ["acme"]]);
  // The cluster version itself adds these two fields.
  const definitions = [...tables.values()].map(({ history: _, indexes, ...table }) => ({
    ...table,
    indexes: indexes?.map(({ unicode: _, ...index }) => index),
  }));
  return { definitions, nextIndex, quotas };
}

function appendToLedger(sim: Sim, ...events: Parameters<typeof encodeLedgerRecord>[0]["events"]): void {
  const { seq, term } = sim.view();
  const bytes = encodeLedgerRecord({ term, member: "c1", nonce: "", events });
  sim.streams.append(streams.ledger(0), subjects.ledger(0), bytes, seq);
}

const newEvents = (sim: Sim): number => sim.ledgerEvents().filter(({ kind }) => /^index|^quota/.test(kind)).length;

describe("cluster version", function () {
  this.timeout(60_000);

  it("decides how settings are stored, but not what they are", () => {
    const [old, current] = [cluster(), cluster(false)];
    assert.deepEqual([old.view().clusterVersion, newEvents(old)], [2, 0]);
    assert.deepEqual([current.view().clusterVersion, newEvents(current)], [protocolVersion, 6]);
    assert.deepEqual(settingsOf(old.view()), settingsOf(current.view()));
    assert.match(outcome(current, { kind: "holdVersion" }), /already been raised/);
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
    sim.survey = { readers: [{ name: "f1", version: 2 }], requiredVersion: 0 };
    sim.admin(release);
    assertWaits(sim, /f1 runs 0.2/);
    assert.match(outcome(sim, force), /NOT_POSSIBLE.*f1 runs 0.2/);
    sim.survey = { readers: undefined, requiredVersion: 0 };
    assertWaits(sim, /cannot be listed/);
    sim.survey = { readers: [], requiredVersion: 0 };
    assertWaits(sim, /^$/);
    sim.survey = { readers: [{ name: "r9", version: 2 }], requiredVersion: protocolVersion };
    assertWaits(sim, /r9 runs 0.2/);
    sim.survey = { readers: [], requiredVersion: protocolVersion };
    awaitRaise(sim);
  });

  it("waits for an old node that is down even when forced, and rejects it after its removal", () => {
    const sim = cluster();
    const node = sim.startNode("n2", { oldVersion: 2 });
    sim.admin(release);
    assertWaits(sim, /n2 runs 0.2/);
    node.mute = true;
    assertWaits(sim, /n2 is down/);
    assert.match(outcome(sim, force), /NOT_POSSIBLE.*may still run 0.2.*foreshard remove n2/);
    assertWaits(sim, /n2 is down/);
    assert.equal(outcome(sim, { kind: "removeNode", node: "n2" }), "done");
    awaitRaise(sim);
    node.mute = false;
    sim.pass(2000);
    assert.equal(sim.view().nodes.get("n2"), undefined);
    const notes = sim.view().incidents.map(({ note }) => note);
    assert.deepEqual(notes, ["node n2 runs Foreshard 0.2, but the cluster version is 5; upgrade it to 0.5 or newer"]);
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

  it("is raised once, with all settings, after a leader crash at each append of the raise", () => {
    for (let appends = 1, wasComplete = false; !wasComplete; appends++) {
      const sim = cluster();
      const before = settingsOf(sim.view());
      sim.admin(release);
      const crashAt = sim.appends.length + appends;
      while (sim.appends.length < crashAt) sim.pass(1);
      sim.kill("c1");
      wasComplete = sim.view().clusterVersion === protocolVersion;
      sim.startMember("c2");
      awaitRaise(sim);
      assert.deepEqual(settingsOf(sim.view()), before);
      assert.equal(sim.view().legacyTexts.size, 0);
      assert.equal(sim.ledgerEvents().filter(({ kind }) => kind === "clusterVersionRaised").length, 1);
    }
  });

  it("reports corrupt settings, and discards them only when forced", () => {
    const sim = cluster();
    appendToLedger(sim, { kind: "logStreamSeen", group: 2 ** 32 + 1024, created: "{" });
    sim.pass(1000);
    sim.admin(release);
    assertWaits(sim, /table users is closed/);
    assert.equal(sim.view().incidents.at(-1)?.subtype, "settingsUnreadable");
    assert.match(outcome(sim, { kind: "listIndexes", table: "users" }), /cannot be decoded/);
    assert.match(outcome(sim, index("more")), /cannot be decoded/);
    sim.admin(force);
    awaitRaise(sim);
    assert.equal(outcome(sim, index("more")), "done");
  });

  it("rejects a drop from a router of release 0.2, which has not drained the table", () => {
    const sim = cluster();
    assert.match(outcome(sim, { kind: "dropTable", name: "users" }), /upgrade all routers/);
    assert.equal(outcome(sim, { kind: "dropTable", name: "users", force: true }), "done");
  });

  it("stops a process that is older than the ledger", () => {
    const sim = cluster(false);
    appendToLedger(sim, { kind: "clusterVersionRaised", version: 6 }, { kind: "unknown" } as never);
    assert.throws(() => sim.pass(10), /cluster version is 6; upgrade it to 0.6/);
  });
});

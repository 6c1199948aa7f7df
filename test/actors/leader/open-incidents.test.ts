// Stalled work raises one incident with its reason, and open incidents end with their condition.

import assert from "node:assert/strict";
import { maxOpenStallsPerKind, stalledAfterMs } from "../../../actors/leader/open-incidents.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { type Incident, isOpen } from "../../../src/control/ledger/incidents.js";
import { createTable, Sim } from "./world.js";

const stallMs = stalledAfterMs.copyStalled + 3000;

function cluster({ fragments = 1 } = {}) {
  const sim = new Sim();
  sim.startMember("c1");
  const [n1, n2] = [sim.startNode("n1"), sim.startNode("n2")];
  sim.pass(3000);
  assert.ok("done" in sim.admin(createTable("users", fragments, 2)));
  sim.pass(1000);
  const [{ id, primary: name } = assert.fail()] = sim.view().fragments.values();
  const [primary, follower] = name === "n1" ? [n1, n2] : [n2, n1];
  return {
    ...{ sim, id, primary, follower },
    copying: (chunks: number, problem = "n9 did not answer") =>
      follower.odd.set(id, { state: "copying", transfer: { chunks, problem } }),
    openAfter(ms: number): string[] {
      sim.pass(ms);
      return sim
        .view()
        .incidents.filter(isOpen)
        .map(({ note }) => note);
    },
    refuse(what: Incident["what"]): void {
      const incidents = [{ node: name, what, outcome: "refused", fragments: [id], note: what }];
      const sender = {
        node: name,
        incarnation: primary.incarnation,
        protocolVersion: sim.view().clusterVersion,
        ...primary.shape,
      };
      const beat = { kind: "heartbeat", ...sender, viewSeq: sim.view().seq, statuses: [], all: false, leaving: false };
      sim.pass(500);
      sim.request(subjects.heartbeat(0), { ...beat, incidents }, () => undefined);
    },
  };
}

describe("leader: open incidents", () => {
  it("report a stalled copy once, with its latest reason, until it advances", () => {
    const { sim, copying, openAfter } = cluster();
    copying(3);
    assert.deepEqual(openAfter(stallMs / 2), []);
    assert.match(openAfter(stallMs / 2).join(), /^the copy of users.* stalled.* n9 .*$/);
    copying(3, "the disk is nearly full");
    assert.match(openAfter(stallMs).join(), /nearly full$/);
    copying(4);
    assert.deepEqual(openAfter(2000), []);
    assert.deepEqual(
      sim.view().incidents.map(({ what }) => what),
      ["copyStalled"],
    );
  });

  it("tolerate a slow copy and one restart, but not a copy that keeps restarting", () => {
    const { copying, openAfter } = cluster();
    const openCounts = [50, 1, 2, 3, 4, 1, 2, 3, 4].map((chunks) => {
      copying(chunks);
      return openAfter(12_000).length;
    });
    assert.deepEqual(openCounts, [0, 0, 0, 0, 0, 0, 1, 1, 1]);
  });

  it("are neither ended nor repeated by a new leader", () => {
    const { sim, follower, copying, openAfter } = cluster();
    copying(0);
    sim.pass(stallMs);
    const { incidents } = sim.view();
    sim.kill("c1");
    sim.startMember("c2");
    assert.equal(openAfter(stallMs + 5000).length, 1);
    assert.deepEqual([sim.view().leader, sim.view().incidents], ["c2", incidents]);
    follower.odd.clear();
    assert.deepEqual(openAfter(2000), []);
  });

  it("are bounded, and end when the table is dropped", () => {
    const { sim, follower, openAfter } = cluster({ fragments: maxOpenStallsPerKind + 4 });
    for (const id of sim.view().fragments.keys()) follower.odd.set(id, { transfer: { chunks: 0 } });
    assert.equal(openAfter(stallMs + 8000).length, maxOpenStallsPerKind);
    assert.ok("done" in sim.admin({ kind: "dropTable", name: "users" }));
    assert.deepEqual(openAfter(8000), []);
  });

  it("report an index build that does not advance", () => {
    const { sim, openAfter } = cluster();
    assert.ok(
      "done" in sim.admin({ kind: "createIndex", table: "users", name: "by-mail", fields: ["mail"], unique: "table" }),
    );
    assert.match(openAfter(stallMs).join(), /by-mail/);
    assert.ok("done" in sim.admin({ kind: "dropIndex", table: "users", name: "by-mail" }));
    assert.deepEqual(openAfter(2000), []);
  });

  it("report a backup that is stuck or silent, but not its long first copy", () => {
    const { sim, openAfter } = cluster();
    const reportRepeatedly = (coveredUntilMs: number, times: number, problem?: string): string => {
      const progress = { name: "nightly", oldestMs: 1, coveredUntilMs, gaps: [], ...(problem && { problem }) };
      for (let n = 0; n < times; n++) {
        assert.ok("done" in sim.admin({ kind: "reportBackup", progress }));
        sim.pass(10_000);
      }
      return openAfter(0).join();
    };
    assert.equal(reportRepeatedly(1, 7), "");
    assert.match(reportRepeatedly(2, 7, "users is unavailable"), /nightly.* stalled.* users.* unavailable$/);
    assert.equal(reportRepeatedly(3, 1), "");
    assert.match(openAfter(stalledAfterMs.backupStalled).join(), /stopped reporting$/);
  });

  it("end a refusal when the fragment serves, and accept the same refusal again", () => {
    const { id, primary, refuse, openAfter } = cluster();
    for (let round = 0; round < 2; round++) {
      primary.odd.set(id, { state: "opening" });
      refuse("logGap");
      assert.deepEqual(openAfter(2000), ["logGap"]);
      primary.odd.clear();
      assert.deepEqual(openAfter(2000), []);
    }
  });

  it("end a divergence only after a replica has returned and a new comparison agrees", () => {
    const { sim, primary, follower, refuse, openAfter } = cluster();
    const agreeing = primary.compare;
    primary.compare = (_, lsn) => ({ lsn, agree: [primary.id], differ: [{ node: follower.id, from: "", to: "" }] });
    refuse("replicaDiverged");
    assert.deepEqual(openAfter(5000), ["replicaDiverged"]);
    primary.compare = agreeing;
    follower.alive = false;
    sim.startNode(follower.id, { storeId: "new disk" });
    assert.deepEqual(openAfter(10_000), []);
  });
});

// Tests elections: one leader at a time, increasing terms, fencing of deposed leaders (I8) and non-overlapping leases.

import assert from "node:assert/strict";
import { createLeader, type LeaderMessage } from "../../../actors/leader.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { streams } from "../../../src/base/names/subjects.js";
import { decodeLeaseRecord } from "../../../src/control/ledger/lease-record.js";
import { testHash } from "../../hash.js";
import { createTable, Sim, timing } from "./world.js";

describe("leader election", () => {
  it("elects one of two candidates on an empty ledger and records the cluster", () => {
    const sim = new Sim();
    sim.startMember("c1");
    sim.startMember("c2");
    const tookMs = sim.until("a leader", () => sim.elected().length > 0);
    assert.ok(tookMs < 500, `took ${tookMs} ms`);
    sim.pass(5000);
    assert.equal(sim.elected().length, 1);
    assert.equal(sim.ledgerEvents().filter(({ kind }) => kind === "clusterCreated").length, 1);
    assert.equal(sim.view().term, 1);
    assert.equal(sim.view().logGroups, 16);
  });

  it("polls the lease again as soon as the ledger is loaded", () => {
    const shape = { partition: 0, partitions: 1, logGroups: 16, snapshotEvery: 1000, logRetainBytes: 1e9 };
    const leader = createLeader({ member: "c1", incarnation: "i", timing, ...shape }, { hash: testHash });
    const step = (message: LeaderMessage) =>
      leader
        .step(message, { nowMs: 0, wallMs: 0, random: seededRandom(1) })
        .flatMap((effect) => (effect.kind === "readLog" ? [effect] : []));
    const [ledger, lease, ...more] = step({ kind: "start" });
    assert.ok(ledger !== undefined && lease !== undefined && more.length === 0);
    assert.deepEqual([ledger.log.stream, lease.log.stream], [streams.snapshot(0), streams.lease]);
    const none = { kind: "none" } as const;
    assert.deepEqual(step({ kind: "logRead", ticket: lease.ticket, outcome: none }), []);
    const again = step({ kind: "logRead", ticket: ledger.ticket, outcome: none });
    assert.deepEqual(
      again.map(({ log }) => log.stream),
      [streams.lease],
    );
  });

  for (const seed of [1, 2, 3, 4, 5]) {
    it(`replaces a silent leader only after its lease, with a higher term (seed ${seed})`, () => {
      const sim = new Sim({ seed });
      sim.startMember("c1");
      sim.startMember("c2");
      sim.until("a leader", () => sim.elected().length === 1);
      sim.pass(1000);
      const [first] = sim.elected();
      const held = sim.host(first ?? "");
      const lastRenewalMs = sim.nowMs - timing.leaderRenewMs;
      held.dead = true;
      sim.until("a second leader", () => sim.elected().length === 2);
      assert.notEqual(sim.elected()[1], first);
      assert.equal(sim.view().term, 2);
      assert.ok(sim.nowMs >= lastRenewalMs + timing.leaderLeaseMs, "took over before the lease could have run out");
      assert.ok(sim.nowMs <= lastRenewalMs + 2 * timing.leaderLeaseMs + timing.leaderRenewMs);
    });
  }

  it("polls the lease only while its renewals are not delivered", () => {
    const sim = new Sim();
    const hosts = [sim.startMember("c1"), sim.startMember("c2")];
    sim.until("a leader", () => sim.elected().length === 1);
    sim.pass(2000);
    const pollsWithin = (ms: number): number => {
      sim.reads.length = 0;
      sim.pass(ms);
      return sim.reads.filter((stream) => stream === streams.lease).length;
    };
    assert.deepEqual(
      hosts.filter(({ follows }) => follows.has(streams.lease)).map(({ member }) => member === sim.elected()[0]),
      [false],
    );
    assert.equal(pollsWithin(10_000), 0);
    for (const { follows } of hosts) follows.delete(streams.lease);
    assert.ok(pollsWithin(10_000) >= 10_000 / timing.leaderRenewMs - 3);
    assert.equal(sim.elected().length, 1);
    sim.kill(sim.elected()[0] ?? "");
    const tookMs = sim.until("a second leader", () => sim.elected().length === 2);
    assert.ok(tookMs <= timing.leaderLeaseMs + 1.5 * timing.leaderRenewMs, `took ${tookMs} ms`);
  });

  it("takes over at once when the leader's exit was seen, and only of that process", () => {
    const sim = new Sim();
    const hosts = [sim.startMember("c1"), sim.startMember("c2")];
    sim.until("a leader", () => sim.elected().length === 1);
    sim.pass(500);
    const leader = hosts.find(({ member }) => member === sim.elected()[0]);
    assert.ok(leader !== undefined);
    sim.hostDied(leader.member, "another process");
    sim.pass(1000);
    assert.equal(sim.elected().length, 1);
    leader.dead = true;
    sim.hostDied(leader.member, leader.incarnation);
    const tookMs = sim.until("a second leader", () => sim.elected().length === 2);
    assert.ok(tookMs < timing.leaderLeaseMs / 2, `took ${tookMs} ms`);
  });

  it("marks only silent nodes down after an election that took longer than their lease", () => {
    const sim = new Sim();
    for (const member of ["c1", "c2"]) sim.startMember(member);
    const nodes = ["n1", "n2", "n3"].map((id) => sim.startNode(id));
    sim.until("leases", () => nodes.every((node) => node.holdsLease()));
    sim.ledgerDelayMs = 2 * timing.nodeLeaseMs;
    for (const node of nodes.slice(2)) node.alive = false;
    sim.kill(sim.elected()[0] ?? "");
    sim.until("a second leader", () => sim.elected().length === 2);
    sim.ledgerDelayMs = 0;
    sim.pass(5 * timing.nodeLeaseMs);
    assert.deepEqual(
      sim.ledgerEvents().flatMap((event) => (event.kind === "nodeDown" ? [event.node] : [])),
      ["n3"],
    );
  });

  it("releases the lease on a graceful stop", () => {
    const sim = new Sim();
    sim.startMember("c1");
    sim.startMember("c2");
    sim.until("a leader", () => sim.elected().length === 1);
    sim.pass(500);
    sim.host(sim.elected()[0] ?? "").deliver({ kind: "stop" });
    const tookMs = sim.until("a second leader", () => sim.elected().length === 2);
    assert.ok(tookMs < timing.leaderLeaseMs / 2, `took ${tookMs} ms`);
    sim.pass(3000);
    assert.equal(sim.elected().length, 2);
  });

  it("rejects a deposed leader's append (I8) and reports that to its clients", () => {
    const sim = new Sim();
    sim.startMember("c1");
    sim.startMember("c2");
    sim.startNode("n1");
    sim.until("a node", () => sim.view().nodes.get("n1")?.state === "up");
    const [first] = sim.elected();
    const deposed = sim.host(first ?? "");
    // The leader is paused with a command in its mailbox, and resumes after another leader was elected.
    deposed.paused = true;
    const answers: { readonly member: string; readonly body: unknown }[] = [];
    sim.request("foreshard.control.0.admin", createTable("ghosts"), (body, member) => answers.push({ body, member }));
    sim.until("a second leader", () => sim.elected().length === 2);
    const before = sim.view().seq;
    deposed.resume();
    sim.pass(2000);
    assert.equal(sim.elected().length, 2);
    const written = sim.ledger().filter(({ seq, record }) => seq > before && record.member === deposed.member);
    assert.deepEqual(written, []);
    assert.ok(!answers.some(({ member }) => member === deposed.member), "a deposed leader said something was done");
  });

  it("fences an append that was in flight when the next leader was elected", () => {
    const sim = new Sim();
    sim.startMember("c1");
    sim.startMember("c2");
    sim.startNode("n1");
    sim.until("a node", () => sim.view().nodes.get("n1")?.state === "up");
    const ledger = sim.streams.at(streams.ledger(0));
    const stale = ledger.records.at(-1);
    assert.ok(stale !== undefined);
    sim.kill(sim.elected()[0] ?? "");
    sim.until("a second leader", () => sim.elected().length === 2);
    const late = sim.streams.append(streams.ledger(0), stale.subject, stale.bytes, stale.seq);
    assert.equal(late.kind, "refused");
  });

  it("does not mistake a record that arrives after it has read the ledger's end for a truncation", () => {
    const sim = new Sim();
    sim.startMember("c1");
    sim.startNode("n1");
    sim.until("a node", () => sim.view().nodes.get("n1")?.state === "up");
    const successor = sim.startMember("c2");
    sim.pass(1000);
    const ledger = streams.ledger(0);
    const [append, read] = [sim.streams.append.bind(sim.streams), sim.streams.read.bind(sim.streams)];
    let inFlight: (() => void) | undefined;
    sim.streams.append = (stream, ...rest) => {
      if (stream !== ledger) return append(stream, ...rest);
      sim.streams.append = append;
      sim.kill("c1");
      inFlight = () => assert.equal(append(stream, ...rest).kind, "stored");
      return { kind: "unknown" };
    };
    sim.streams.read = (stream, ...rest) => {
      const outcome = read(stream, ...rest);
      if (stream !== ledger || inFlight === undefined) return outcome;
      sim.streams.read = read;
      inFlight();
      successor.pump(ledger);
      return outcome;
    };
    sim.request("foreshard.control.0.admin", createTable(), () => undefined);
    sim.until("a second leader", () => sim.elected().includes("c2"));
    sim.pass(2000);
    assert.deepEqual(sim.view().incidents, []);
    assert.deepEqual(sim.elected(), ["c1", "c2"]);
    assert.equal(sim.view().tables.size, 1);
  });

  it("steps down when it cannot renew, before a successor can be elected", () => {
    const sim = new Sim();
    sim.startMember("c1");
    sim.startMember("c2");
    const node = sim.startNode("n1");
    sim.until("a lease", () => node.holdsLease());
    const leader = sim.host(sim.elected()[0] ?? "");
    leader.cut = true;
    const cutMs = sim.nowMs;
    sim.until("it steps down", () =>
      sim.lines.some(({ event, member }) => event === "leaderLeft" && member === leader.member),
    );
    assert.ok(sim.nowMs - cutMs <= timing.leaderLeaseMs - timing.leaseMarginMs);
    sim.until("a second leader", () => sim.elected().length === 2);
    leader.cut = false;
    sim.pass(4000);
    assert.equal(sim.elected().length, 2, "the first came back and disturbed the second");
  });

  it("continues in a new term when it finds its own lease record", () => {
    const sim = new Sim();
    const host = sim.startMember("c1");
    sim.until("a leader", () => sim.elected().length === 1);
    host.paused = true;
    sim.pass(4000);
    host.resume();
    sim.until("it leads again", () => sim.elected().length === 2, 1000);
    const lease = sim.streams.at(streams.lease).records.at(-1);
    const record = decodeLeaseRecord(lease?.bytes ?? new Uint8Array(0));
    assert.ok(record.ok && record.value.term === sim.view().term);
  });

  it("splits two partitions over two members", () => {
    const leaders = [0, 1].map((partition) => {
      const sim = new Sim({ partition, partitions: 2 });
      sim.startMember("c1");
      sim.startMember("c2");
      sim.until("a leader", () => sim.elected().length === 1);
      return sim.elected()[0];
    });
    assert.deepEqual(leaders, ["c2", "c1"]);
  });

  it("starts from a snapshot when the ledger before it is gone", () => {
    const sim = new Sim({ snapshotEvery: 5 });
    sim.startMember("c1");
    sim.startNode("n1");
    sim.until("a node", () => sim.view().nodes.get("n1")?.state === "up");
    assert.ok("done" in sim.admin(createTable()));
    sim.pass(2000);
    assert.ok(sim.streams.at(streams.snapshot(0)).records.length > 0);
    const ledger = sim.streams.at(streams.ledger(0));
    ledger.records = ledger.records.slice(-1);
    sim.kill("c1");
    sim.startMember("c2");
    sim.until("a leader", () => sim.elected().includes("c2"));
    const answer = sim.admin(createTable());
    assert.ok("fault" in answer && answer.fault.code === "TABLE_EXISTS");
  });

  it("continues at a higher sequence after the ledger is truncated", () => {
    const sim = new Sim();
    sim.startMember("c1");
    sim.startMember("c2");
    sim.startNode("n1");
    sim.until("a node", () => sim.view().nodes.get("n1")?.state === "up");
    assert.ok("done" in sim.admin(createTable()));
    sim.pass(1000);
    const ledger = sim.streams.at(streams.ledger(0));
    const lostSeq = ledger.lastSeq;
    ledger.records = ledger.records.slice(0, 2);
    ledger.lastSeq = 2;
    const overtaken = sim.admin(createTable("more"));
    assert.ok("fault" in overtaken && overtaken.fault.code === "NOT_LEADER", JSON.stringify(overtaken));
    sim.until("the ledger goes on", () => (ledger.records.at(-1)?.seq ?? 0) > lostSeq);
    sim.pass(1000);
    const again = sim.admin(createTable());
    assert.ok("fault" in again && again.fault.code === "TABLE_EXISTS", JSON.stringify(again));
    // The other member saw the ledger before its truncation, and can still take over.
    sim.kill(sim.elected().at(-1) ?? "");
    sim.until("the other leads", () => sim.lines.filter(({ event }) => event === "leaderElected").length >= 3);
    const later = sim.admin(createTable());
    assert.ok("fault" in later && later.fault.code === "TABLE_EXISTS", JSON.stringify(later));
  });

  for (const isStored of [false, true])
    it(`keeps a successor's records after a repair whose snapshot was ${isStored ? "stored" : "lost"}`, () => {
      const sim = new Sim();
      const complete = sim.startMember("c1");
      const node = sim.startNode("n1");
      sim.until("a lease", () => node.holdsLease());
      assert.ok("done" in sim.admin(createTable()));
      sim.pass(1000);
      const ledger = sim.streams.at(streams.ledger(0));
      ledger.records.splice(-2, 1);
      const snapshots = sim.streams.at(streams.snapshot(0));
      snapshots.records = [];
      complete.paused = true;

      const repairer = sim.startMember("c2");
      const append = sim.streams.append.bind(sim.streams);
      sim.streams.append = (stream, ...rest) => {
        if (stream !== streams.snapshot(0)) return append(stream, ...rest);
        sim.streams.append = append;
        repairer.cut = true;
        if (isStored) append(stream, ...rest);
        return { kind: "unknown" };
      };
      sim.until("the repair is interrupted", () => repairer.cut);
      const leaders = () => sim.lines.filter(({ event }) => event === "leaderElected").map(({ member }) => member);
      sim.pass(2000);
      repairer.cut = false;
      repairer.paused = true;
      // A member that starts now finds the snapshot, if there is one.
      const next = isStored ? sim.startMember("c3") : repairer;
      sim.pass(20);
      next.paused = true;
      complete.resume();
      sim.until("the first leads again", () => leaders().length === 2);
      sim.pass(2000);
      assert.ok("done" in sim.admin(createTable("later")));
      next.resume();
      sim.pass(2000);
      sim.kill("c1");
      sim.until("another leads", () => leaders().at(-1) === next.member);
      const again = sim.admin(createTable("later"));
      assert.ok("fault" in again && again.fault.code === "TABLE_EXISTS", JSON.stringify(again));
    });

  it("skips an unreadable record and reports an incident", () => {
    const sim = new Sim();
    sim.startMember("c1");
    sim.startNode("n1");
    sim.until("a node", () => sim.view().nodes.get("n1")?.state === "up");
    assert.ok("done" in sim.admin(createTable()));
    sim.pass(1000);
    const ledger = sim.streams.at(streams.ledger(0));
    const lost = ledger.records.find(({ seq }) => seq === 3);
    assert.ok(lost !== undefined && ledger.lastSeq > 4);
    ledger.records = ledger.records.filter((record) => record !== lost);
    sim.streams.at(streams.snapshot(0)).records = [];
    sim.kill("c1");
    sim.startMember("c2");
    sim.until("a leader", () => sim.elected().includes("c2"));
    sim.until("the loss is reported", () =>
      sim.view().incidents.some(({ what, node }) => what === "logRegressed" && node === "c2"),
    );
    sim.until("a snapshot from beyond", () => sim.streams.at(streams.snapshot(0)).records.length > 0);
  });
});

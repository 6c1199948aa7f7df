// A drop that commits long after its table was drained does not undo transactions that began in the meantime.

import assert from "node:assert/strict";
import { isFields } from "../../../src/base/kernel/fields.js";
import { SimulatedCluster } from "./simulated-cluster.js";

describe("a drop that is delayed after the drain", function () {
  this.timeout(120_000);
  let cluster: SimulatedCluster;
  const ops = ["home", "other"].map((table) => ({ table, op: "put", key: "k", doc: {} }));

  beforeEach(() => {
    cluster = new SimulatedCluster();
    for (const { table } of ops) cluster.create(table);
  });
  afterEach(() => cluster.world.close());

  /** Holds back matching calls until `release`. */
  function gate<Args extends unknown[]>(call: (...args: Args) => void, matches: (...args: Args) => boolean) {
    const held: Args[] = [];
    let isOpen = false;
    return {
      call(...args: Args): void {
        if (!isOpen && matches(...args)) held.push(args);
        else call(...args);
      },
      release(): void {
        assert.ok(held.length > 0, "no drop was delayed");
        isOpen = true;
        for (const args of held) call(...args);
        cluster.pass(500);
      },
    };
  }

  function delayRequest(): () => void {
    const { network } = cluster.world;
    const { call, release } = gate(
      network.ask.bind(network),
      (...[, , body]) => isFields(body) && body.kind === "dropTable",
    );
    network.ask = call;
    return release;
  }

  function dropAndKillRouter(): void {
    cluster.send("_cluster", "dropTable", { name: "home" });
    cluster.pass(200);
    for (const seat of cluster.world.seatsOf("router")) cluster.world.crash(seat, "by the test");
  }

  function assertCommitSurvives(release: () => void): void {
    cluster.loses = (phase) => phase.kind === "end" && phase.committed;
    cluster.ok("_cluster", "transact", { ops });
    release();
    cluster.killRouter();
    assert.notEqual(cluster.get("other", "k"), null);
  }

  it("is rejected once transactions have resumed", () => {
    const release = delayRequest();
    dropAndKillRouter();
    assertCommitSurvives(release);
  });

  it("is rejected when a restart has made the primary forget the pause", () => {
    const release = delayRequest();
    dropAndKillRouter();
    for (const seat of cluster.world.seatsOf("node")) cluster.world.crash(seat, "by the test");
    assertCommitSurvives(release);
  });

  it("keeps transactions paused while the leader appends it", () => {
    const { log } = cluster.world;
    const { call, release } = gate(log.append.bind(log), (...[, , bytes]) =>
      Buffer.from(bytes).includes("tableDropped"),
    );
    log.append = call;
    dropAndKillRouter();
    cluster.loses = (phase) => phase.kind === "end" && phase.committed;
    const answer = cluster.send("_cluster", "transact", { ops, deadlineMs: 5000 })();
    release();
    assert.notEqual(answer.committed, true);
  });

  it("succeeds after another drain if its router is still there", () => {
    const release = delayRequest();
    const drop = cluster.send("_cluster", "dropTable", { name: "home" });
    cluster.pass(4000);
    release();
    assert.deepEqual(drop(), { dropped: "home" });
  });
});

import assert from "node:assert/strict";
import { isFields } from "../../../src/base/kernel/fields.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import { nodes, SmallCluster } from "../node/small-cluster.js";

describe("shard: a follower that applies the log slowly", () => {
  let cluster: SmallCluster;
  let fragment: number;
  let primary: string;
  let slow: string;
  let counts: { rows: number; logReads: number; chunks: number };

  function writeFor(ms: number, rowBytes: number, afterWrite?: () => void): void {
    const { clock } = cluster.world;
    for (const endMs = clock.nowMs + ms; clock.nowMs < endMs; cluster.pass(20)) {
      cluster.put("t", `k${counts.rows++}`, 0, { doc: { text: "x".repeat(rowBytes) } });
      afterWrite?.();
    }
  }
  const lag = (): number => (cluster.status(primary, fragment)?.lsn ?? 0) - (cluster.status(slow, fragment)?.lsn ?? 0);

  function assertCatchesUpCheaply(): void {
    cluster.world.log.slowConsumers.clear();
    cluster.untilRows(fragment, counts.rows);
    cluster.until("following", () => cluster.status(slow, fragment)?.state === "following");
    assert.ok(counts.logReads < 100, `${counts.logReads} log reads for ${counts.rows} records`);
    assert.deepEqual([counts.chunks, cluster.incidents()], [0, []]);
  }

  beforeEach(() => {
    cluster = new SmallCluster();
    cluster.createTable("t", []);
    ({ id: fragment, primary } = cluster.fragment("t"));
    slow = nodes.find((node) => node !== primary) ?? "";
    counts = { rows: 0, logReads: 0, chunks: 0 };
    cluster.onEffect = (host, effect) => {
      if (host === slow && effect.kind === "readLog" && effect.log.stream === streams.log(0)) counts.logReads++;
      if (effect.kind === "ask" && isFields(effect.body) && effect.body.kind === "copy") counts.chunks++;
    };
  });
  afterEach(() => cluster.close());

  it("slows the writer to its own rate without failing a write", () => {
    cluster.world.log.slowConsumers.set(slow, 80_000);
    writeFor(60_000, 16_000);
    const before = counts.rows;
    writeFor(40_000, 16_000);
    assert.ok(Math.abs(counts.rows - before - 200) < 40, `${counts.rows - before} rows in 40 s`);
    assert.ok(lag() < 70, `${lag()} records behind`);
    assertCatchesUpCheaply();
  });

  it("leaves its backlog to the subscription while bounded reads arrive", () => {
    cluster.world.log.slowConsumers.set(slow, 500);
    writeFor(40_000, 10, () => {
      const key = `k${Math.max(0, counts.rows - 20)}`;
      const reply = cluster.request(subjects.query("t", "get"), { key, level: "bounded", maxStaleMs: 100 });
      assert.equal(reply.fault, undefined);
      assert.ok(counts.rows < 20 || reply.row !== null);
    });
    assert.ok(lag() > 100, `${lag()} records behind`);
    assertCatchesUpCheaply();
  });

  it("leaves its backlog to the subscription when the primary changes", () => {
    cluster.world.log.slowConsumers.set(slow, 500);
    writeFor(15_000, 10);
    const to = nodes.find((node) => node !== primary && node !== slow);
    cluster.admin("move", { table: "t", fragment, to, strategy: "leader-only" });
    writeFor(15_000, 10);
    assert.equal(cluster.fragment("t").primary, to);
    assertCatchesUpCheaply();
  });

  it("takes part in a comparison of the replicas", () => {
    cluster.world.log.slowConsumers.set(slow, 1500);
    writeFor(62_000, 10);
    assert.ok(lag() > 200, `${lag()} records behind`);
    cluster.pass(15_000);
    assertCatchesUpCheaply();
    cluster.until("compared", () => cluster.status(primary, fragment)?.verified !== undefined);
    assert.equal(cluster.status(primary, fragment)?.verified?.agree.length, 3);
  });

  it("serves as primary without waiting for the subscription", () => {
    cluster.world.log.slowConsumers.set(slow, 100);
    writeFor(10_000, 10);
    cluster.admin("move", { table: "t", fragment, to: slow, strategy: "leader-only" });
    writeFor(5000, 10);
    assert.equal(cluster.status(slow, fragment)?.state, "serving");
    cluster.untilRows(fragment, counts.rows);
  });
});

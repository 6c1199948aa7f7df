import assert from "node:assert/strict";
import { fieldsOf } from "../../../../src/base/kernel/fields.js";
import { subjects } from "../../../../src/base/names/subjects.js";
import { nodes } from "../../node/small-cluster.js";
import { Outage } from "./outage.js";

function put(cluster: Outage, table: string, options: object = {}): number | string {
  const { version, fault } = cluster.request(subjects.query(table, "put"), { key: "row", doc: {}, ...options });
  return fault === undefined ? Number(version) : String(fieldsOf(fault).code);
}

/** Writes one row several times, and returns its last version. */
function rewrite(cluster: Outage, table: string): number {
  const versions = Array.from({ length: 10 }, () => put(cluster, table));
  assert.ok(versions.every(Number.isSafeInteger), versions.join());
  return Number(versions.at(-1));
}

function recoverWithout(cluster: Outage, lost: string): void {
  cluster.stop("crash");
  cluster.loseNats();
  cluster.start("c1", "r1", ...nodes.filter((node) => node !== lost));
  cluster.untilState("waiting");
  cluster.admin("recover", { from: "nodes" });
}

describe("row versions after a forced recovery", () => {
  it("exceed those of the lost writes, even if the recovery itself is lost", () => {
    const cluster = new Outage();
    cluster.fill("orders", 3);
    cluster.pass(2000);
    cluster.stop("cleanly", "n1", "n2");
    cluster.pass(3000);
    const first = rewrite(cluster, "orders");
    for (const survivor of ["n1", "n2"]) {
      const lost = survivor === "n1" ? first : rewrite(cluster, "orders");
      cluster.stop("crash");
      cluster.loseNats();
      cluster.start("c1", "r1", survivor);
      cluster.untilState("waiting");
      cluster.admin("recover", { from: "nodes" });
      cluster.untilState("intact");
      cluster.pass(2000);
      assert.ok(Number(put(cluster, "orders")) > lost, `on ${survivor}`);
      assert.equal(put(cluster, "orders", { ifVersion: lost }), "CONFLICT");
    }
  });

  it("exceed those of a lost table that is created again", () => {
    const cluster = new Outage();
    cluster.fill("orders", 3);
    cluster.pass(500);
    cluster.stop("cleanly", "n1", "n2");
    cluster.pass(3000);
    cluster.fill("salaries", 0, 1);
    const lost = rewrite(cluster, "salaries");
    recoverWithout(cluster, "n3");
    cluster.assertRecovered(["orders"]);
    cluster.admin("createTable", { name: "salaries", partitioning: "range", key: { partition: "string" } });
    assert.ok(Number(put(cluster, "salaries")) > lost);
  });
});

describe("an unfinished range update", () => {
  for (const isForced of [false, true])
    it(isForced ? "is not continued after a forced recovery" : "continues after a recovery without loss", () => {
      const cluster = new Outage();
      cluster.fill("orders", 6);
      const body = { all: true, change: { n: { add: 1 } }, requestId: "raise", limit: 2 };
      const step = () => cluster.request(subjects.query("orders", "updateRange"), body);
      assert.equal(step().updated, 2);
      cluster.pass(2000);
      cluster.stop("cleanly");
      cluster.loseNats();
      if (isForced) recoverWithout(cluster, "n3");
      else cluster.start();
      cluster.untilState("intact");
      cluster.pass(2000);
      const { updated, fault } = step();
      if (isForced) assert.match(String(fieldsOf(fault).message), /^a recovery was forced.*new requestId/);
      else assert.equal(updated, 4);
    });
});

describe("a node that is stopped cleanly after a crash", () => {
  for (const hasReplayed of [false, true])
    it(`counts as complete ${hasReplayed ? "once" : "only once"} it has replayed the log`, () => {
      const cluster = new Outage();
      cluster.fill("orders", 3);
      cluster.pass(2000);
      cluster.fill("orders", 3);
      cluster.stop("crash");
      cluster.start();
      const stop = { kind: "stop", leave: false, withinMs: 0 };
      const started = new Set<string>();
      cluster.onEffect = (host, effect) => {
        if (effect.kind !== "spawn" || hasReplayed || !nodes.some((node) => node === host) || started.has(host)) return;
        started.add(host);
        cluster.world.seats.find(({ name }) => name === host)?.host?.kernel.deliver("node", stop);
      };
      if (hasReplayed) cluster.pass(6000);
      else cluster.until("all nodes have started a replica", () => started.size === nodes.length);
      cluster.stop("cleanly");
      cluster.onEffect = () => undefined;
      cluster.loseNats();
      cluster.start();
      if (hasReplayed) cluster.assertRecovered();
      else assert.match(cluster.untilState("waiting").risks.join(), /did not stop cleanly: n1, n2, n3$/);
    });
});

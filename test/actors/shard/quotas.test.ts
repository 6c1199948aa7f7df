// Storage quotas with transactions, on three primaries on separate nodes.

import assert from "node:assert/strict";
import type { Quota } from "../../../src/control/quota/quota.js";
import { usageOf } from "../../../src/control/quota/reservations.js";
import { QuotaShares } from "../../../src/control/quota/shares.js";
import type { Op } from "../../../src/data/query/exec.js";
import { end, outcomeOf, prepare } from "./phases.js";
import { at, type Node, put, servingAlone, write } from "./replica-world.js";

const group = "acme";
const remove = (key: string): Op => write("delete", key, {}, `delete-${key}`);

class Cluster {
  readonly nodes = [servingAlone().n1, servingAlone().n1, servingAlone().n1] as const;
  private readonly shares = new QuotaShares(0);
  private readonly quotas = new Map<string, Quota>();

  /** Starts with the rows `k0` and `k1` on the first node. */
  constructor(private readonly keys: string) {
    this.nodes[0].exec(put("k0", 0), put("k1", 0));
  }

  setQuota(limits: Pick<Quota, "rows" | "bytes">): void {
    this.quotas.set(group, { group, keys: [this.keys], ...limits });
    for (const node of this.nodes) {
      node.services.quotas.declare([...this.quotas.values()]);
      node.tell({ kind: "pump" });
    }
  }

  pass(ms: number): void {
    for (let left = ms; left > 0; left -= 20)
      for (const [index, node] of this.nodes.entries()) {
        node.pass(20);
        const { quotas, reports } = node.services;
        const { stored, freeing } = usageOf(reports.quotaUsage);
        const { groups, marks } = quotas.report(stored, false, freeing);
        quotas.hear(this.shares.answer(`n${index}`, "i", groups, this.quotas, true, node.clockMs), marks, node.clockMs);
      }
  }

  run(node: Node, op: Op): string {
    const job = node.exec(op);
    this.pass(300);
    return outcomeOf(node, job);
  }

  used() {
    this.pass(40);
    const use = this.shares.useOf(group, 0);
    assert.ok(use !== undefined);
    return use;
  }
}

for (const keys of ["t", "t:k*"])
  describe(`shard: a quota on ${keys}`, () => {
    let cluster: Cluster;
    let a: Node;
    let b: Node;
    let c: Node;
    beforeEach(() => {
      cluster = new Cluster(keys);
      [a, b, c] = cluster.nodes;
    });

    it("lets transactions update and delete above the limit, and nothing more", () => {
      cluster.setQuota({ rows: 1, bytes: 1 });
      assert.equal(cluster.run(a, prepare(1, put("k0", 1), remove("k1"))), "held");
      assert.equal(cluster.run(a, end(1, true, put("k0", 1), remove("k1"))), "committed");
      assert.equal(cluster.run(b, prepare(2, put("k2", 1))), "NOT_POSSIBLE");
      assert.equal(cluster.used().rows, 1);
    });

    it("makes a prepare wait for quota, and reserves it until the outcome", () => {
      cluster.setQuota({ rows: 3 });
      assert.equal(cluster.run(b, prepare(1, put("k2", 1))), "held");
      assert.equal(cluster.run(c, prepare(2, put("k3", 1))), "NOT_POSSIBLE");
      cluster.run(b, end(1, false, put("k2", 1)));
      assert.equal(cluster.run(c, prepare(3, put("k3", 1))), "held");
      cluster.setQuota({ rows: 1 });
      assert.equal(cluster.run(c, end(3, true, put("k3", 1))), "committed");
      assert.equal(cluster.used().rows, 3);
    });

    it("gives up waiting with a retryable error when the leader is silent", () => {
      cluster.setQuota({ rows: 3 });
      const job = b.exec(prepare(1, put("k2", 1)));
      b.pass(2000);
      assert.equal(outcomeOf(b, job), "UNAVAILABLE");
    });

    it("counts exactly when counting starts beside prepared transactions", () => {
      const [kept, undone] = [
        [put("k0", 1), put("k2", 1)],
        [remove("k1"), put("k3", 1), put("k4", 1)],
      ];
      a.exec(prepare(1, ...kept), prepare(2, ...undone));
      cluster.setQuota({ rows: 100 });
      assert.equal(cluster.used().rows, 4, "two rows and two reserved");
      a.assign(2, "n1", []);
      assert.equal(cluster.used().rows, 4, "in a new epoch");
      a.exec(end(1, true, ...kept), end(2, false, ...undone));
      const used = cluster.used();
      assert.equal(used.rows, 3);
      cluster.setQuota({ rows: 101 });
      assert.deepEqual(cluster.used(), used, "a recount agrees");
    });

    it("credits a transaction, once, with what it frees on another node", () => {
      cluster.setQuota({ rows: 2 });
      assert.equal(cluster.run(a, prepare(1, remove("k0"))), "held");
      const other = c.exec(prepare(2, put("k4", 1)));
      cluster.pass(300);
      assert.equal(outcomeOf(c, other), "waiting", "the delete may still abort");
      assert.equal(cluster.run(b, prepare(1, put("k2", 1))), "held");
      assert.equal(cluster.run(c, prepare(1, put("k3", 1))), "NOT_POSSIBLE");
      assert.equal(outcomeOf(c, other), "NOT_POSSIBLE");
      a.exec(end(1, true, remove("k0")));
      assert.equal(cluster.run(a, prepare(3, put("k5", 1))), "NOT_POSSIBLE");
      b.exec(end(1, true, put("k2", 1)));
      assert.equal(cluster.used().rows, 2);
    });

    it("lets a row get a TTL above the byte limit, and frees its quota on expiry", () => {
      cluster.setQuota({ bytes: 1 });
      const { bytes } = cluster.used();
      const touch = {
        act: "change",
        position: at("k0"),
        document: new Uint8Array(0),
        expiry: { afterMs: 500 },
      } as const;
      assert.equal(cluster.run(a, { op: "write", requestId: "touch", steps: [touch] }), "written");
      cluster.pass(12_000);
      assert.equal(cluster.used().bytes, bytes / 2);
    });

    it("revokes granted quota as soon as the limit is lowered", () => {
      cluster.setQuota({ rows: 1000 });
      cluster.pass(100);
      cluster.setQuota({ rows: 2 });
      assert.equal(cluster.run(b, prepare(1, put("k2", 1))), "NOT_POSSIBLE");
    });
  });

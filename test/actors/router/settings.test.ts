// Cluster settings, from a client's request to the ledger and back.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import type { BackupLine } from "../../../src/api/protocol/admin.js";
import { decodeLocations } from "../../../src/api/protocol/location-codec.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { maxBackupGaps, maxBackups } from "../../../src/control/ledger/backup-reports.js";
import { must } from "../../results.js";
import { SimulatedCluster } from "./simulated-cluster.js";

describe("cluster settings", function () {
  this.timeout(60_000);
  let cluster: SimulatedCluster;
  before(() => {
    cluster = new SimulatedCluster();
  });
  after(() => cluster.world.close());

  const ask = (op: string, body: Fields = {}): Fields => cluster.ok("_cluster", op, body);
  const refusal = (op: string, body: Fields): string => {
    const why = faultIn(cluster.send("_cluster", op, body)());
    return `${why?.code}: ${why?.message}`;
  };
  const backups = () => ask("backups").backups as readonly BackupLine[];

  it("distinguish a case-insensitive index, and show it to clients", () => {
    cluster.create("users", ["m"]);
    const index = { table: "users", fields: "email" };
    ask("createIndex", { ...index, name: "exact", caseInsensitive: false });
    ask("createIndex", { ...index, name: "folded", caseInsensitive: true });
    ask("createIndex", { ...index, name: "once", caseInsensitive: true, unique: true });
    assert.match(refusal("createIndex", { ...index, name: "folded" }), /^EXISTS/);
    const { tables } = must(decodeLocations(ask("view", { latest: true }).view));
    const seen = [ask("indexes", { table: "users" }), ask("table", { name: "users" }).table, tables[0]];
    for (const { indexes } of seen as { indexes: readonly Fields[] }[])
      assert.deepEqual(
        indexes.map(({ caseInsensitive }) => caseInsensitive),
        [undefined, true, true],
      );
  });

  it("explain an order, and suggest the index for it", () => {
    cluster.create("orders");
    const query = { table: "orders", orderBy: { field: "amount", direction: "desc" } };
    assert.deepEqual(ask("explain", query).suggestedIndex, { fields: ["amount"] });
    ask("createIndex", { table: "orders", name: "by-amount", fields: "amount" });
    cluster.pass(1500);
    assert.deepEqual(ask("explain", query).indexes, ["by-amount"]);
    assert.deepEqual(ask("explain", { table: "orders" }).indexes, []);
    assert.match(refusal("explain", { ...query, orderBy: { field: "amount", direction: "up" } }), /^BAD_REQUEST/);
  });

  it("keep a backup's last report through a restart of the leader, and its lag grows", () => {
    const gaps = Array.from({ length: 100 }, (_, at) => ({ fromMs: 10 * at + 1, toMs: 10 * at + 5 }));
    ask("reportBackup", { name: "/srv/b", coveredUntilMs: 2000, oldestMs: 0, gaps: [] });
    ask("reportBackup", { name: "/srv/b", coveredUntilMs: 3000, oldestMs: 0, gaps, problem: "x".repeat(5000) });
    const [first] = backups();
    cluster.pass(1000);
    for (const seat of cluster.world.seatsOf("control")) cluster.world.crash(seat, "by the test");
    const [later] = backups();
    assert.ok(first !== undefined && later !== undefined);
    assert.deepEqual([later.coveredUntilMs, later.reportedAtMs], [3000, first.reportedAtMs]);
    assert.ok(later.reportAgeMs >= 1000 && later.lagMs >= first.lagMs + 1000);
    assert.deepEqual(later.gaps, [{ fromMs: 1, toMs: 685 }, ...gaps.slice(1 - maxBackupGaps)]);
    ask("reportBackup", { name: "/srv/b", remove: true });
    assert.deepEqual(backups(), []);
  });

  it("reject incomplete backup reports, and too many backups", () => {
    const report = { coveredUntilMs: 1, oldestMs: 0 };
    assert.match(refusal("reportBackup", { name: "b" }), /^BAD_REQUEST.*or remove: true/);
    assert.match(refusal("reportBackup", { name: "b", ...report, remove: true }), /^BAD_REQUEST/);
    for (let at = 0; at < maxBackups; at++) ask("reportBackup", { name: `b${at}`, ...report });
    assert.match(refusal("reportBackup", { name: "more", ...report }), /^NOT_POSSIBLE.*remove/);
    ask("reportBackup", { name: "b0", ...report });
  });

  it("confirm a revocation only when every node has it or has lost its lease", () => {
    ask("revokeTenantCredentials", { tenant: "acme", id: "k1" });
    const { network } = cluster.world;
    const states = () => (ask("nodes").nodes as Fields[]).map(({ state }) => state);
    assert.deepEqual(states(), ["up", "up", "up"]);
    network.block("n1", "c1");
    ask("revokeTenantCredentials", { tenant: "acme" });
    assert.deepEqual(states(), ["down", "up", "up"]);
    network.heal();
  });
});

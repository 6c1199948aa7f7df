// A simulated cluster that can be stopped, have its NATS data replaced, and be started again.

import assert from "node:assert/strict";
import { type RecoveryStatus, recoveryAnswer } from "../../../../src/api/protocol/recovery-status.js";
import { type Fields, fieldsOf } from "../../../../src/base/kernel/fields.js";
import { subjects } from "../../../../src/base/names/subjects.js";
import { StoredView } from "../../../../src/control/ledger/stored-view.js";
import type { ClusterView } from "../../../../src/control/ledger/view.js";
import type { SimStore } from "../../../sim/store.js";
import type { Seat } from "../../../sim/world.js";
import { SmallCluster } from "../../node/small-cluster.js";

export class Outage extends SmallCluster {
  /** The acknowledged rows of each table. */
  private readonly written = new Map<string, string[]>();

  /** Stops the named hosts, or all. */
  stop(how: "cleanly" | "crash", ...names: readonly string[]): void {
    const seats = this.seats(names);
    const stop = { kind: "stop", leave: false, withinMs: 0 };
    const nodes = how === "cleanly" ? seats.filter(({ kind }) => kind === "node") : [];
    for (const { host } of nodes) host?.kernel.deliver("node", stop);
    this.until("the nodes stop", () => nodes.every(({ host }) => host?.kernel.has("node") !== true));
    for (const { store } of nodes) store?.flush();
    for (const seat of seats) this.world.restSeat(seat, "stopped");
    this.pass(100);
  }

  start(...names: readonly string[]): void {
    for (const seat of this.seats(names)) this.world.wakeSeat(seat);
  }

  loseNats(streams = /./): void {
    for (const name of this.world.log.streamNames()) if (streams.test(name)) this.world.log.recreate(name);
  }

  disk(node: string): SimStore {
    return this.seats([node])[0]?.store ?? assert.fail(node);
  }

  viewOn(node: string, partition = 0): ClusterView {
    return new StoredView(this.disk(node), partition).load() ?? assert.fail(`${node} has no view`);
  }

  /** Creates the table if necessary. */
  fill(table: string, rows: number, replicas = 3): void {
    if (!this.written.has(table))
      this.admin("createTable", { name: table, partitioning: "range", key: { partition: "string" }, replicas });
    const keys = this.written.get(table) ?? [];
    this.written.set(table, keys);
    for (let left = rows; left > 0; left--) {
      const key = `${keys.length % 10}-${table}-${keys.length}`;
      this.put(table, key, keys.length);
      keys.push(key);
    }
  }

  /** The keys of a table, or the code of the error. */
  scan(table: string): readonly unknown[] | string {
    const { rows, fault } = this.request(subjects.query(table, "scan"), { limit: 1000 });
    return fault === undefined ? (rows as Fields[]).map(({ key }) => key) : String(fieldsOf(fault).code);
  }

  untilState(wanted: RecoveryStatus["state"]): RecoveryStatus {
    let partitions: readonly RecoveryStatus[] = [];
    for (let tries = 0; tries < 10; tries++) {
      this.pass(2000);
      partitions =
        recoveryAnswer.safeParse(this.request(subjects.cluster("recovery"), { deadlineMs: 500 })).data?.partitions ??
        [];
      if (partitions[0] !== undefined && partitions.every(({ state }) => state === wanted)) return partitions[0];
    }
    assert.fail(`not ${wanted}: ${JSON.stringify(partitions)} ${this.world.thrown}`);
  }

  /** Checks that the tables hold exactly the acknowledged rows and accept writes. */
  assertRecovered(tables: readonly string[] = [...this.written.keys()]): void {
    this.untilState("intact");
    this.pass(2000);
    assert.ok(tables.length > 0);
    for (const table of tables) {
      assert.deepEqual(this.scan(table), this.written.get(table)?.toSorted());
      this.fill(table, 10);
    }
    assert.deepEqual(this.world.thrown, []);
  }

  private seats(names: readonly string[]): Seat[] {
    return this.world.seats.filter(({ name }) => names.length === 0 || names.includes(name));
  }
}

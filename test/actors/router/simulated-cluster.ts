// A simulated cluster of real actors in which a test can lose chosen phases of transactions.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import { decodeExec } from "../../../src/api/protocol/exec-codec.js";
import { defaultTiming } from "../../../src/base/config/limits.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { subjects } from "../../../src/base/names/subjects.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import type { Op } from "../../../src/data/query/exec.js";
import type { Phase } from "../../../src/data/query/phase.js";
import { realCast } from "../../sim/actors.js";
import type { CacheConditions } from "../../sim/cache.js";
import type { Cast, Shape } from "../../sim/cast.js";
import { followLedgers } from "../../sim/check/views.js";
import { witnessOf } from "../../sim/check/witness.js";
import { logServer } from "../../sim/log.js";
import { profileOf } from "../../sim/profile.js";
import { waitFor } from "../../sim/run.js";
import { Trace } from "../../sim/trace.js";
import { World } from "../../sim/world.js";
import { hash } from "./scripted-world.js";

export class SimulatedCluster {
  readonly world: World;
  readonly views: () => readonly ClusterView[];
  /** Messages with such a phase time out without reaching the node. */
  loses: (phase: Phase, fragment: number) => boolean = () => false;
  lost = 0;
  /** This many of the next scans are lost too. */
  scansToLose = 0;
  /** Sees each operation that is sent to a node. */
  onSent: (op: Op) => void = () => undefined;

  constructor(cast: Cast = realCast(hash), changes: Partial<Shape> = {}, cache?: CacheConditions) {
    const shape = {
      ...{ nodes: 3, routers: 1, control: 1, partitions: 1, logGroups: 2, timing: defaultTiming },
      ...{ copyBounds: profileOf(1).copy, snapshotEvery: 50, logRetainBytes: 1e8, logTailKept: 1000 },
      ...{ routerRequests: 60, ceilingQps: undefined },
      ...changes,
    };
    this.world = new World({ seed: 7, shape, cast, cache, trace: new Trace(undefined) });
    this.views = followLedgers(witnessOf(this.world.log), shape.partitions);
    const { network } = this.world;
    const ask = network.ask.bind(network);
    network.ask = (from, subject, body, timeoutMs, settle) => {
      const exec = decodeExec(body);
      if (exec.ok) for (const { ops } of exec.value.parts) ops.forEach(this.onSent);
      const isLost =
        exec.ok &&
        exec.value.parts.some(({ ops, fragment }) =>
          ops.some((op) => op.op === "write" && op.phase !== undefined && this.loses(op.phase, fragment)),
        );
      const isScanLost = this.scansToLose > 0 && exec.ok && exec.value.parts[0]?.ops[0]?.op === "scan";
      if (isScanLost) this.scansToLose--;
      if (!isLost && !isScanLost) return ask(from, subject, body, timeoutMs, settle);
      this.lost++;
      this.world.clock.after(timeoutMs, () => settle({ kind: "timeout" }));
    };
    network.nearest.set("u0", "r1");
    this.world.open();
    this.pass(3000);
  }

  pass(ms: number): void {
    waitFor(this.world, ms, () => false);
  }

  /** Sends a request; the result runs the cluster until it is answered. */
  send(table: string, op: string, body: Fields): () => Fields {
    let answer: Fields | undefined;
    const subject = table === "_cluster" ? subjects.cluster(op) : subjects.query(table, op);
    const attempt = (): void =>
      this.world.network.ask("u0", subject, { deadlineMs: 20_000, ...body }, 21_000, (outcome) => {
        if (outcome.kind === "nobody") this.world.clock.after(10, attempt);
        if (outcome.kind === "answer") answer = outcome.body as Fields;
      });
    attempt();
    return () => {
      waitFor(this.world, 30_000, () => answer !== undefined);
      return answer ?? assert.fail(`no answer to ${subject}`);
    };
  }

  ok(table: string, op: string, body: Fields): Fields {
    const answer = this.send(table, op, body)();
    assert.equal(faultIn(answer), undefined);
    return answer;
  }

  /** Sends a request to the second router, which cannot read the ledger from before `change` until a second later. */
  askLagging(change: () => void, table: string, op: string, body: Fields): Fields {
    const { network } = this.world;
    this.pass(100);
    network.block(logServer, "r2");
    try {
      change();
      network.nearest.set("u0", "r2");
      const reply = this.send(table, op, body);
      this.pass(1000);
      network.heal();
      return reply();
    } finally {
      network.heal();
      network.nearest.set("u0", "r1");
    }
  }

  create(name: string, splitAt: readonly string[] = []): readonly number[] {
    this.ok("_cluster", "createTable", { name, partitioning: "range", splitAt });
    return this.fragments(name);
  }

  fragments(name: string): readonly number[] {
    return (this.ok("_cluster", "table", { name }).fragments as { id: number }[]).map(({ id }) => id);
  }

  get(table: string, key: string): { readonly version: number; readonly doc: Fields } | null {
    return this.ok(table, "get", { key }).row as { version: number; doc: Fields } | null;
  }

  /** Kills the router, which restarts, and stops losing messages. */
  killRouter(): void {
    this.pass(200);
    assert.ok(this.lost > 0, "no message was lost");
    for (const seat of this.world.seatsOf("router")) this.world.crash(seat, "by the test");
    this.loses = () => false;
    this.ok("_cluster", "ping", {});
    this.pass(100);
  }
}

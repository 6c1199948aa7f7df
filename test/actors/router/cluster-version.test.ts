// Batches and unique indexes stay compatible with 0.2 processes until the cluster version is raised.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import { decodeExecReply, encodeExec } from "../../../src/api/protocol/exec-codec.js";
import { protocolVersion } from "../../../src/base/config/versions.js";
import type { Actor } from "../../../src/base/kernel/effect.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import { nullKeyValue } from "../../../src/data/legacy/null-claims.js";
import { freeFor, valueKeySchema } from "../../../src/data/query/claims.js";
import type { Op, OpResult } from "../../../src/data/query/exec.js";
import { positionOf } from "../../../src/data/table/key.js";
import { must } from "../../results.js";
import { realCast } from "../../sim/actors.js";
import { hash } from "./scripted-world.js";
import { SimulatedCluster } from "./simulated-cluster.js";

describe("writes before and after the cluster version is raised", function () {
  this.timeout(120_000);
  let cluster: SimulatedCluster;
  const codeOf = (...request: Parameters<SimulatedCluster["send"]>) => faultIn(cluster.send(...request)())?.code;
  const put = (key: string, n: number) => ({ op: "put", key, doc: { n } });

  let isLagging = false;

  /** Holds back the ledger's records while `isLagging` is set. */
  function lagging(actor: Actor): Actor {
    const step = actor.step.bind(actor);
    const held: Parameters<Actor["step"]>[0][] = [];
    return {
      ...actor,
      step(message, context) {
        if (!isLagging) return [...held.splice(0), message].flatMap((next) => step(next, context));
        if (fieldsOf(message).stream !== streams.ledger(0)) return step(message, context);
        held.push(message);
        return [];
      },
    };
  }

  beforeEach(() => {
    isLagging = false;
    const cast = realCast(hash);
    const held = { holdVersion: true };
    cluster = new SimulatedCluster({
      ...cast,
      node: (role, shape) => lagging(cast.node(role, shape)),
      router: (id, shape) => lagging(cast.router(id, shape)),
      leader: (role, shape) => cast.leader(role, { ...shape, ...held }),
    });
    cluster.create("t", ["m"]);
    cluster.ok("t", "put", { key: "old", doc: { n: null } });
    cluster.ok("_cluster", "createIndex", { table: "t", name: "by-n", fields: ["n"], unique: true });
    cluster.pass(3000);
  });
  afterEach(() => cluster.world.close());

  function raise(): void {
    cluster.ok("_cluster", "releaseVersion", {});
    for (let seconds = 0; cluster.ok("_cluster", "clusterVersion", {}).version !== protocolVersion; seconds++) {
      assert.ok(seconds < 60, "the version was not raised");
      cluster.pass(1000);
    }
    cluster.pass(200);
  }

  /** Sends an operation to the fragment's primary, as a client library does. */
  function exec(fragment: number, op: Op): OpResult | undefined {
    const results: OpResult[] = [];
    const body = encodeExec({ timeLeftMs: 500, parts: [{ fragment, epoch: 0, ops: [op] }] });
    for (const { name } of cluster.world.seatsOf("node"))
      cluster.world.network.ask("u0", subjects.exec(name), body, 500, (outcome) => {
        if (outcome.kind === "answer") results.push(...must(decodeExecReply(outcome.body)).results.flat());
      });
    cluster.pass(500);
    return results.find((result) => result.op !== "fault" || result.fault.code === "NOT_POSSIBLE");
  }

  it("rejects a new spanning batch until then, but repeats the reply to one that was applied", () => {
    const applied = { ops: [put("e", 1), put("a", 2), put("e", 3)], requestId: "applied", returnDoc: true };
    const spanning = { ops: [put("b", 4), put("x", 5)], requestId: "spanning" };
    const reply = cluster.ok("t", "batch", applied);
    const stored = applied.ops.map(({ key }) => cluster.get("t", key));
    assert.deepEqual(
      reply.rows,
      stored.map((row) => ({ version: row?.version, doc: row?.doc })),
    );
    cluster.ok("_cluster", "split", { table: "t", fragment: cluster.fragments("t")[0], at: "d" });
    assert.deepEqual(cluster.ok("t", "batch", applied), reply);
    assert.deepEqual([codeOf("t", "batch", spanning), cluster.get("t", "b")], ["SPANS_FRAGMENTS", null]);
    raise();
    assert.deepEqual(cluster.ok("t", "batch", applied), reply);
    cluster.ok("t", "batch", spanning);
  });

  it("gives no permanent error while the router and the nodes have not seen the raise", () => {
    isLagging = true;
    raise();
    const replies = [
      cluster.send("t", "batch", { ops: [put("b", 4), put("x", 5)] }),
      cluster.send("t", "insert", { key: "a", doc: { n: null } }),
      cluster.send("t", "batch", { ops: ["c", "d"].map((key) => ({ op: "put", key, doc: { n: null } })) }),
      cluster.send("_cluster", "view", { partition: 0, seq: Number.MAX_SAFE_INTEGER, skip: 0, latest: true }),
    ];
    cluster.pass(300);
    isLagging = false;
    assert.deepEqual(
      replies.map((reply) => faultIn(reply())?.code),
      replies.map(() => undefined),
    );
  });

  it("claims null until then, and afterwards keeps 0.2 clients from relying on that claim", () => {
    const position = must(positionOf({ partitioning: "hash", key: valueKeySchema }, [[nullKeyValue]], hash));
    const getClaim: Op = { op: "get", position, read: { level: "strong" } };
    const second = { key: "a", doc: { n: null } };
    let claims = -1;
    cluster.loses = (phase, fragment) => {
      if (phase.kind === "prepare" && phase.others === undefined) claims = fragment;
      return false;
    };
    assert.equal(codeOf("t", "insert", second), "EXISTS");
    const claim = exec(claims, getClaim);
    assert.ok(claim?.op === "get" && claim.row !== undefined);
    raise();
    cluster.ok("t", "insert", second);
    assert.equal((cluster.ok("t", "scan", { filter: { n: null } }).rows as unknown[]).length, 2);
    assert.equal(exec(claims, getClaim)?.op, "fault");
    const id = "1".repeat(28);
    const steps = [{ act: "put", position, document: claim.row.document, condition: freeFor(position) }] as const;
    const phase = { kind: "prepare", id, home: { table: "t", tableId: 1, position } } as const;
    const vote = exec(claims, { op: "write", requestId: id, steps, phase });
    assert.equal(vote?.op === "write" && vote.vote?.state, "held");
  });
});

// A caller with bounded concurrency and a long deadline is slowed down and never fails, whatever limit it meets.

import assert from "node:assert/strict";
import { RateLimiter } from "../../../../src/base/flow/rate-limiter.js";
import { fault } from "../../../../src/base/kernel/fault.js";
import { SimulatedCluster } from "../simulated-cluster.js";
import { LoadModel } from "./load-model.js";

const deadlineMs = 60_000;

/** Keeps up to `callers` puts outstanding, and starts at most `perTick` at once. */
function load(model: LoadModel, seconds: number, callers: number, perTick = callers): void {
  model.run(seconds, 0, () =>
    model.put(Math.min(perTick, callers - model.sent + model.replies.length), { deadlineMs }),
  );
}

function assertAllServed(model: LoadModel, afterSeconds: number): void {
  model.run(afterSeconds);
  assert.deepEqual([model.replies.length, model.failures[0]], [model.sent, undefined]);
}

for (const reach of ["core", "edge"] as const)
  describe(`callers with a long deadline in ${reach === "core" ? "a router" : "a client"}`, () => {
    it("outlast a disk that accepts almost nothing for seconds, without a storm of retries", () => {
      const model = new LoadModel(reach);
      const behind = fault("OVERLOADED", "the disk cannot keep up", { retryAfterMs: 100 });
      let [attempts, nextMs] = [0, 0];
      model.limit = () => {
        attempts++;
        if (model.nowMs < nextMs) return behind;
        nextMs = model.nowMs + 200;
        return undefined;
      };
      load(model, 10, 768, 5);
      model.limit = () => undefined;
      assertAllServed(model, 6);
      assert.ok(attempts < 300, `${attempts} attempts`);
    });

    it("get the whole rate of their quota, and none of them starves", () => {
      const model = new LoadModel(reach);
      const [limiter, rate] = [new RateLimiter(), { name: "app", perSecond: 10 }];
      model.limit = () => {
        const retryAfterMs = limiter.waitMs(rate, 1, model.nowMs);
        if (retryAfterMs > 0) return fault("OVERLOADED", "over the quota", { retryAfterMs, limit: 10, group: "app" });
        limiter.charge(rate, 1, model.nowMs);
        return undefined;
      };
      load(model, 70, 250);
      assert.ok(model.replies.length >= 700, `${model.replies.length} served`);
      assertAllServed(model, 26);
    });

    it("are not shed with a flood of their own flow that has the default deadline", () => {
      const model = new LoadModel(reach);
      model.run(5, 3, () => model.put(1, { prefix: "b", deadlineMs }));
      model.run(6);
      assert.equal(model.replies.length, model.sent);
      assert.deepEqual([...new Set(model.failures.map(({ key }) => key[0]))], ["a"]);
    });
  });

describe("callers of a router", () => {
  it("wait for their user's rate, which the error names if the deadline is too short", () => {
    const model = new LoadModel("core", undefined, { userPerSecond: 10 });
    model.put(60, { user: "ann", deadlineMs });
    model.put(10, { user: "bob" });
    model.put(20);
    model.run(2);
    const servedOf = (name: string): number => model.replies.filter(({ user }) => user === name).length;
    assert.deepEqual([servedOf("ann") <= 30, servedOf("bob"), servedOf("")], [true, 10, 20]);
    assertAllServed(model, 4);
    model.put(60, { user: "ann", deadlineMs: 1000 });
    model.run(2);
    assert.match(model.failures[0]?.fault?.message ?? "", /limit of 10 requests per second/);
    assert.deepEqual(model.reported, []);
  });

  it("get an empty reply to a long poll whose waiting reads are pushed back", () => {
    const { world } = new LoadModel("core");
    const busy = { op: "fault", fault: fault("OVERLOADED", "too many watchers", { retryAfterMs: 1000 }) } as const;
    const id = world.ask("foreshard.query.t.watch", { waitMs: 3000 });
    for (let elapsedMs = 0; elapsedMs < 6000; elapsedMs += 100) {
      world.serveAll((op) =>
        op.op === "changes" && op.waitMs > 0 ? busy : { op: "changes", changes: [], lastLsn: 7, lastSeq: 70 },
      );
      world.pass(100);
    }
    assert.deepEqual(world.body(id).changes, []);
  });

  it("wait for a node's configured capacity", () => {
    const cluster = new SimulatedCluster(undefined, { ceilingQps: 20, routerRequests: 100 });
    cluster.create("t");
    const replies = Array.from({ length: 150 }, (_, n) => cluster.send("t", "put", { key: `k${n}`, doc: {} }));
    for (const reply of replies) assert.equal(reply().fault, undefined);
  });

  it("wait for room in its reply buffers", () => {
    const cluster = new SimulatedCluster(undefined, { routerBytes: 600_000 });
    cluster.create("t", ["m"]);
    const keys = ["a", "b", "x", "y"];
    for (const key of keys) cluster.ok("t", "put", { key, doc: { text: "x".repeat(100_000) } });
    const replies = Array.from({ length: 12 }, () => cluster.send("t", "getMany", { keys }));
    for (const reply of replies) assert.equal(reply().fault, undefined);
  });
});

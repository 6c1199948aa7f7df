import assert from "node:assert/strict";
import { limits } from "../../../../src/base/config/limits.js";
import { fault } from "../../../../src/base/kernel/fault.js";
import { loadKinds } from "../../../../src/prediction/load/kinds.js";
import { execOf } from "../scripted-world.js";
import { LoadModel, nodeRate, type Reply } from "./load-model.js";

function slowest(replies: readonly Reply[]): number {
  assert.ok(replies.length > 0);
  return Math.max(...replies.map(({ sentMs, atMs }) => atMs - sentMs));
}

function assertAllServed(model: LoadModel): void {
  assert.deepEqual([model.replies.length, model.failures.length], [model.sent, 0]);
}

for (const reach of ["core", "edge"] as const) {
  describe(`overload in ${reach === "core" ? "a router" : "a client"}`, () => {
    it("keeps goodput and deadlines at five times the capacity, reports the excess once, and recovers", () => {
      const model = new LoadModel(reach);
      model.run(8, 5, () => model.put(1, { prefix: "x" }));
      model.run(4, 0.5);
      model.run(1);
      const { replies, failures, reported, executed } = model;
      assert.equal(replies.length, model.sent);
      const served = replies.filter(({ key, fault, atMs }) => key < "m" && fault === undefined && atMs <= 8000);
      assert.ok(served.length >= 0.9 * 8 * nodeRate, `${served.length} served`);
      assert.ok(slowest(replies) <= 5100);
      assert.ok(slowest(replies.filter(({ sentMs }) => sentMs >= 10_000)) <= 100);
      for (const { key, fault, sentMs } of failures) {
        assert.ok(key < "m" && sentMs < 9000, "only the overloaded node's requests fail");
        assert.equal(fault?.code === "UNKNOWN_OUTCOME", executed.has(key));
      }
      assert.equal(
        reported.reduce((sum, { count }) => sum + count, 0),
        model.sent - executed.size,
      );
      assert.ok(reported.every(({ kind, bySender }) => loadKinds[kind] === "put" && !bySender));
    });

    it("serves consecutive bursts in order", () => {
      const model = new LoadModel(reach);
      model.run(7, 0, () => model.put(model.replies.length === model.sent ? 4 * nodeRate : 0));
      model.run(5);
      assertAllServed(model);
      assert.ok([...model.executed].every((key, index) => key === `a${index}`));
    });

    it("stops shedding bursts that it can serve once an overload has ended", () => {
      const model = new LoadModel(reach);
      model.run(6, 5);
      assert.ok(model.failures.length > 0);
      model.rate = 100 * nodeRate;
      model.run(6, 0, () => model.put(model.nowMs % 500 === 0 ? 2000 : 0));
      model.run(1);
      assert.equal(model.replies.length, model.sent);
      assert.equal(model.failures.filter(({ sentMs }) => sentMs >= 8000).length, 0);
    });

    it("serves closed-loop callers that keep a long queue", () => {
      const model = new LoadModel(reach);
      model.run(8, 0, () => model.put(3 * nodeRate - model.sent + model.replies.length));
      model.run(5);
      assertAllServed(model);
    });

    it("sheds nothing because of a stall", () => {
      const model = new LoadModel(reach);
      for (const isStalled of [false, true, false]) {
        model.isStalled = isStalled;
        model.run(2, 0.75);
      }
      model.run(5);
      assertAllServed(model);
    });
  });
}

describe("overload", () => {
  it("of one client group does not delay another behind the router's queue", () => {
    const model = new LoadModel("core");
    model.run(7, 3, () => model.put(model.nowMs % 100 === 0 ? 1 : 0, { user: "light" }));
    const light = model.replies.filter(({ user }) => user === "light");
    assert.ok(model.failures.length > 0 && light.every(({ fault }) => fault === undefined));
    // The modelled node is not fair, so the window must first have adapted to its rate.
    const slowestMs = slowest(light.filter(({ sentMs }) => sentMs > 5000));
    assert.ok(slowestMs < 600, `${slowestMs} ms`);
  });

  it("makes a client queue a burst beyond its request limit, keeping deadlines and cluster operations", () => {
    const model = new LoadModel("edge");
    const { world } = model;
    model.put(limits.routerRequests + 300, { deadlineMs: 60_000 });
    model.put(1, { deadlineMs: 300 });
    model.run(0.6);
    assert.deepEqual(
      model.failures.map(({ fault }) => fault?.detail?.shed),
      ["node"],
    );
    world.ask("foreshard.query._cluster.ping", {});
    world.answer(world.onlyAsk, { kind: "answer", body: {} });
    model.run(24);
    assert.deepEqual([model.replies.length, model.failures.length], [model.sent, 1]);
  });

  it("does not keep a client from watching while queries fill its request limit", () => {
    const model = new LoadModel("edge");
    const { world } = model;
    model.put(limits.routerRequests + 300, { deadlineMs: 60_000 });
    model.run(0.6);
    world.ask("foreshard.query.t.watch", {});
    assert.ok(world.asks.some((ask) => execOf(ask).parts.some(({ ops }) => ops[0]?.op === "changes")));
  });

  it("extends the timeout of attempts while a node replies slowly", () => {
    const model = new LoadModel("core");
    model.run(3, 0, () => model.put(nodeRate / 2 - model.sent + model.replies.length));
    model.run(1);
    model.put(1);
    model.world.settle();
    assert.ok(model.world.onlyAsk.timeoutMs > 1000 && model.world.onlyAsk.timeoutMs <= 2000);
  });

  it("keeps a user's queries queued while a router has no room for them, and serves other users", () => {
    const model = new LoadModel("core");
    const { world } = model;
    model.rate = 10 * nodeRate;
    model.run(6, 0, () => model.put(400, { user: "heavy" }));
    // Watches are not shed, so they take the user's remaining room.
    for (let index = 0; index < limits.routerRequests; index++) world.request("foreshard.query.t.watch", {}, "heavy");
    model.put(limits.routerRequests, { user: "heavy", prefix: "x" });
    model.isStalled = true;
    model.run(0.1);
    assert.equal(
      world.router.shedding.shedEarly("heavy", world.nowMs(), "foreshard.query.t.put")?.fault.code,
      "OVERLOADED",
    );
    const before = model.executed.size;
    model.put(20, { user: "light", prefix: "x" });
    model.run(0.1);
    assert.equal(model.executed.size - before, 20);
  });

  it("of the router itself is shed early and reported as such", () => {
    const model = new LoadModel("core");
    const { world } = model;
    const { shedding } = world.router;
    const subject = "foreshard.query.t.get";
    const causes = new Set<unknown>();
    world.turnMs = 250;
    for (let turn = 0; turn < 14; turn++) {
      for (let index = 0; index < 2800; index++) {
        const rejection = shedding.mayShed(subject, world.nowMs())
          ? shedding.shedEarly("", world.nowMs(), subject)
          : undefined;
        if (rejection === undefined) world.request(subject, { key: "a", deadlineMs: 3000 });
        else causes.add(rejection.fault.detail?.shed);
      }
      world.settle();
      world.pass(world.turnMs);
      model.reported.push(...world.asks.flatMap((ask) => execOf(ask).shed ?? []));
      world.serveAll(() => ({ op: "get", row: undefined }));
    }
    assert.deepEqual([...causes], ["router"]);
    assert.ok(model.reported.length > 0 && model.reported.every(({ bySender }) => bySender));
    assert.equal(shedding.shedEarly("light", world.nowMs(), subject), undefined);
    assert.equal(shedding.shedEarly("", world.nowMs(), "foreshard.query.other.get"), undefined);
    assert.equal(shedding.mayShed("foreshard.query._cluster.health", world.nowMs()), false);
  });

  for (const [reach, code] of [
    ["core", "UNAVAILABLE"],
    ["core", "OVERLOADED"],
    ["edge", "OVERLOADED"],
  ] as const) {
    it(`retries ${code} for as long as the deadline allows (${reach})`, () => {
      const model = new LoadModel(reach);
      model.put(1, { deadlineMs: 30_000 });
      for (let elapsedMs = 0; elapsedMs < 20_000; elapsedMs += 100) {
        model.world.pass(100);
        model.world.serveAll(() => ({ op: "fault", fault: fault(code, "not now") }));
      }
      model.run(1);
      assertAllServed(model);
    });
  }
});

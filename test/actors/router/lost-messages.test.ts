import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { type RouterStop, routerActorId } from "../../../actors/router.js";
import { createClient } from "../../../cluster/client/client.js";
import { limits } from "../../../src/base/config/limits.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import type { OpResult } from "../../../src/data/query/exec.js";
import { Sessions } from "../../sim/combined/sessions.js";
import { VirtualTime } from "../../sim/combined/virtual-time.js";
import { type Ask, execOf, hash, nodes, ScriptedWorld } from "./scripted-world.js";
import { SimulatedCluster } from "./simulated-cluster.js";

describe("a scan on a node that fails", () => {
  for (const via of ["library", "router"])
    it(`is sent again after the failover, through the ${via}`, async () => {
      const cluster = new SimulatedCluster();
      const { world } = cluster;
      cluster.create("t");
      cluster.ok("t", "put", { key: "a", doc: {} });
      const [fragment] = cluster.ok("_cluster", "fragments", { table: "t" }).fragments as { primary: string }[];
      const primary = world.seatsOf("node").find(({ name }) => name === fragment?.primary) ?? assert.fail();
      const time = new VirtualTime(world.clock, world.random.fork("test"));
      const sessions = new Sessions(world, time, hash);
      const scan = async (): Promise<void> => {
        const db = via === "library" ? sessions.library().client : createClient(sessions.plain(), async () => {});
        cluster.scansToLose = 1;
        const page = db.table("t").page({ deadlineMs: 60_000 });
        await sleep(100);
        assert.equal(cluster.lost, 1);
        world.crash(primary, "by the test");
        assert.equal((await page).rows.length, 1);
      };
      await time.run(scan, 5000, () => false).finally(() => world.close());
    });
});

describe("requests while a node fails", () => {
  /** The fragments of the keys a, k and t begin on n1, n2 and n3. */
  function cluster() {
    const world = new ScriptedWorld().begin();
    const [first = 0, second = 0] = world.table({ name: "t", partitioning: "range", splitAt: ["j", "s"] });
    const handOver = {
      kind: "primariesChanged",
      changes: [{ fragment: first, epoch: 2, primary: "n2" }],
      cause: "",
    } as const;
    const down = { kind: "nodeDown", node: "n1", incarnation: "n1-1", atMs: 0 } as const;
    const send = (op: string, key: string) =>
      world.request(`foreshard.query.t.${op}`, { key, ...(op === "put" && { doc: {} }) });
    /** The fragments of each unanswered message to the node. */
    const sentTo = (node: string): number[][] => {
      world.pass(30);
      const asks = world.asks.filter(({ subject }) => subject === subjects.exec(node));
      return asks.map((ask) => execOf(ask).parts.map(({ fragment }) => fragment));
    };
    return { world, first, second, handOver, down, send, sentTo };
  }

  it("lists a successor as the writer of the stream that it now writes most of", () => {
    const { world, handOver, down } = cluster();
    const writers = (): unknown => world.body(world.ask(subjects.cluster("nodes"), {})).logWriters;
    assert.deepEqual(writers(), []);
    world.append(down, handOver);
    assert.deepEqual(writers(), [{ stream: streams.log(0), node: "n2" }]);
  });

  it("a weak read goes to another replica as soon as its node is down", () => {
    const { world, down } = cluster();
    world.ask("foreshard.query.t.get", { key: "a", level: "any" });
    const node = nodes.find((one) => subjects.exec(one) === world.asks[0]?.subject) ?? assert.fail();
    world.append({ ...down, node, incarnation: `${node}-1` });
    world.pass(30);
    assert.deepEqual(
      world.asks.map(({ subject }) => subject === subjects.exec(node)),
      [true, false],
    );
  });

  for (const op of ["get", "put"]) {
    it(`${op}: is sent to the successor as soon as that is known`, () => {
      const { world, first, handOver, down, send, sentTo } = cluster();
      send(op, "a");
      assert.deepEqual(sentTo("n1"), [[first]]);
      world.append(down);
      assert.deepEqual([sentTo("n1"), sentTo("n2")], [[[first]], []]);
      world.append(handOver);
      assert.deepEqual(sentTo("n2"), [[first]]);
      const [lost, again] = world.asks.map((ask) => execOf(ask).parts[0]?.ops);
      assert.deepEqual(again, lost, "a write keeps its request id");
    });

    it(`${op}: waits for the reply of a live node that has handed over`, () => {
      const { world, first, handOver, send, sentTo } = cluster();
      send(op, "a");
      assert.deepEqual(sentTo("n1"), [[first]]);
      world.append(handOver);
      assert.deepEqual(sentTo("n2"), []);
    });

    it(`${op}: for a serving primary, shares neither a message nor a window with those for one that is opening`, () => {
      const { world, first, second, handOver, down, send, sentTo } = cluster();
      world.append(down, handOver);
      for (let count = 0; count < 1200; count++) send(op, "a");
      send(op, "k");
      const sent = sentTo("n2");
      assert.deepEqual(
        sent.filter((fragments) => fragments.includes(second)),
        [[second]],
      );
      const ops = world.asks.flatMap((ask) => execOf(ask).parts).filter(({ fragment }) => fragment === first);
      assert.ok(ops.flatMap((part) => part.ops).length < 1200, "the window of the opening primary is full");
    });

    for (const loss of ["is silent", "has a successor that cannot open"])
      it(`${op}: under heavy load, does not wait behind those for a primary that ${loss}`, () => {
        const { world, first, handOver, down, send } = cluster();
        const served = (): OpResult => (op === "get" ? { op, row: undefined } : { op: "write", versions: [1] });
        const isLive = (ask: Ask): boolean => execOf(ask).parts.every(({ fragment }) => fragment !== first);
        if (loss !== "is silent") world.append(down, handOver);
        const lost: number[] = [];
        for (let tick = 0; tick < 40; tick++) {
          for (let count = 0; count < 200; count++) lost.push(send(op, "a"));
          const live = send(op, "k");
          world.pass(50);
          for (const ask of world.asks.filter(isLive)) world.serve(ask, served);
          assert.ok(world.answered(live), `after ${lost.length} requests`);
        }
        assert.ok(lost.length > limits.routerRequests && !lost.some((id) => world.answered(id)));
        if (loss === "is silent") world.append(down, handOver);
        world.append({ kind: "fragmentsActivated", activations: [{ fragment: first, epoch: 2, lsn: 2 }] });
        for (let tick = 0; tick < 40; tick++) {
          world.pass(25);
          world.serveAll(served);
        }
        assert.deepEqual(
          lost.filter((id) => "fault" in world.body(id)),
          [],
        );
      });
  }

  it("rejects those that were set aside at their deadline, and when the router stops", () => {
    const { world, send } = cluster();
    const flood = (): number[] =>
      Array.from({ length: 20 }).flatMap(() => {
        world.pass(50);
        return Array.from({ length: 200 }, () => send("get", "a"));
      });
    const early = flood();
    for (let ms = 0; ms < limits.defaultDeadlineMs; ms += 500) {
      for (const ask of world.asks) world.answer(ask, { kind: "timeout" });
      world.pass(500);
    }
    for (const id of early) assert.match(world.fault(id).code, /^(OVERLOADED|DEADLINE_EXCEEDED)$/);
    const late = flood();
    const stop: RouterStop = { kind: "stop", leave: false, withinMs: 0 };
    world.kernel.deliver(routerActorId, stop);
    world.settle();
    for (const id of late) assert.equal(world.fault(id).code, "UNAVAILABLE");
  });
});

import assert from "node:assert/strict";
import { createWorld, type HostWorld, longTurnMs, turnMs } from "../../../cluster/runtime/world.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { options, WorldBench } from "./support.js";

function work(ms: number): void {
  for (const endMs = performance.now() + ms; performance.now() <= endMs;);
}

describe("a host's event loop", () => {
  const bench = new WorldBench();
  after(() => bench.close());

  async function open(onTurn: () => void = () => undefined): Promise<HostWorld> {
    return createWorld({
      ...{ hostName: "n1", connection: await bench.link(await bench.engine()), store: undefined, streams: options },
      ...{ times: { appendTimeoutMs: 1000, readTimeoutMs: 1000 }, random: seededRandom(1), log: () => undefined },
      onTurn,
      onCrash: (_actor, error) => assert.ifError(error),
    });
  }

  /** Delivers `count` messages to an actor, and resolves after `total` steps. */
  function run({ kernel }: HostWorld, count: number, total: number, step: (index: number) => Effects): Promise<void> {
    return new Promise((done) => {
      let steps = 0;
      const counted = (): Effects => {
        if (steps + 1 === total) done();
        return step(steps++);
      };
      kernel.spawn("slow", { mailboxLimit: 1, step: counted });
      for (let n = 0; n < count; n++) kernel.deliver("slow", { kind: "woke", name: "work" });
    });
  }

  it("yields after each long step, so that a series of them cannot hold up the heartbeats", async () => {
    const events: string[] = [];
    const world = await open(() => void (events.at(-1) === "step" && events.push("yield")));
    await run(world, 3, 3, () => {
      work(turnMs);
      events.push("step");
      return [];
    });
    await world.close();
    assert.equal(events.join(" "), "step yield step yield step yield");
  });

  it("yields after an urgent message, so that a heartbeat is sent before the next step", async () => {
    const events: string[] = [];
    const world = await open(() => void (events.at(-1) === "step" && events.push("yield")));
    await run(world, 2, 3, (index) => {
      events.push("step");
      if (index > 0) return [];
      work(turnMs);
      return [{ kind: "wake", name: "beat", afterMs: 0, urgent: true }];
    });
    await world.close();
    assert.equal(events.join(" "), "step yield step yield step yield");
  });

  it("lets timers fire between the long steps of hosts that share a thread", async () => {
    const events: string[] = [];
    const worlds = [await open(), await open()];
    const step = (): Effects => {
      if (events.push("step") === 1) setTimeout(() => events.push("timer"), 1);
      work(longTurnMs);
      return [];
    };
    await Promise.all(worlds.map((world) => run(world, 1, 1, step)));
    for (const world of worlds) await world.close();
    assert.equal(events.join(" "), "step timer step");
  });
});

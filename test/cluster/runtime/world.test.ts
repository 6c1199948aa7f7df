import assert from "node:assert/strict";
import { createWorld, turnMs } from "../../../cluster/runtime/world.js";
import { seededRandom } from "../../../src/kernel/random.js";
import { options, WorldBench } from "./support.js";

describe("a host's event loop", () => {
  const bench = new WorldBench();
  after(() => bench.close());

  it("yields after each long step, so that a series of them cannot hold up the heartbeats", async () => {
    const events: string[] = [];
    const world = createWorld({
      ...{ hostName: "n1", connection: await bench.link(await bench.engine()), store: undefined, streams: options },
      ...{ times: { appendTimeoutMs: 1000, readTimeoutMs: 1000 }, random: seededRandom(1), log: () => undefined },
      onTurn: () => void (events.at(-1) === "step" && events.push("yield")),
      onCrash: (_actor, error) => assert.ifError(error),
    });
    await new Promise<void>((done) => {
      let left = 3;
      const step = () => {
        for (const endMs = performance.now() + turnMs; performance.now() < endMs; );
        events.push("step");
        if (--left === 0) done();
        return [];
      };
      world.kernel.spawn("slow", { mailboxLimit: 1, step });
      for (let n = 0; n < left; n++) world.kernel.deliver("slow", { kind: "woke", name: "work" });
    });
    await world.close();
    assert.equal(events.join(" "), "step yield step yield step yield");
  });
});

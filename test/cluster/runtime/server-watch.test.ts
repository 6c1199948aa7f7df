import assert from "node:assert/strict";
import { setImmediate as turn } from "node:timers/promises";
import type { Greeting } from "../../../cluster/runtime/greeting.js";
import { ServerWatch } from "../../../cluster/runtime/server-watch.js";

const all = ["a:1", "b:1", "c:1"];

function server(id: string, announced: readonly string[] = all): Greeting {
  return { server_id: id, cluster: "one", connect_urls: [...announced] };
}

/** A connection to the server `a`. Servers that are not in `greetings` are silent. */
class Scene {
  own: Greeting = server("a");
  greetings: Record<string, Greeting> = { "c:1": server("c") };
  readonly moves: string[] = [];
  pings = 0;
  probes = 0;
  due: (() => void) | undefined;
  readonly watch = new ServerWatch({
    info: () => this.own,
    addresses: () => ["a:1"],
    greeting: async (address) => {
      this.probes++;
      return this.greetings[address];
    },
    ping: () => void this.pings++,
    moveTo: (address) => void this.moves.push(address),
    nextTick: (tick) => {
      this.due = tick;
    },
  });

  constructor() {
    this.watch.announced();
  }

  async tick(count: number): Promise<void> {
    for (let left = count; left > 0; left--) {
      const { due } = this;
      this.due = undefined;
      due?.();
      await turn();
    }
  }
}

describe("server watch", () => {
  it("pings a server that does not reply, and then moves to one that greets", async () => {
    const scene = new Scene();
    scene.watch.sent();
    await scene.tick(4);
    assert.deepEqual([scene.pings, scene.probes], [1, 0]);
    await scene.tick(1);
    assert.deepEqual(scene.moves, ["c:1"]);
  });

  it("sets no timer once the server has replied, or if it is not clustered", async () => {
    const scene = new Scene();
    scene.watch.sent();
    await scene.tick(3);
    scene.watch.received();
    await scene.tick(1);
    assert.equal(scene.due, undefined);
    scene.own = { server_id: "a" };
    scene.watch.sent();
    assert.equal(scene.due, undefined);
  });

  it("stays if only its own server or one of another cluster greets", async () => {
    const scene = new Scene();
    scene.greetings = { "a:1": server("a"), "b:1": { ...server("b"), cluster: "other" } };
    scene.watch.sent();
    await scene.tick(20);
    assert.ok(scene.probes > 0);
    assert.deepEqual(scene.moves, []);
  });

  it("gives the next server twice the time", async () => {
    const scene = new Scene();
    scene.watch.sent();
    await scene.tick(5);
    scene.watch.sent();
    await scene.tick(8);
    assert.equal(scene.moves.length, 1);
    await scene.tick(1);
    assert.equal(scene.moves.length, 2);
  });

  it("leaves a server that has lost its routes for one that has a majority", async () => {
    const scene = new Scene();
    scene.own = server("a", ["a:1", "c:1"]);
    scene.watch.announced();
    await scene.tick(5);
    assert.equal(scene.probes, 0);
    scene.greetings = { "b:1": server("b", ["b:1"]), "c:1": server("c", ["c:1", "d:1"]) };
    scene.own = server("a", ["a:1"]);
    scene.watch.announced();
    await scene.tick(1);
    assert.deepEqual(scene.moves, ["c:1"]);
  });

  it("stops looking for a majority that does not exist", async () => {
    const scene = new Scene();
    scene.greetings = {};
    scene.own = server("a", ["a:1"]);
    scene.watch.announced();
    await scene.tick(20);
    assert.equal(scene.due, undefined);
  });
});

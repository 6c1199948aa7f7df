import assert from "node:assert/strict";
import type { Call } from "../../../../actors/router/call.js";
import { NodeWindow } from "../../../../actors/router/overload/node-windows.js";
import { execOf } from "../scripted-world.js";
import { LoadModel } from "./load-model.js";

describe("the send window for a node", () => {
  it("lets retries of writes with an unknown outcome pass the queue, while any slot is free", () => {
    const call = (maybeDone: boolean): Call => ({ maybeDone, overloads: 0, group: "g", member: "t" }) as Call;
    const window = new NodeWindow("write");
    while (window.offer(call(false), 0));
    assert.equal(window.inFlight, window.slots / 2);
    while (window.offer(call(true), 0));
    assert.equal(window.inFlight, window.slots);
  });

  for (const reach of ["core", "edge"] as const)
    it(`serves one table while the same caller's reads of another wait for the disk (${reach})`, () => {
      const { world } = new LoadModel(reach);
      const missing = () => ({ op: "get", row: undefined }) as const;
      for (let n = 0; n < 5000; n++) world.request("foreshard.query.u.get", { key: "aix"[n % 3] });
      world.settle();
      world.pass(200);
      const slow = world.asks.splice(0);
      const slowFragments = new Set(slow.flatMap((ask) => execOf(ask).parts.map(({ fragment }) => fragment)));
      // Each reply frees slots, so the light reads leave together with heavy ones.
      for (const ask of slow.slice(0, 12)) {
        const id = world.request("foreshard.query.t.get", { key: "a" });
        world.serve(ask, missing);
        for (const sent of world.asks.splice(0))
          if (execOf(sent).parts.every(({ fragment }) => !slowFragments.has(fragment))) world.serve(sent, missing);
        assert.equal(world.body(id).row, null);
      }
      assert.ok(slow.length >= 12);
    });
});

import assert from "node:assert/strict";
import { fault } from "../../../src/base/kernel/fault.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { execOf, ScriptedWorld } from "./scripted-world.js";

describe("a client whose view and primary are at cluster version 2", () => {
  for (const isRaised of [true, false])
    it(`${isRaised ? "runs" : "rejects"} a spanning batch once a router has confirmed the version`, () => {
      const core = new ScriptedWorld().begin();
      core.table({ name: "t", partitioning: "range", splitAt: ["m"] });
      const client = new ScriptedWorld({ reach: "edge" });
      const relayViews = (): void => {
        for (let round = 0; round < 4; round++) {
          for (const ask of client.asks.filter(({ subject }) => subject === subjects.cluster("view")))
            client.answer(ask, { kind: "answer", body: core.body(core.ask(ask.subject, ask.body)) });
          client.pass(50);
        }
      };
      relayViews();
      if (isRaised) core.append({ kind: "clusterVersionRaised", version: 3 });
      const id = client.ask(subjects.query("t", "batch"), {
        ops: ["a", "x"].map((key) => ({ op: "put", key, doc: {} })),
      });
      const outside = fault("WRONG_FRAGMENT", "no", { certain: true, clusterVersion: 2 });
      client.serve(client.onlyAsk, () => ({ op: "fault", fault: outside }));
      client.pass(100);
      for (const ask of client.asks) client.answer(ask, { kind: "timeout" });
      assert.equal(client.answered(id), false);
      relayViews();
      relayViews();
      if (!isRaised) return assert.equal(client.fault(id).code, "SPANS_FRAGMENTS");
      const ops = client.asks.flatMap((ask) => execOf(ask).parts.flatMap((part) => part.ops));
      assert.deepEqual(
        ops.map((op) => op.op === "write" && op.phase?.kind),
        ["prepare", "prepare"],
      );
    });
});

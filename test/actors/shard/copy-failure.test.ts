import assert from "node:assert/strict";
import { finish, fragment, Node, put, servingAlone } from "./replica-world.js";

describe("shard: a failing copy", () => {
  for (const [peers, problem] of [
    [["n1"], "n1 did not answer"],
    [[], "no other replica is up"],
  ] as const)
    it(`reports and logs that ${problem}, until it succeeds`, () => {
      const { log, n1 } = servingAlone();
      for (let n = 0; n < 20; n++) n1.exec(put(`k${n}`, n));
      log.trim(log.records.at(-1)?.seq ?? 0);
      const n2 = new Node("n2", log);
      const warnings: unknown[] = [];
      const perform = n2.perform.bind(n2);
      n2.perform = (actor, effect) => {
        if (effect.kind === "log" && effect.event === "copyFailing") warnings.push(effect.fields?.why);
        perform(actor, effect);
      };
      n2.assign(1, "n1", [...peers]);
      for (let step = 0; step < 250; step++) {
        n2.timeOut();
        n2.pass(100);
      }
      assert.deepEqual(n2.services.reports.statuses.get(fragment)?.transfer, { chunks: 0, problem });
      assert.deepEqual(warnings, [problem, problem]);
      n2.assign(1, "n1", ["n1"]);
      n2.pass(1000);
      finish(n2, n1);
      assert.deepEqual([n2.state, n2.services.reports.statuses.get(fragment)?.transfer], ["following", undefined]);
    });
});

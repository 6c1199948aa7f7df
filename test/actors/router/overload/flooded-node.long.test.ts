// One tenant offers three times a node's capacity.

import assert from "node:assert/strict";
import { limits } from "../../../../src/base/config/limits.js";
import { FloodedNode, quietLoad } from "./flooded-node.js";

const [calmRate, floodRate] = [20, 600];
const [calmSeconds, floodSeconds] = [2, 14];
/** A request counts as demand once it is served or given up, so the first seconds of an overload are counted late. */
const onsetSeconds = 4;

function assertNear(values: readonly number[], expected: number, what: string): void {
  assert.ok(values.length > 0 && values.every((value) => Math.abs(value / expected - 1) <= 0.15), `${what}: ${values}`);
}

const mean = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length;

for (const via of ["library", "router"] as const)
  for (const deadlineMs of [limits.defaultDeadlineMs, 1000])
    describe(`a node that one tenant floods through the ${via}, with deadlines of ${deadlineMs} ms`, () => {
      let node: FloodedNode;
      before(() => {
        node = new FloodedNode({ via, deadlineMs, op: "get", keys: 20_000 });
        node.run(calmSeconds, calmRate);
        node.run(floodSeconds, floodRate);
        node.run(5, calmRate);
        assert.ok(node.flood.failed > node.flood.served, "the node was overloaded");
      });

      it("serves its other tenants within the latency objective", () => {
        const { failed, latenciesMs } = node.quiet;
        assert.equal(failed, 0);
        assert.ok(latenciesMs.length > 600);
        const slow = latenciesMs.filter((ms) => ms > limits.defaultLatencyObjectiveMs);
        assert.ok(slow.length <= 2 && slow.every((ms) => ms < 200), `${slow}`);
      });

      it("reports what the callers offer as demand, without their retries", () => {
        const [offered, end] = [floodRate + quietLoad, calmSeconds + floodSeconds];
        const { sampled, reported } = node;
        assertNear([mean(sampled.slice(calmSeconds, end + 1)) * (1 + 1 / floodSeconds)], offered, "all samples");
        assertNear([mean(sampled.slice(end - 5, end))], offered, "the last samples");
        assertNear(sampled.slice(end + 1, end + 4), calmRate + quietLoad, "the samples afterwards");
        assertNear(reported.slice(calmSeconds + onsetSeconds, end), offered, "the heartbeats");
        assert.ok(Math.max(...reported) <= 1.15 * offered, `${reported}`);
      });
    });

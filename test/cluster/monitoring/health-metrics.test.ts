import assert from "node:assert/strict";
import { healthMetrics } from "../../../cluster/monitoring/metrics/health-metrics.js";

describe("health metrics", () => {
  function unexplainedFor(verdict: object): number | undefined {
    const values = new Map<string, number>();
    const gauge = (name: string) => (value: number) => values.set(name, value);
    healthMetrics({ gauge } as never, { health: () => ({ verdict, nodes: [] }) } as never)();
    return values.get("foreshard_unexplained_rejections");
  }

  it("show rejections that no bottleneck explains", () => {
    assert.equal(unexplainedFor({ state: "unknown", symptom: "rejections", remedy: "check the network" }), 1);
    assert.equal(unexplainedFor({ state: "unknown", symptom: "latency", remedy: "check the network" }), 0);
    assert.equal(unexplainedFor({ state: "unknown", remedy: "" }), 0);
    assert.equal(unexplainedFor({ state: "saturated", remedy: "add nodes" }), 0);
  });
});

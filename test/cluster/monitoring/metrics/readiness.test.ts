import assert from "node:assert/strict";
import { clusterMetrics } from "../../../../cluster/monitoring/metrics/cluster-metrics.js";

/** The metrics when the last poll found a leader and a running node. */
function readinessWhile(isConnected: boolean): readonly (number | undefined)[] {
  const otherwiseEmpty = (known: object): object =>
    new Proxy(known, { get: (_, name) => Reflect.get(known, name) ?? (() => []) });
  const poller = otherwiseEmpty({
    partitions: () => [{ partition: 0, term: 1, leader: "c1", seq: 5 }],
    nodes: () => [{ id: "n1", state: "up" }],
    plan: () => undefined,
  });
  const monitor = otherwiseEmpty({ isConnected: () => isConnected, poller, replicas: otherwiseEmpty({}) });
  const values = new Map<string, number>();
  const gauge = (name: string) => (value: number) => values.set(name, value);
  clusterMetrics({ gauge, counter: gauge } as never, monitor as never, {} as never)();
  return [values.get("foreshard_ready"), values.get("foreshard_leader_elected")];
}

describe("foreshard_ready and foreshard_leader_elected", () => {
  it("do not repeat the last poll while NATS is unreachable", () => {
    assert.deepEqual(readinessWhile(true), [1, 1]);
    assert.deepEqual(readinessWhile(false), [0, 0]);
  });
});

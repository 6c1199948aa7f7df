// Node reports for tests of the health verdict.

import type { NodeSignals } from "../../../../src/control/health/verdict.js";
import type { Pressure } from "../../../../src/prediction/load/pressure.js";

const calm: Pressure = {
  saturatedMs: 0,
  objectiveMs: 250,
  latencyMs: 3,
  queueMs: 0,
  shedQps: 0,
  cpuUsed: 0.05,
  cpuAvailable: 0.25,
  appendMs: 1,
};

export function idle(id: string, qps = 50): NodeSignals {
  return { id, qps, capacityQps: 1000, basis: "learned", uncertainty: 1.25, intervalMs: 1000, pressure: calm };
}

export function saturated(id: string, change: Partial<Pressure> = {}): NodeSignals {
  return {
    ...idle(id, 1200),
    pressure: { ...calm, saturatedMs: 2000, bottleneck: "cpu", latencyMs: 300, shedQps: 200, cpuUsed: 0.25, ...change },
  };
}

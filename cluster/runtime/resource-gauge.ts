// Collects a node's resource use for its capacity estimate.

import type { Store } from "../../src/data/fragment/store.js";
import type { ResourceGauge } from "../../src/prediction/load/resources.js";
import { textOrEmpty } from "../platform/control-groups.js";
import { openCpuGauge } from "../platform/cpu-gauge.js";
import type { ThreadAccount } from "../platform/thread-accounts.js";
import { deviceBytes } from "./gauges.js";

/** Counted by the runtime, and reset by the gauge. */
export interface RuntimeCounts {
  turns: number;
  appends: number;
  appendMs: number;
  isDiskBehind: boolean;
}

export function zeroCounts(): RuntimeCounts {
  return { turns: 0, appends: 0, appendMs: 0, isDiskBehind: false };
}

export function openResourceGauge(counts: RuntimeCounts, account: ThreadAccount, store: Store): ResourceGauge {
  const cpu = openCpuGauge(textOrEmpty, account);
  return {
    machine: cpu.machine,
    cpuLimit: cpu.limit,
    take() {
      const { turns, appends, appendMs, isDiskBehind } = counts;
      Object.assign(counts, zeroCounts());
      const io = store.io?.();
      const disk = io && { ...io, ...deviceBytes() };
      return { cpu: cpu.take(), turns, appends, appendMs: appendMs / Math.max(1, appends), isDiskBehind, disk };
    },
  };
}

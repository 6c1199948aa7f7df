// Measures a node's capacity: the load that it sustains within the latency objective. It is the CPU available to the
// node (`resources.ts`) times the work that a core sustains (`efficiency.ts`), so it follows changes of a CPU limit.
// - If the disk would reach its limit first (`disk-capacity.ts`), that is the capacity.
// - Load and capacity refer to the same mix of operations, both in work and in queries per second.
// - A node that is slower than its load explains reports a lower capacity.
// - A configured limit replaces the measurement.
// - The reported capacity is finite and positive, even if the node has always been idle.

import { type CapacityLimit, ConfiguredCapacity } from "./capacity-limit.js";
import type { NodeCapacity, PeerCapacity } from "./capacity-report.js";
import type { WorkDone } from "./cost-model.js";
import { Delays } from "./delays.js";
import { DiskMeter } from "./disk.js";
import { DiskCapacity, usableDiskShare } from "./disk-capacity.js";
import { afterLimitChange, assumedEstimate, observe, type Prior, priorEstimate } from "./efficiency.js";
import type { Pressure } from "./pressure.js";
import { availableCpu, type ResourceGauge } from "./resources.js";
import { bottleneckOf } from "./saturation.js";
import { createSlowdown } from "./slowdown.js";

export type { CapacityLimit, NodeCapacity };

export interface CapacityMeter {
  /** Records a completed interval. */
  note(interval: WorkDone): void;
  notePeers(peers: PeerCapacity): void;
  /** Undefined selects the default of clusters that were created before release 0.4. */
  setObjective(ms: number | undefined): void;
  /** Updates `power.cpuLimit`. */
  readCpuLimit(): void;
  /** Updates `power.movePace`. */
  paceMoves(hasMoves: boolean): void;
  readonly delays: Delays;
  readonly power: NodeCapacity;
  /** The capacity of the CPU, regardless of the disk and of a configured limit. */
  readonly workPerSecond: number;
  readonly configured: ConfiguredCapacity | undefined;
}

export interface MeterOptions {
  readonly objectiveMs?: number;
  /** Without a gauge, the node is assumed to have one core. */
  readonly resources?: ResourceGauge | undefined;
  /** The estimate of the node's previous run. */
  readonly stored?: Prior | undefined;
  /** The read limit that the operator has stated. */
  readonly diskReadsPerSecond?: number | undefined;
}

/** Utilisation at which a modelled node reaches its capacity. Queueing delay grows quickly above it. */
export const headroom = 0.75;
const formerObjectiveMs = 1000;
/** Callers wait at a configured limit, so the measured demand need not exceed it. */
const atLimitShare = 0.9;
/** Kernel counters and percentiles are too coarse for shorter windows. */
const minWindowMs = 900;
/** Time constants of the moving averages. */
const mixMs = 4000;
const coresMs = 10_000;
const measuredDisk = { source: "saturation", uncertainty: 1.25 } as const;
const statedDisk = { ...measuredDisk, source: "extrapolated" } as const;
const assumedDisk = { source: "extrapolated", uncertainty: 2 } as const;

export function createCapacityMeter(limit: CapacityLimit | undefined, options: MeterOptions = {}): CapacityMeter {
  const { resources, stored } = options;
  let objectiveMs = options.objectiveMs ?? formerObjectiveMs;
  const configured = limit === undefined ? undefined : new ConfiguredCapacity(limit);
  const delays = new Delays();
  const slowdown = createSlowdown();
  let efficiency = stored === undefined ? assumedEstimate : priorEstimate(stored, "stored");
  /** Applies until this node has served queries of its own. */
  let peersWorkPerQuery = 1;
  let nodesOnMachine = 1;
  const atStart = resources?.take();
  const machine = { machine: resources?.machine, machineCores: atStart?.cpu.machine.cores };
  let cores = Math.min(1, atStart?.cpu.quota?.cores ?? 1);
  const diskMeter = atStart?.disk && new DiskMeter(atStart.disk, options.diskReadsPerSecond);
  const diskCapacity = new DiskCapacity();
  /** The work per second that the disk sustains within the objective. */
  let diskWork = Number.POSITIVE_INFINITY;
  let pressure: Pressure | undefined;
  let cpuLimit: number | undefined;
  let window = emptyWindow();
  const mix = { queries: 0, work: 0 };
  let load = { qps: 0, work: 0 };
  let share = 1;

  function closeWindow(gauge: ResourceGauge): void {
    const { spanMs, work, writeWork, served, unserved, isCopying } = window;
    window = emptyWindow();
    const perSecond = 1000 / spanMs;
    const use = gauge.take();
    const { cpu } = use;
    const waits = delays.take();
    const available = availableCpu(cpu, nodesOnMachine);
    const readLimitBefore = diskMeter?.readLimit;
    const isNewLimit = pressure === undefined || pressure.cpuLimit !== cpu.quota?.cores;
    cores += (available.cores - cores) * (isNewLimit ? 1 : 1 - Math.exp(-spanMs / coresMs));
    const disk =
      use.disk &&
      diskMeter?.observe({
        ...{ spanMs, writeWork, counters: use.disk, isBehind: use.isDiskBehind, isCpuExhausted: available.isExhausted },
        demandRatio: 1 + unserved / Math.max(1, served),
        turnMs: (((cpu.sharedThread?.used ?? cpu.thread) + cpu.waiting) * spanMs) / Math.max(1, use.turns),
      });
    const isDiskExhausted = disk?.exhaustedBy !== undefined;
    if (disk !== undefined && diskMeter !== undefined) {
      diskCapacity.rescale(diskMeter.readLimit / (readLimitBefore ?? diskMeter.readLimit));
      const { utilization } = disk;
      diskCapacity.observe({ spanMs, work: work * perSecond, utilization, isExhausted: isDiskExhausted, isCopying });
      diskWork = diskCapacity.maxWork * usableDiskShare(diskMeter.readLimit, objectiveMs);
    }
    const bottleneck = bottleneckOf({
      ...{ use, available, waits, objectiveMs, served, unserved, isDiskExhausted },
      load: (work * perSecond) / (cores * efficiency.workPerCore),
      isAtLimit: configured !== undefined && (served + unserved) * perSecond >= atLimitShare * configured.qps,
    });
    const saturatedMs = bottleneck === undefined ? 0 : (pressure?.saturatedMs ?? 0) + spanMs;
    // A window in which the limit changed mixes two different nodes, and the first includes start-up.
    if (isNewLimit) efficiency = afterLimitChange(efficiency);
    // While NATS or the disk is the bottleneck, throughput and latency say nothing about the CPU.
    else if (bottleneck !== "nats" && !isDiskExhausted)
      efficiency = observe(efficiency, {
        spanMs,
        work: work * perSecond,
        turns: use.turns * perSecond,
        appends: use.appends * perSecond,
        latency: Math.max(waits.latencyP99Ms, waits.queueP99Ms) / objectiveMs,
        previousLatency: Math.max(pressure?.latencyMs ?? 0, pressure?.queueMs ?? 0) / objectiveMs,
        cpu,
        coresAvailable: available.cores,
        isCopying,
        saturatedMs: bottleneck === "limit" ? 0 : saturatedMs,
      });
    pressure = {
      saturatedMs,
      bottleneck,
      objectiveMs,
      latencyMs: waits.latencyP99Ms,
      queueMs: waits.queueP99Ms,
      shedQps: unserved * perSecond,
      cpuUsed: cpu.own,
      cpuAvailable: cores,
      cpuLimit: cpu.quota?.cores,
      appendMs: use.appendMs,
      failedQps: waits.failures * perSecond,
      disk,
    };
  }

  /** The report without any slowdown. */
  function healthy(): NodeCapacity {
    const common = { ...load, ...machine, cpuLimit, pressure, movePace: delays.pacer.pace };
    if (configured !== undefined)
      return { ...common, capacityQps: configured.qps, basis: "configured", source: "configured", uncertainty: 1 };
    const capacityWork = Math.min(diskWork, cores * efficiency.workPerCore);
    const capacityQps = mix.work > 0 ? (capacityWork * mix.queries) / mix.work : capacityWork / peersWorkPerQuery;
    const basis = efficiency.source === "assumed" ? "assumed" : "learned";
    const { workPerCore, source, uncertainty } = efficiency;
    const report: NodeCapacity = { ...common, workPerCore, source, uncertainty, capacityWork, capacityQps, basis };
    if (capacityWork < diskWork) return report;
    const unmeasured = options.diskReadsPerSecond === undefined ? assumedDisk : statedDisk;
    return { ...report, isDiskBound: true, basis: "learned", ...(diskMeter?.isMeasured ? measuredDisk : unmeasured) };
  }

  return {
    delays,
    configured,
    get workPerSecond() {
      return cores * efficiency.workPerCore;
    },
    get power() {
      const report = healthy();
      if (share === 1) return report;
      const { capacityQps: wellQps, capacityWork } = report;
      return { ...report, wellQps, capacityQps: wellQps * share, capacityWork: capacityWork && capacityWork * share };
    },
    setObjective(ms = formerObjectiveMs) {
      objectiveMs = ms;
    },
    paceMoves: (hasMoves) => delays.pacer.closeWindow(hasMoves, objectiveMs),
    readCpuLimit() {
      cpuLimit = resources?.cpuLimit?.();
    },
    notePeers({ nodesOnMachine: nodes, workPerCore, uncertainty, workPerQuery }) {
      nodesOnMachine = nodes;
      peersWorkPerQuery = workPerQuery ?? peersWorkPerQuery;
      if (workPerCore !== undefined && (efficiency.source === "assumed" || efficiency.source === "peers"))
        efficiency = priorEstimate({ workPerCore, uncertainty }, "peers");
    },
    note(interval) {
      const { spanMs, unserved = 0, followerWork = 0, unservedWork = 0 } = interval;
      if (!(spanMs > 0)) return;
      configured?.note(interval);
      const served = Array.from(interval.counts).reduce((sum, count) => sum + count, 0);
      const work = (interval.servedWork ?? served) + followerWork;
      load = { qps: ((served + unserved) * 1000) / spanMs, work: ((work + unservedWork) * 1000) / spanMs };
      if (served > 0) {
        const kept = Math.exp(-spanMs / mixMs);
        mix.queries = mix.queries * kept + served;
        mix.work = mix.work * kept + work;
      }
      window.spanMs += spanMs;
      window.work += work + (interval.backupWork ?? 0);
      window.writeWork += interval.writeWork ?? 0;
      window.served += served;
      window.unserved += unserved;
      window.isCopying ||= interval.isCopying === true;
      if (resources !== undefined && window.spanMs >= minWindowMs) closeWindow(resources);
      // Reads that wait for CPU or in the disk's queue are explained by the load.
      const isBusy =
        pressure !== undefined &&
        (pressure.cpuUsed > pressure.cpuAvailable / 2 || pressure.disk?.exhaustedBy !== undefined);
      const [use, spacingMs] = [load.qps / healthy().capacityQps, 1000 / (configured?.qps ?? Infinity)];
      share = slowdown.note(isBusy ? { readMs: undefined, use: 0 } : { readMs: interval.readMs, use, spacingMs });
    },
  };
}

function emptyWindow(): Record<"spanMs" | "work" | "writeWork" | "served" | "unserved", number> & {
  isCopying: boolean;
} {
  return { spanMs: 0, work: 0, writeWork: 0, served: 0, unserved: 0, isCopying: false };
}

// The conditions under which one tenant outgrows a node: an announced or unannounced launch, and recurring bursts.

import { limits } from "../../../src/base/config/limits.js";
import type { NodeLimits } from "../live/node-limits.js";

export const tableName = "items";
export const hotTenant = "t05";
export const tenants: readonly string[] = Array.from({ length: 12 }, (_, at) => `t${String(at).padStart(2, "0")}`);
export const rowBytes = 1000;
const smallTenantRows = 200;

/** Gets per second in addition to a tenant's usual load. Times are seconds since the usual load began. */
export interface Burst {
  readonly tenant: string;
  readonly atS: number;
  readonly seconds: number;
  readonly rate: number;
}

export interface Conditions {
  /** A count, or an autoscaling range. */
  readonly nodes: number | string;
  /** Further arguments for `npm start`. */
  readonly startOptions: readonly string[];
  readonly limits?: NodeLimits;
  /** Planner settings that differ from the defaults. */
  readonly policy?: Readonly<Record<string, unknown>>;
  /** `range` has one range for each tenant. `hash` has the tenant as its partition key. */
  readonly layout: "range" | "hash";
  /** The rows of each tenant that has bursts. */
  readonly hotRows: number;
  /** Gets per second that the tenants share equally. */
  readonly baseRate: number;
  readonly bursts: readonly Burst[];
  readonly isAnnounced: boolean;
  readonly seconds: number;
  readonly deadlineMs: number;
  readonly slowMs: number;
}

export interface Times {
  readonly notice: number;
  readonly seconds: number;
}

export const launchCapacity = 200;
export const cycleSeconds = 72;

export function rowsOf({ bursts, hotRows }: Conditions, tenant: string): number {
  return bursts.some((burst) => burst.tenant === tenant) ? hotRows : smallTenantRows;
}

/** The usual load takes 10 % of the cluster, and the launch another 50 %. */
export function launchOf({ notice, seconds }: Times, nodes = 6): Conditions {
  return {
    nodes,
    startOptions: ["--capacity", String(launchCapacity)],
    layout: "range",
    hotRows: 20_000,
    baseRate: (nodes * launchCapacity) / 10,
    bursts: [{ tenant: hotTenant, atS: notice, seconds, rate: (nodes * launchCapacity) / 2 }],
    isAnnounced: true,
    seconds: notice + seconds,
    deadlineMs: limits.defaultDeadlineMs,
    slowMs: limits.defaultLatencyObjectiveMs,
  };
}

/**
 * The tenant is several times as large as a node's cache, so most of its gets read the disk, and the launch needs the
 * disks of four nodes. The cluster is told the read limit, as for a provisioned volume, but not its capacity.
 */
export function measuredLaunchOf(times: Times, hotRows: number): Conditions {
  const nodeReads = 200;
  return {
    ...launchOf(times),
    // The scrubber's default rate suits a disk with many times these reads.
    startOptions: ["--disk-reads", String(nodeReads), "--scrub-rate", "0"],
    // The process itself takes most of this.
    limits: { nodeMemory: 320, nodeReads },
    hotRows,
    bursts: [{ tenant: hotTenant, atS: times.notice, seconds: times.seconds, rate: 3 * nodeReads }],
  };
}

/** Three tenants take turns. The sample interval and the planner's times are a fiftieth of the defaults. */
export function burstsOf(cycles: number): Conditions {
  const turns = ["t02", hotTenant, "t09"];
  return {
    nodes: 6,
    startOptions: ["--capacity", "100", "--sample-interval", "200ms"],
    policy: { roundMs: 500, horizonMs: 72_000, coolDownMs: 12_000, splitCoolDownMs: 6000 },
    layout: "range",
    hotRows: 4000,
    baseRate: 60,
    bursts: Array.from({ length: cycles }, (_, cycle) =>
      turns.map((tenant, turn) => ({ tenant, atS: cycle * cycleSeconds + 24 * turn + 12, seconds: 12, rate: 280 })),
    ).flat(),
    isAnnounced: false,
    seconds: cycles * cycleSeconds,
    deadlineMs: 1000,
    slowMs: 250,
  };
}

// The reply to the `health` operation: the cluster's verdict, and each node's load and capacity.

export const bottlenecks = ["cpu", "machine", "disk", "nats", "limit", "hotKey", "router", "client"] as const;

/** `cpu`: a node's own CPU. `machine`: CPU shared with other processes. `limit`: the configured `--capacity`. */
export type Bottleneck = (typeof bottlenecks)[number];

export type Symptom = "failures" | "rejections" | "latency";

export interface HealthVerdict {
  /** `unknown` until a node has reported measurements, or if they do not explain a `symptom`. */
  readonly state: "ok" | "saturated" | "unknown";
  /** What is wrong with requests although no bottleneck was found. There is a `remedy` if it recurs. */
  readonly symptom?: Symptom;
  /** Null unless the cluster is saturated. */
  readonly bottleneck: Bottleneck | null;
  /** The nodes, routers or client groups at the bottleneck. */
  readonly affected: readonly string[];
  /** Whether another node would help. `elsewhere`: only on another machine or disk. */
  readonly addNodes: "yes" | "elsewhere" | "no";
  readonly summary: string;
  /** The measurements behind the verdict, including those of lesser bottlenecks. */
  readonly evidence: readonly string[];
  /** Empty if no action is needed. */
  readonly remedy: string;
}

export interface DiskHealth {
  /** Device reads for requests and replication, and for background work. */
  readonly readsPerSecond: number;
  readonly backgroundReadsPerSecond: number;
  /** Device traffic of the node's process, which other nodes share if they are threads. */
  readonly readBytesPerSecond: number;
  readonly writtenBytesPerSecond: number;
  /** The share of reads that did not need the device. */
  readonly cacheHitRate: number;
  /** The mean duration of a device read, including queues. */
  readonly readMs: number;
  /** The share of the time in which a request was waiting for a device read. */
  readonly ioWait: number;
  /** The share of the time in which writes were waiting for compactions. Absent if none was. */
  readonly writeStall?: number | undefined;
  /** Device reads per second that the disk sustains. Absent until it has reached that limit, unless `--disk-reads` states it. */
  readonly readLimit?: number | undefined;
  /** The share of the disk's measured or assumed limit that requests use. */
  readonly utilization: number;
}

/** A node's figures in its last sample interval. Optional fields are absent until the node reports them. */
export interface NodeHealth {
  readonly id: string;
  /** Null unless the node is saturated. */
  readonly bottleneck: Bottleneck | null;
  /** Queries per second, including rejected ones. */
  readonly qps: number;
  /** Queries per second of the current mix that the node sustains within the latency objective. */
  readonly capacityQps: number;
  /** Demand divided by capacity. */
  readonly utilization: number;
  /** Where the capacity estimate comes from. */
  readonly source: "configured" | "assumed" | "peers" | "stored" | "extrapolated" | "saturation";
  /** The true capacity is expected between the estimate divided and multiplied by this factor. */
  readonly uncertainty?: number;
  /** Work per second: served, applied as a follower, and rejected. */
  readonly work?: number;
  readonly capacityWork?: number;
  /** CPU use, in cores. */
  readonly cpuUsed?: number;
  readonly cpuAvailable?: number;
  /** p99 of the wait for admission. */
  readonly queueMs?: number;
  /** p99 from arrival at the node to the reply. */
  readonly latencyMs?: number;
  readonly objectiveMs?: number;
  /** Queries per second rejected for lack of capacity, by the node or by clients on its behalf. */
  readonly shedQps?: number;
  /** The resource that determines a measured capacity. */
  readonly limitedBy?: "cpu" | "disk";
  readonly disk?: DiskHealth;
}

/** How much history the log of the first control partition holds. */
export interface LogCoverage {
  /** The size of one copy. */
  readonly bytes: number;
  /** Every stream reaches back at least this far. Null if nothing has been trimmed. */
  readonly coveredMs: number | null;
  /** The time that `--log-retention` asks for, and the size that it or the disk allows. */
  readonly retentionMs?: number;
  readonly limitBytes?: number;
}

/** Disk space and its forecast. Sizes are those on disk, of all replicas. Free pages and parked rows count as free. */
export interface StorageOutlook {
  readonly dataBytes: number;
  /** What the present nodes hold with their disks 75 % full, after a lost node has been rebuilt. */
  readonly plannedBytes: number;
  /** The expected growth in the next day, and the length of the history behind it, which is 0 if it is too short. */
  readonly bytesPerDay: number;
  readonly historyMs: number;
  /** The time until the data exceeds `plannedBytes`, and until the first disk is full. Null if that is not expected. */
  readonly shortInMs: number | null;
  readonly fullInMs: number | null;
  /** The fewest nodes for the present data. Null if nodes share a file system. */
  readonly nodesNeeded: number | null;
  /** One entry for each file system. */
  readonly disks: readonly { readonly nodes: readonly string[]; readonly bytes: number; readonly usedShare: number }[];
  /** Up to 20 tables of the first control partition, the fastest growing first. */
  readonly tables: readonly { readonly table: string; readonly bytes: number; readonly bytesPerDay: number }[];
}

/** An overload that neither the plan nor autoscaling will prevent. Texts have no final full stop. */
export interface ExpectedOverload {
  readonly atMs: number;
  /** The announced event that causes it, if any. */
  readonly event?: string;
  readonly summary: string;
  readonly remedy: string;
}

export interface HealthReport {
  readonly verdict: HealthVerdict;
  /** The nodes that are up. */
  readonly nodes: readonly NodeHealth[];
  /** The length of the leases that nodes get now. This and `log` are absent before release 0.4. */
  readonly leaseMs?: number;
  readonly log?: LogCoverage;
  /** Absent until the nodes have reported their disks and replicas. */
  readonly storage?: StorageOutlook;
  /** What the planner of the first control partition expects. Absent before release 0.5. */
  readonly overloads?: readonly ExpectedOverload[];
}

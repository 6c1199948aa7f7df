// Message types of the page's topics. The file has only types, so that server and browser can share it.
// - Each message replaces the previous one, except in `load` and `sizes`, where later messages hold only changed rows.

export interface Topics {
  readonly status: Status;
  readonly shape: Shape;
  readonly past: Past;
  readonly load: Load;
  readonly sizes: Sizes;
  readonly outlook: Forecasts;
  readonly moves: Moves;
  readonly events: Events;
  readonly plan: Plan;
  readonly health: Health;
  readonly day: Day;
  readonly heat: Heat;
  readonly room: Utilization;
  readonly clients: Clients;
  readonly told: PlannerSummary;
}
export type TopicName = keyof Topics;

export interface Status {
  readonly version: string;
  /** Empty if the cluster is serving normally. */
  readonly trouble: string;
  readonly sampleMs: number;
  /** Whether administrative actions are enabled. */
  readonly orders: boolean;
}

export interface Shape {
  readonly nodes: readonly {
    readonly id: string;
    readonly zone: string;
    readonly state: "up" | "down";
    readonly draining: boolean;
  }[];
  readonly leaders: readonly { readonly partition: number; readonly term: number; readonly leader: string }[];
  readonly tables: readonly { readonly name: string; readonly partitioning: string; readonly replicas: number }[];
  /** Owner of each arc of the ring, as an index into `nodes`. */
  readonly arcs: readonly number[];
  readonly fragments: readonly FragmentRow[];
}

/** `table`, `primary` and `holders` are indexes; `from` is the first key; `at` is the ring position (0 to 1). */
export type FragmentRow = readonly [
  id: number,
  table: number,
  from: string,
  primary: number,
  holders: readonly number[],
  serving: 0 | 1,
  at: number,
  epoch: number,
];

/** Time, operations per second, share of a core. */
export type LoadPoint = readonly [atMs: number, perSecond: number, cpuShare: number];

export interface Past {
  readonly nodes: Readonly<Record<string, readonly LoadPoint[]>>;
}

export interface Load {
  readonly nodes: Readonly<Record<string, NodeLoadRow>>;
  /** Operations per second. */
  readonly fragments: Readonly<Record<number, number>>;
}
/** Time, operations per second, share of a core, event loop's delay (ms), capacity (per second, 0: unknown). */
export type NodeLoadRow = readonly [
  atMs: number,
  perSecond: number,
  cpuShare: number,
  loopDelayMs: number,
  capacity: number,
];

export interface Sizes {
  /** `lag` is that of the slowest replica, in records; -1 if no primary is serving. */
  readonly fragments: Readonly<Record<number, readonly [rows: number, bytes: number, lag: number]>>;
}

export interface BandRow {
  readonly atMs: number;
  readonly stepMs: number;
  readonly low: readonly number[];
  readonly middle: readonly number[];
  readonly high: readonly number[];
  /** Probability that load exceeds capacity in any forecast step; null if the capacity is unknown. */
  readonly risk: number | null;
}

export interface Forecasts {
  readonly short: Readonly<Record<string, BandRow>>;
  readonly long: Readonly<Record<string, BandRow>>;
  /** The p95 of the peak load within the short horizon, by fragment. */
  readonly peaks: Readonly<Record<number, number>>;
  readonly records: readonly RecordRow[];
  readonly forecasters: readonly {
    readonly id: string;
    readonly series: number;
    readonly rebuilding: number;
    readonly fitsWaiting: number;
    readonly fitsFailed: number;
  }[];
}

export interface RecordRow {
  readonly table: string;
  readonly horizon: "short" | "long";
  readonly series: number;
  readonly matured: number;
  /** Share of values in the 90 % interval, and at or below its upper end. */
  readonly inside: number | null;
  readonly below95: number | null;
  /** Pinball loss relative to the seasonal naive forecast. */
  readonly ratio: number | null;
  readonly drifting: number;
}

export interface MoveRow {
  readonly move: number;
  readonly table: string;
  readonly fragment: number;
  readonly strategy: string;
  readonly from: string;
  readonly to: string;
  readonly cause: string;
  readonly by: string;
  readonly why: string;
  readonly phase: string;
  readonly startedMs: number;
  readonly waitsFor: string;
  readonly progress: {
    readonly rows: number;
    readonly totalRows: number;
    readonly bytes: number;
    readonly totalBytes: number;
    readonly bytesPerSecond: number;
  } | null;
  readonly remainingMs: number | null;
  /** What remains of the join or drain that the move is part of. */
  readonly resize: { readonly node: string; readonly bytes: number; readonly remainingMs?: number | undefined } | null;
  readonly outcome: string | null;
  readonly endedMs: number | null;
  readonly end: string | null;
}

export interface Moves {
  readonly underWay: readonly MoveRow[];
  /** Newest first. */
  readonly past: readonly MoveRow[];
}

export interface Events {
  /** Newest first. */
  readonly events: readonly { readonly atMs: number; readonly kind: string; readonly text: string }[];
}

export interface Plan {
  /** The leader's plan, unmodified; null if there is none. */
  readonly plan: unknown;
}

/** Results of the health checks, as in `foreshard doctor`. */
export interface Health {
  readonly state: "well" | "warning" | "wrong";
  readonly checks: readonly {
    readonly name: string;
    readonly state: "well" | "warning" | "wrong" | "unknown";
    readonly found: string;
    readonly remedy: string;
    readonly evidence?: readonly string[];
  }[];
}

/** Total load and node count over time. */
export interface LoadHistory {
  readonly fromMs: number;
  readonly stepMs: number;
  readonly loads: readonly (number | null)[];
  readonly nodes: readonly (number | null)[];
  /** Total capacity as estimated at the time. If absent, the capacity per node is constant. */
  readonly capacities?: readonly (number | null)[];
}
export type ForecastBand = Omit<BandRow, "risk">;

export interface Mark {
  readonly atMs: number;
  readonly kind: "move" | "nodes" | "trouble" | "act";
  readonly text: string;
  /** The action is planned and has not happened yet. */
  readonly isAhead: boolean;
}

/** Data of the day and hour timelines. */
export interface Day {
  /** The cluster's time; the browser's clock may be wrong. */
  readonly nowMs: number;
  /** The day is simulated, so times are shown without time zone conversion. */
  readonly isMadeUp?: boolean;
  readonly hour: LoadHistory;
  readonly day: LoadHistory;
  readonly hourAhead: ForecastBand | null;
  readonly dayAhead: ForecastBand | null;
  /** The load that the planner uses: announced load, and the current load in place of unreliable forecasts. */
  readonly planned?: readonly { readonly fromMs: number; readonly toMs: number; readonly load: number }[];
  /** Current total capacity, in queries per second. */
  readonly capacity: number;
  readonly nodes: number;
  readonly next: { readonly nodes: number; readonly atMs: number } | null;
  readonly marks: readonly Mark[];
  /** A notice of how long the forecast will remain unreliable; empty once it is reliable. */
  readonly learning: { readonly hour: string; readonly day: string };
}

/** The load of key ranges over time. */
export interface Heat {
  readonly nowMs: number;
  /** The mean capacity of a node; 0 if it is unknown. */
  readonly nodeCapacity: number;
  /** The boundaries of the columns. The first `pastColumns` are measured, and the others planned. */
  readonly edgesMs: readonly number[];
  readonly pastColumns: number;
  readonly rows: readonly HeatRow[];
  readonly events: readonly { readonly name: string; readonly fromMs: number; readonly toMs: number }[];
}

/** One fragment, or `count` neighbouring ones. Optional fields are set only for a single fragment. */
export interface HeatRow {
  readonly table: string;
  readonly label: string;
  readonly count: number;
  /** When the range was split off the previous one; 0 if that was not recently. */
  readonly sinceMs: number;
  readonly fragment?: number;
  readonly primary?: string;
  /** The tenant that makes most of the requests. */
  readonly tenant?: string;
  readonly split?: { readonly atMs: number; readonly pieces: number };
  /** Queries per second of the busiest fragment or planned piece in each column; null where there is no plan. */
  readonly loads: readonly (number | null)[];
  readonly marks: readonly HeatMark[];
}

export interface HeatMark {
  readonly atMs: number;
  readonly kind: "move" | "split" | "merge";
  readonly isAhead: boolean;
  /** The piece of the row's planned split, from 1. */
  readonly piece?: number;
  readonly text: string;
}

/** Utilisation of each node, highest first. */
export interface Utilization {
  /** The load of the NATS servers, and the state of their balancing. */
  readonly nats?: DetailTable & { readonly balancing: string };
  readonly nodes: readonly {
    readonly id: string;
    readonly zone: string;
    readonly state: "up" | "down";
    readonly draining: boolean;
    readonly perSecond: number;
    readonly capacity: number;
    /** The capacity is neither configured nor measured yet. */
    readonly isAssumed: boolean;
    /** The 95 % quantile of the next hour's peak load; null if unknown. */
    readonly soon: number | null;
    /** The planner's probability of overload after its planned actions; null if negligible or unknown. */
    readonly risk?: number | null;
    /**
     * Utilisation and saturation from the health report. If absent, they are derived from `perSecond` and `capacity`.
     */
    readonly utilization?: number;
    readonly isSaturated?: boolean;
    /** Source of the capacity estimate, work, CPU, queueing delay and shed demand. */
    readonly details?: string;
    readonly freeBytes: number | null;
  }[];
}

/** Last-minute statistics per table, busiest first. Latency is measured at the nodes; null means over 2.5 s. */
export interface Clients {
  readonly tables: readonly {
    readonly name: string;
    readonly perSecond: number;
    readonly medianMs: number | null;
    readonly slowMs: number | null;
    readonly refused: number;
    readonly again: number;
    readonly unknown: number;
  }[];
  /** Demand rejected before execution, which the tables' figures omit. */
  readonly shedPerSecond?: number;
  /** The client groups, tenants and fragments with the most requests, and the tenants behind peaks. */
  readonly busiest?: readonly string[];
  /** Quota usage of client groups, highest first. */
  readonly quotas: readonly string[];
}

/** A completed, running or planned action. */
export interface PlannerStep {
  readonly atMs: number;
  readonly what: string;
  readonly why: string;
  readonly verdict: string;
  /** The fragment's id, or -1 if there is none. */
  readonly fragment: number;
  /** The reason was written by an operator and is shown verbatim. */
  readonly isOwnText: boolean;
}
export interface PlannerSummary {
  readonly now: readonly string[];
  readonly next: readonly PlannerStep[];
  readonly underWay: readonly PlannerStep[];
  /** Newest first. */
  readonly done: readonly PlannerStep[];
}

/** Data of a fragment's detail panel. */
export interface FragmentDetail {
  readonly id: number;
  readonly table: string;
  readonly from: string;
  readonly to: string;
  readonly epoch: number;
  readonly replicas: readonly {
    readonly node: string;
    readonly primary: boolean;
    readonly state: string;
    readonly lsn: number | null;
    readonly rows: number | null;
  }[];
  readonly series: readonly {
    readonly group: string;
    readonly horizon: "short" | "long";
    readonly stepMs: number;
    /** Start time of the first forecast step; `recent` ends just before it. */
    readonly atMs: number;
    readonly recent: readonly (number | null)[];
    readonly low: readonly number[];
    readonly middle: readonly number[];
    readonly high: readonly number[];
    readonly models: readonly { readonly name: string; readonly weight: number }[];
    readonly profiles: readonly { readonly name: string; readonly trust: number }[];
    readonly matured: number;
    readonly ratio: number | null;
  }[];
  readonly moves: readonly MoveRow[];
}

/** A table that is fetched on demand. */
export interface DetailTable {
  readonly heads: readonly string[];
  readonly rows: readonly (readonly string[])[];
  /** Text shown if there are no rows. */
  readonly empty: string;
}

/** An administrative operation that the dashboard offers, with the fields of its request. */
export interface Order {
  readonly order: string;
  readonly [field: string]: unknown;
}

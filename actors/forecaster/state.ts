// Types of a forecaster's state: its series, its peers, and the jobs running on worker threads.

import type { HostSettings } from "../../src/api/options/derived.js";
import type { RecordNews, SeriesNews } from "../../src/api/protocol/forecast.js";
import type { Timing } from "../../src/base/config/limits.js";
import type { Request, Ticket, WorldMessage } from "../../src/base/kernel/effect.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import type { Tail } from "../../src/control/ledger/tail.js";
import type { CalendarIndex } from "../../src/prediction/forecast/calendar.js";
import type { Reliability } from "../../src/prediction/forecast/declared-demand.js";
import type { Horizon } from "../../src/prediction/forecast/horizons.js";
import type { PooledPrior } from "../../src/prediction/forecast/pooled-prior.js";
import type { Profile } from "../../src/prediction/forecast/profile.js";
import type { RankRing } from "../../src/prediction/forecast/ranks.js";
import type { SeriesState } from "../../src/prediction/forecast/series-state.js";
import type { SpecialDays } from "../../src/prediction/forecast/special-days.js";
import type { LoadAggregator, SeriesKey, Slot } from "../../src/prediction/load/aggregator.js";
import type { Past, PastStretch } from "../../src/prediction/load/past.js";
import type { BlockPool } from "./block-pool.js";
import type { Calendar } from "./calendar.js";
import type { ForecastCache } from "./forecast-cache.js";
import type { Members } from "./members.js";
import type { Replayed } from "./replay.js";
import type { RolledUp } from "./rollup-writer.js";
import type { SampleQueue } from "./sample-queue.js";

export interface ForecasterConfig extends HostSettings {
  /** A validated name, unique among the forecasters. */
  readonly id: string;
  readonly incarnation: string;
  readonly partitions: number;
  readonly sampleIntervalMs: number;
  readonly timing: Timing;
}

/** One series over one horizon. */
export interface Lane {
  readonly horizon: Horizon;
  readonly index: number;
  readonly ranks: RankRing;
  /** Undefined until the series has been built, and after it was dropped. `BlockPool` replaces it. */
  series: SeriesState | undefined;
  /** The history for the next rebuild, without declared demand, such as one inherited through a split or merge. */
  past: PastStretch | undefined;
  /** The inherited accuracy record, until the series has been rebuilt. */
  record: RecordNews | undefined;
  /** The series has inherited only its parent's published values, and waits for the stored history. */
  lacksHistory: boolean;
  /** The slot of the last split or merge. Values up to it include load of other keys, and count as gaps. */
  mixedUntil: number;
  /** Observations buffered during a rebuild. */
  readonly waiting: { readonly slot: number; readonly value: number }[];
  fit: "none" | "queued" | "running";
  fittedAtMs: number;
  failures: number;
  /** Whether the complete history of quantile ranks has been published. */
  said: boolean;
  /** Latest forecast for the next slot, excluding load profiles. `usualAt` is the slot in which it was made. */
  usual: number;
  usualAt: number;
  /** How well each load profile has predicted the actual load. */
  reliability: Reliability;
  /** Declared demand subtracted from recent slots before learning. */
  readonly taken: Map<number, number>;
  /** Undefined without a calendar. */
  special: SpecialDays | undefined;
}

export interface Entry {
  readonly key: SeriesKey;
  readonly fragment: FragmentId;
  readonly table: number;
  readonly group: string;
  readonly lanes: readonly Lane[];
}

/** A value waiting to be learned. */
export interface Observation {
  readonly entry: Entry;
  readonly lane: Lane;
  readonly slot: number;
  readonly value: number;
}

/** A finished time interval, and the series that have not been updated with it yet. */
export interface SlotObservations {
  readonly index: number;
  readonly slot: Slot;
  readonly entries: Iterator<Entry>;
}

/** A series to adopt. `new`: no history. `past`: history has been read. `wait`: history is being read. */
export interface Adoption {
  readonly key: SeriesKey;
  readonly table: number;
  readonly start: "new" | "wait" | "past";
  /** Its declared load has changed, so its forecast is published at once. */
  readonly isDeclared?: boolean;
}

/** Work that is spread over several iterations of the work loop. */
export interface PendingWork {
  adoptions: Adoption[];
  /** Late values for closed slots. */
  corrections: Observation[];
  slots: SlotObservations[];
}

export interface FitJob {
  readonly entry: Entry;
  readonly lane: Lane;
  readonly queuedAtMs: number;
  /** `lane.past` when the job was sent. */
  readonly past?: PastStretch | undefined;
}

export interface FitBatch {
  readonly kind: "refit" | "rebuild";
  readonly jobs: readonly FitJob[];
  readonly sentAtMs: number;
}

export interface Pools {
  /** `prior` is undefined if no series had enough history at the last attempt. */
  readonly made: Map<string, { readonly prior: PooledPrior | undefined; readonly madeAtMs: number }>;
  readonly wanted: Set<string>;
  running: { readonly ticket: Ticket; readonly name: string; readonly sentAtMs: number } | undefined;
}

export interface TotalMemory {
  /** Queries per second by slot of the long horizon. */
  readonly means: Map<number, number>;
  /** Mean number of reporting nodes per slot. */
  readonly nodes: Map<number, number>;
  /** Samples have arrived too late for their slot, although the stream has them. */
  hasMissed: boolean;
}

export interface ForecasterState {
  readonly config: ForecasterConfig;
  readonly hash: Hash;
  readonly horizons: readonly Horizon[];
  readonly refitEveryMs: number;
  readonly tickets: Tickets;
  readonly tails: readonly Tail[];
  readonly members: Members;
  aggregators: readonly LoadAggregator[];
  /** The latest time that the wall clock has shown. */
  latestWallMs: number;
  /** The end of the last slot that had samples, or else the time of the first look; and the staleness last published. */
  sampledUntilMs: number | undefined;
  staleMs: number;
  readonly calendar: Calendar;
  /** The cluster's special days. */
  specialCalendar: CalendarIndex | undefined;
  readonly total: TotalMemory;
  readonly forecastCache: ForecastCache;
  readonly entries: Map<SeriesKey, Entry>;
  readonly blocks: BlockPool;
  /**
   * Every series in recent samples, whichever forecaster owns it, with the wall-clock time it was last seen, and its
   * queries per second in the last short slot.
   */
  readonly seen: Map<SeriesKey, { table: number; atMs: number; load?: number }>;
  /** Caches `sharesOf` until the ledger or the load changes. */
  readonly declaredShares: Map<Profile, ReadonlyMap<FragmentId, number>>;
  readonly sampleQueue: SampleQueue;
  readonly pendingWork: PendingWork;
  turnArmed: boolean;
  outgoing: SeriesNews[];
  /** Priors for new series, by `horizon/partition/table`. */
  readonly pools: Pools;
  /** The running job that compresses history for policy backtests. */
  gathering: Ticket | undefined;
  readonly fits: { rebuilds: FitJob[]; refits: FitJob[]; readonly running: Map<Ticket, FitBatch>; failed: number };
  /** Replayed histories used by the current rebuilds. */
  pasts: readonly Past[];
  /** The running replay; `again` requests another one after it, and `isOutdated` one instead of it. */
  replay: { readonly id: string; again: boolean; isOutdated?: boolean; readonly attempt: number } | undefined;
  replays: number;
  /** Set after the first membership check. Nothing is forecast before then. */
  settled: boolean;
  streamTicket: Ticket;
  counts: { foreign: number; duplicates: number; strays: number; refused: number };
}

export type ForecasterMessage =
  | { readonly kind: "start" }
  | { readonly kind: "stop"; readonly leave: boolean; readonly withinMs: number }
  | Request
  | Replayed
  | RolledUp
  | WorldMessage;

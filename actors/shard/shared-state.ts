// Creates and accesses the state that a node shares with its shards.

import { RateLimiter } from "../../src/base/flow/rate-limiter.js";
import { partitionOfFragment } from "../../src/base/names/subjects.js";
import { QuotaMeter } from "../../src/control/quota/meter.js";
import { tablePrefix } from "../../src/data/fragment/layout.js";
import type { Indexes } from "../../src/data/indexes/entries.js";
import { Budget } from "../../src/data/query/budget.js";
import { createPacers } from "./pacer.js";
import { ScanScheduler } from "./scan-scheduler.js";
import type { ShardState, SharedState } from "./state.js";

export function createSharedState(): SharedState {
  return {
    leaseUntilMs: [],
    assignedEpochs: new Map(),
    clocks: [],
    wallOffsetMs: 0,
    statuses: new Map(),
    changed: new Set(),
    advanced: new Map(),
    urgent: false,
    replyRoom: new Map(),
    incidents: [],
    retired: new Set(),
    gone: new Set(),
    waits: new Map(),
    cpuUse: 0,
    keys: new Map(),
    readers: new Map(),
    listeners: new Map(),
    holders: new Map(),
    pausedUntilMs: 0,
    pausedTables: new Map(),
    mixes: new Map(),
    indexes: new Map(),
    strays: new Map(),
    indexingAtMs: 0,
    claimTurns: { active: new Map(), waiting: new Map() },
    quotas: new QuotaMeter(),
    owned: new Map(),
    scans: new ScanScheduler(),
    pacers: createPacers(),
    indexWork: new Budget(),
    scrubLimiter: new RateLimiter(),
    backlogs: new Map(),
    rowsRead: 0,
    copySources: new Map(),
    soleReplicas: new Set(),
    outvoted: new Set(),
    indexRunSlices: 0,
    parkedByTable: new Map(),
    obstructed: new Set(),
  };
}

/** Returns undefined if the table has no indexes. */
export function indexesOf({ wiring, config }: ShardState): Indexes | undefined {
  return wiring.shared.indexes.get(tablePrefix(partitionOfFragment(config.fragment), config.table.id));
}

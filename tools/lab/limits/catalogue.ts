// Classifies every entry of the table of limits. The mapping is total, so a new limit does not compile until it is here.

import { limits } from "../../../src/base/config/limits.js";
import type { Boundary, Group } from "./boundary.js";
import { definitionLimits } from "./definition-limits.js";
import { queryLimits } from "./query-limits.js";
import { writeLimits } from "./write-limits.js";

/**
 * Why a limit has no exact boundary to try.
 * - `volume`: a client cannot compute it exactly, so a workload approaches or exceeds it.
 * - `overload`: it bounds concurrent work, which `npm run check -- overload` tests.
 * - `default`: it applies when a request gives no value.
 * - `internal`: it does not restrict what a client may send.
 */
type Exemption = "volume" | "overload" | "default" | "internal";

export const catalogue: { readonly [Name in keyof typeof limits]: Boundary | Exemption } = {
  ...writeLimits,
  ...queryLimits,
  ...definitionLimits,
  replyBytes: "volume",
  recordBytes: "volume",
  groupsBytes: "volume",
  tenantUserLength: "volume",
  partitionSchemaBytes: "volume",
  patternStates: "volume",
  finishedUpdateMs: "internal",
  requestWindow: "volume",
  requestWindowMs: "volume",
  requestWindowItems: "volume",
  requestResultBytes: "volume",
  nodeOps: "overload",
  nodeBytes: "overload",
  nodeOpsWaiting: "overload",
  routerRequests: "overload",
  routerBytes: "overload",
  userShare: "overload",
  scanDefaultLimit: "default",
  defaultDeadlineMs: "default",
  defaultLatencyObjectiveMs: "default",
  watchDefaultWaitMs: "default",
  recordWrites: "internal",
  messageBytes: "internal",
  sliceRows: "internal",
  expiredRowsPerRecord: "internal",
  expiryScanIntervalMs: "internal",
  sliceBytes: "internal",
  pullPositions: "internal",
  tracesPerMessage: "internal",
  storeBufferBytes: "internal",
  mailbox: "internal",
  movesUnderWay: "internal",
  diskFloorBytes: "internal",
  copyFloorBytes: "internal",
  logGroups: "internal",
  controlPartitions: "internal",
  loadGroupsNamed: "internal",
  loadGroupsCounted: "internal",
  sampleCells: "internal",
  sampleParts: "internal",
  sampleTallies: "internal",
  sampleIntervalMs: "internal",
  samplesWaiting: "internal",
  samplesQueued: "internal",
  forecastSeries: "internal",
  forecastsKnown: "internal",
  forecastSlotsWaiting: "internal",
  forecastAnswers: "internal",
  forecastPage: "internal",
  forecastSumSeries: "internal",
};

export function boundariesOf(group: Group): readonly (Boundary & { readonly name: string; readonly limit: number })[] {
  return Object.entries(catalogue).flatMap(([name, entry]) =>
    typeof entry !== "string" && entry.group === group ? [{ ...entry, name, limit: Reflect.get(limits, name) }] : [],
  );
}

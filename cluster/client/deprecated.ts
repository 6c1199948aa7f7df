// The client library's deprecated names from versions 0.1 and 0.2: types, options and result fields.
// They keep working, and the old field names are still the ones sent over the network.

import type { FieldNames } from "../../src/base/config/renamed-fields.js";
import type {
  AddUserOptions,
  AuditEntry,
  AuditPage,
  CreateIndexOptions,
  CreateTableOptions,
  CreateTableResult,
  HotKeysResult,
  LockInfo,
  LocksResult,
  MergeOptions,
  MoveOptions,
  SplitOptions,
} from "./cluster-types.js";
import type { ForecastAccuracy, ForecastOptions, ForecastResult, ProfileOptions } from "./forecasts.js";
import type { PlanInfo } from "./plans.js";
import type { PublicationOptions } from "./publications.js";
import type { QuotaOptions, QuotaUsage } from "./quotas.js";
import type { AggregateResult, AggregateSpec } from "./table-types.js";

export const optionNames = {
  move: { reason: "why", makePrimary: "role" },
  publishChanges: { initialScan: "past" },
} as const satisfies Record<string, FieldNames>;

export const resultNames = {
  survey: { unresponsiveNodes: "silent" },
  audit: { entries: "acts" },
  plan: { idleReason: "silence", untrustedSeries: "doubted", runningMoves: "underWay" },
  scaling: { idleReason: "silence", warnings: "troubles", draining: "emptying" },
} as const satisfies Record<string, FieldNames>;

/** Adds the current names to a result. They are not enumerable, so that its JSON form is unchanged. */
export function addCurrentNames<T extends object>(result: T, names: FieldNames): T {
  for (const [current, old] of Object.entries(names))
    Object.defineProperty(result, current, { value: Reflect.get(result, old), configurable: true });
  return result;
}

/** @deprecated Use {@link AggregateResult}. */
export type AggregateAnswer = AggregateResult;
/** @deprecated Use {@link AggregateSpec}. */
export type AggregateAsk = AggregateSpec;
/** @deprecated Use {@link AuditEntry}. */
export type AuditAct = AuditEntry;
/** @deprecated Use {@link AuditPage}. */
export type AuditAnswer = AuditPage;
/** @deprecated Use {@link ForecastResult}. */
export type ForecastAnswer = ForecastResult;
/** @deprecated Use {@link ForecastAccuracy}. */
export type ForecastRecord = ForecastAccuracy;
/** @deprecated Use {@link ForecastOptions}. */
export type ForecastWish = ForecastOptions;
/** @deprecated Use {@link LockInfo}. */
export type HeldRowInfo = LockInfo;
/** @deprecated Use {@link LocksResult}. */
export type HeldRowsAnswer = LocksResult;
/** @deprecated Use {@link HotKeysResult}. */
export type HotAnswer = HotKeysResult;
/** @deprecated Use {@link CreateIndexOptions}. */
export type IndexWish = CreateIndexOptions;
/** @deprecated Use {@link MergeOptions}. */
export type MergeWish = MergeOptions;
/** @deprecated Use {@link MoveOptions}. */
export type MoveWish = MoveOptions;
/** @deprecated Use {@link PlanInfo}. */
export type PlanAnswer = PlanInfo;
/** @deprecated Use {@link ProfileOptions}. */
export type ProfileWish = ProfileOptions;
/** @deprecated Use {@link PublicationOptions}. */
export type PublicationWish = PublicationOptions;
/** @deprecated Use {@link QuotaUsage}. */
export type QuotaUse = QuotaUsage;
/** @deprecated Use {@link QuotaOptions}. */
export type QuotaWish = QuotaOptions;
/** @deprecated Use {@link SplitOptions}. */
export type SplitWish = SplitOptions;
/** @deprecated Use {@link CreateTableResult}. */
export type TableMade = CreateTableResult;
/** @deprecated Use {@link CreateTableOptions}. */
export type TableWish = CreateTableOptions;
/** @deprecated Use {@link AddUserOptions}. */
export type UserWish = AddUserOptions;

// The entry point of the client library: `connect` and the public types.
//   const db = await connect("nats://client:…@127.0.0.1:4222");
//   await db.table<User>("users").put("ann", { name: "Ann" });
// The router is built in: operations go directly to the nodes, batched per node and turn of the event loop.

import { setTimeout as pause } from "node:timers/promises";
import { credentialOf } from "../../src/api/tenant/credential.js";
import { FaultError } from "../platform/fault-error.js";
import { loginTimeoutMs, openConnection } from "../runtime/connection.js";
import type { NatsAddress } from "../runtime/nats-address.js";
import { registeredProvider, tracingOf } from "../runtime/tracing/tracing.js";
import { addressOf, type ConnectOptions } from "./address.js";
import { createCall } from "./call.js";
import { type Client, createClient } from "./client.js";
import { connectedAddresses } from "./connected-address.js";
import { checkDefaultDeadline, withDefaultDeadline } from "./default-deadline.js";
import { type EdgeWorld, openEdgeWorld } from "./edge-world.js";
import { openTenantWorld } from "./tenant-world.js";
import { createTracedCall } from "./traced-call.js";
import { connectTuning } from "./tuning.js";

export type { AnnouncedEvent, PlannedLoads, ReshapeInfo, StepLoads } from "../../src/api/protocol/plan-report.js";
export type { Fault, FaultCode } from "../../src/base/kernel/fault.js";
export type {
  Bottleneck,
  DiskHealth,
  ExpectedOverload,
  HealthReport,
  HealthVerdict,
  LogCoverage,
  NodeHealth,
  StorageOutlook,
  Symptom,
} from "../../src/control/health/report.js";
export type { LoadHistory } from "../../src/prediction/load/load-history.js";
export { FaultError } from "../platform/fault-error.js";
export type { ConnectOptions } from "./address.js";
export { Admin } from "./admin.js";
export type { GroupOf } from "./aggregate-types.js";
export type { BackupGap, BackupInfo, BackupReport, ReportBackupOptions } from "./backup-reports.js";
export type { CalendarInfo, CalendarOptions, SpecialDay } from "./calendar.js";
export type { Client } from "./client.js";
export { Cluster } from "./cluster.js";
export type {
  AddUserOptions,
  AlterTableOptions,
  AlterTableResult,
  AuditEntry,
  AuditPage,
  CreateIndexOptions,
  CreateTableOptions,
  CreateTableResult,
  FragmentInfo,
  HotKeysResult,
  IncidentInfo,
  IndexInfo,
  KeyTypeName,
  LockInfo,
  LocksResult,
  MergeOptions,
  MoveInfo,
  MoveOptions,
  MoveStrategy,
  NodeInfo,
  PartitionInfo,
  QueriesResult,
  QueryShapeInfo,
  RestartState,
  RingShare,
  SplitOptions,
  SurveyStatus,
  TableInfo,
  UserInfo,
  UserLogin,
  VerifyInfo,
} from "./cluster-types.js";
export type { ClusterVersionInfo } from "./cluster-version.js";
export type {
  AggregateAnswer,
  AggregateAsk,
  AuditAct,
  AuditAnswer,
  ForecastAnswer,
  ForecastRecord,
  ForecastWish,
  HeldRowInfo,
  HeldRowsAnswer,
  HotAnswer,
  IndexWish,
  MergeWish,
  MoveWish,
  PlanAnswer,
  ProfileWish,
  PublicationWish,
  QuotaUse,
  QuotaWish,
  SplitWish,
  TableMade,
  TableWish,
  UserWish,
} from "./deprecated.js";
export type {
  ExpectedLoad,
  ExpectOptions,
  ForecastAccuracy,
  ForecasterInfo,
  ForecastOptions,
  ForecastResult,
  PreparationStep,
  ProfileInfo,
  ProfileOptions,
  QuotaConflict,
  SeriesForecastInfo,
} from "./forecasts.js";
export type { GrowOptions, GrowthPlan, GrowthState, Resized, ResizeOptions } from "./growth.js";
export type { NatsLoad, NatsServerLoad } from "./nats-load.js";
export type { NodeUsage, PlanAction, PlanInfo, ScalingInfo, SizingInfo } from "./plans.js";
export type { PublicationInfo, PublicationOptions } from "./publications.js";
export type { QuotaInfo, QuotaOptions, QuotaUsage } from "./quotas.js";
export type { CheckSchemaOptions, RowCheck, Violation } from "./row-checks.js";
export type { ImportedLogins, SavedLogins } from "./saved-logins.js";
export { Table, Watch } from "./table.js";
export type {
  AggregateOptions,
  AggregateResult,
  AggregateSpec,
  BatchStep,
  Change,
  ChangeBatch,
  Changes,
  Deadline,
  DeleteRangeOptions,
  FieldChange,
  Filter,
  FragmentPlan,
  GetOptions,
  GroupSpec,
  Key,
  Level,
  LongOperation,
  ModifyOptions,
  OrderBy,
  Page,
  PageOptions,
  RangeOptions,
  ReadOptions,
  Row,
  ScanOptions,
  ScanPlan,
  SuggestedIndex,
  UpdateOptions,
  WatchOptions,
  WriteOptions,
} from "./table-types.js";
export type { TenantCredentialOptions, TenantLogin } from "./tenant-credentials.js";
export type {
  RangeCheck,
  Transaction,
  TransactionScan,
  TransactionStep,
  TransactionTable,
  TransactOptions,
} from "./transaction.js";
export type {
  ChangesOf,
  FilterOf,
  PartOf,
  PatchOf,
  PathOf,
  TypedPage,
  TypedRow,
  TypedStep,
  TypedTable,
  TypedTransactionScan,
  TypedTransactionStep,
  TypedTransactionTable,
  ValueAt,
} from "./typed-table.js";
export type { UpdateFirstOptions, UpdateFirstRange } from "./update-first.js";
export type { UpdateRangeOptions, UpdateRangeResult, UpdateRangeSettings } from "./update-range.js";

/**
 * Connects to a cluster. Throws a `FaultError` if no server is reachable or, with `waitMs`, if the cluster does not
 * respond within that time.
 */
export async function connect(options: string | ConnectOptions): Promise<Client> {
  const {
    name = "foreshard-client",
    waitMs = 0,
    deadlineMs,
    isBackup = false,
  } = typeof options === "string" ? {} : (options ?? {});
  if (deadlineMs !== undefined) checkDefaultDeadline(deadlineMs);
  const endMs = performance.now() + waitMs;
  for (;;) {
    const address = await addressOf(options);
    const begunMs = performance.now();
    try {
      if (!address.ok) throw new FaultError(address.fault);
      const client = await connectOnce(
        address.value,
        name,
        waitMs > 0 ? 0 : connectTuning.secondAttemptMs,
        deadlineMs,
        isBackup,
      );
      connectedAddresses.set(client, address.value);
      if (waitMs > 0) await untilServed(client, endMs);
      return client;
    } catch (error) {
      if (!(error instanceof FaultError)) throw error;
      const isLogin = error.code === "FORBIDDEN" && address.ok && mayBeAdmittedLater(address.value, begunMs);
      const pauseMs = isLogin ? connectTuning.loginRetryMs : connectTuning.retryMs;
      if ((error.retry === "no" && !isLogin) || performance.now() + pauseMs >= endMs) throw error;
      await pause(pauseMs);
    }
  }
}

/** The server rejects even a valid login while no supervisor answers, but only after waiting for one. */
function mayBeAdmittedLater({ user = "" }: NatsAddress, begunMs: number): boolean {
  const credential = credentialOf(user);
  if (credential !== undefined) return credential.expiresAtMs > Date.now();
  return performance.now() - begunMs >= loginTimeoutMs;
}

/** The NATS servers accept connections before the routers are up. */
async function untilServed({ cluster, close }: Client, endMs: number): Promise<void> {
  try {
    await cluster.ping({ deadlineMs: Math.max(1, Math.min(1_000, Math.round(endMs - performance.now()))) });
  } catch (error) {
    // A user restricted to tables cannot ping, so the rejection counts as success.
    if (error instanceof FaultError && error.code === "FORBIDDEN") return;
    await close();
    throw error;
  }
}

async function connectOnce(
  address: NatsAddress,
  name: string,
  retryTimeoutsMs: number,
  deadlineMs: number | undefined,
  isBackup: boolean,
): Promise<Client> {
  const connection = await openConnection({
    address,
    name,
    waitOnFirstConnect: false,
    retryTimeoutsMs,
  });
  if (!connection.ok) throw new FaultError(connection.fault);
  const { user = "" } = address;
  const credential = credentialOf(user);
  const world: EdgeWorld =
    credential === undefined
      ? await openEdgeWorld(connection.value, isBackup)
      : openTenantWorld(connection.value, user, credential);
  const provider = registeredProvider();
  const call =
    provider === undefined
      ? createCall(world.ask, world.shed)
      : createTracedCall(world.ask, tracingOf(provider), world.shed);
  return createClient(deadlineMs === undefined ? call : withDefaultDeadline(call, deadlineMs), async () => {
    await world.close();
    await connection.value.close();
  });
}

// Typed queries for the state of the cluster.

import type { OperationName } from "../../src/api/protocol/operations.js";
import type { FieldNames } from "../../src/base/config/renamed-fields.js";
import { subjects } from "../../src/base/names/subjects.js";
import type { HealthReport } from "../../src/control/health/report.js";
import { withoutAdvice } from "../../src/data/indexes/explain.js";
import { withWarnings } from "../../src/data/query/list-warnings.js";
import type { LoadHistory } from "../../src/prediction/load/load-history.js";
import type { BackupInfo } from "./backup-reports.js";
import type { CalendarInfo } from "./calendar.js";
import { type Call, type Fields, withoutUndefined } from "./call.js";
import type {
  AuditEntry,
  AuditPage,
  FragmentInfo,
  HotKeysResult,
  IncidentInfo,
  IndexInfo,
  LocksResult,
  MoveInfo,
  NodeInfo,
  PartitionInfo,
  QueriesResult,
  RestartState,
  RingShare,
  SurveyStatus,
  TableInfo,
  UserInfo,
  VerifyInfo,
} from "./cluster-types.js";
import { addCurrentNames, resultNames } from "./deprecated.js";
import type { ExpectedLoad, ForecastOptions, ForecastResult, ProfileInfo } from "./forecasts.js";
import type { GrowthState } from "./growth.js";
import { listWarnings } from "./list-sample.js";
import type { NatsLoad } from "./nats-load.js";
import { checkOptions } from "./options.js";
import type { PlanInfo } from "./plans.js";
import type { PublicationInfo } from "./publications.js";
import type { QuotaInfo } from "./quotas.js";
import { allTables } from "./table-pages.js";
import type { Deadline, OrderBy, ScanPlan } from "./table-types.js";

interface FragmentPage {
  readonly fragments: readonly FragmentInfo[];
  readonly next: number | null;
}

/** Queries for the state of the cluster, served by any router. */
export class Cluster {
  constructor(private readonly call: Call) {}
  /** Returns the id of the router that replied. */
  async ping(options: Deadline = {}): Promise<{ readonly router: string }> {
    const { router } = await this.ask<{ router: string }>("ping", options);
    return { router: String(router) };
  }
  /** Lists all tables. */
  async tables(): Promise<readonly TableInfo[]> {
    return (await allTables((body) => this.ask<{ tables: readonly TableInfo[] }>("tables", body))).tables;
  }
  /** Describes a table and its fragments. Throws `UNKNOWN_TABLE` if it does not exist. */
  async table(name: string): Promise<{ readonly table: TableInfo; readonly fragments: readonly FragmentInfo[] }> {
    const described = await this.ask<{ table: TableInfo; fragments: readonly FragmentInfo[] }>("table", { name });
    const isCut = described.fragments.length < described.table.fragments;
    return isCut ? { ...described, fragments: await this.fragments(name) } : described;
  }
  /** Lists a table's indexes with their build progress. */
  async indexes(table: string): Promise<readonly IndexInfo[]> {
    return (await this.ask<{ indexes: readonly IndexInfo[] }>("indexes", { table })).indexes;
  }
  /**
   * Explains which indexes a scan or aggregate with this filter and order would use. `Table.explain` runs a scan, and
   * also reports the rows examined.
   */
  async explain(
    table: string,
    filter?: object,
    options: { readonly orderBy?: OrderBy | readonly OrderBy[] } = {},
  ): Promise<Pick<ScanPlan, "indexes" | "why" | "suggestedIndex" | "warnings">> {
    const { orderBy } = checkOptions("explain", options, { names: ["orderBy"], guards: [] });
    const plan = await this.ask<Pick<ScanPlan, "indexes" | "why">>("explain", { table, filter, orderBy });
    const scan = (body: Fields): Promise<Fields> => this.call(subjects.query(table, "scan"), body);
    const warnings = await listWarnings({ filter, orderBy }, scan);
    return withWarnings(warnings.length > 0 ? withoutAdvice(plan) : plan, warnings);
  }
  /** Lists the nodes and the leader of each control partition. */
  async nodes(): Promise<{ readonly nodes: readonly NodeInfo[]; readonly partitions: readonly PartitionInfo[] }> {
    return this.ask("nodes");
  }
  /** Lists all fragments, or those of one table. */
  async fragments(table?: string): Promise<readonly FragmentInfo[]> {
    const all: FragmentInfo[] = [];
    for (let skip: number | null = 0; skip !== null;) {
      const answer: FragmentPage = await this.ask("fragments", { table, skip });
      all.push(...answer.fragments);
      skip = answer.next !== null && answer.next > skip ? answer.next : null;
    }
    return all;
  }
  /** Returns each node's target and actual share of the replicas. */
  async ring(): Promise<readonly RingShare[]> {
    return (await this.ask<{ ring: readonly RingShare[] }>("ring")).ring;
  }
  /** Lists incidents and their outcomes, newest first. */
  async incidents(): Promise<readonly IncidentInfo[]> {
    return (await this.ask<{ incidents: readonly IncidentInfo[] }>("incidents")).incidents;
  }

  /** Returns the load forecast for a table, a fragment or a client group. */
  async forecast(request: ForecastOptions): Promise<ForecastResult> {
    return this.ask<ForecastResult>("forecast", request);
  }

  /**
   * Returns the latest replica comparisons for a table's fragments. With `begin`, also starts new ones; poll until
   * their results are past the `lsn` returned by that call.
   */
  async verify(table: string, fragment: number | undefined, begin: boolean): Promise<readonly VerifyInfo[]> {
    const asked = { table, fragment, begin };
    return (await this.ask<{ fragments: readonly VerifyInfo[] }>("verify", asked)).fragments;
  }

  /** Lists running moves, or with `history` finished ones, oldest first. */
  async moves(history = false): Promise<readonly MoveInfo[]> {
    return (await this.ask<{ moves: readonly MoveInfo[] }>("moves", { history })).moves;
  }

  /** Returns whether the cluster is saturated, its bottleneck, and each node's load and capacity. */
  async health(): Promise<HealthReport> {
    return this.ask("health");
  }

  /** Returns the load of each NATS server and the state of balancing, or undefined if the cluster does not report it. */
  async natsLoad(): Promise<NatsLoad | undefined> {
    return (await this.ask<{ load?: NatsLoad | null }>("natsStatus")).load ?? undefined;
  }

  /** Returns the current plan and its reasons for each control partition. */
  async plan(): Promise<readonly PlanInfo[]> {
    const { plans } = await this.ask<{ plans: readonly PlanInfo[] }>("plan");
    for (const { scaling } of plans) if (scaling) addCurrentNames(scaling, resultNames.scaling);
    return plans.map((plan) => addCurrentNames(plan, resultNames.plan));
  }

  /** Returns up to four weeks of the total load, or undefined if the cluster has not recorded any. */
  async loadHistory(): Promise<LoadHistory | undefined> {
    const { plans } = await this.ask<{ plans: readonly { history?: LoadHistory | null }[] }>("plan", { history: true });
    return plans[0]?.history ?? undefined;
  }

  /** Lists the hottest keys by fragment, for one table or all. */
  async hot(table?: string): Promise<HotKeysResult & SurveyStatus> {
    return this.ask("hot", { table }, resultNames.survey);
  }

  /** Lists up to 200 query shapes by total time since the nodes started. `reset` then clears the statistics. */
  async queries(request: { readonly table?: string; readonly reset?: boolean } = {}): Promise<QueriesResult> {
    return this.ask("queries", request);
  }

  /** Lists locked rows, oldest lock first, optionally filtered by table and minimum age (`heldMs`). */
  async transactions(
    request: { readonly table?: string; readonly heldMs?: number } = {},
  ): Promise<LocksResult & SurveyStatus> {
    return this.ask("transactions", request, resultNames.survey);
  }

  /** Lists the tables that publish their changes. */
  async publications(): Promise<readonly PublicationInfo[]> {
    return (await this.ask<{ publications: readonly PublicationInfo[] }>("publications")).publications;
  }

  /** Lists the users created with `addUser`. */
  async users(): Promise<readonly UserInfo[]> {
    return (await this.ask<{ users: readonly UserInfo[] }>("users")).users;
  }

  /** Reads the audit log of administrative requests and their outcomes, newest first. */
  async audit(limit?: number, before?: number): Promise<AuditPage & { readonly entries: readonly AuditEntry[] }> {
    return this.ask("audit", { limit, before }, resultNames.audit);
  }

  /** Returns the progress of `admin.grow`. */
  async growthState(): Promise<GrowthState> {
    return this.ask<GrowthState>("growthState");
  }

  /** Returns the progress of the latest rolling restart. */
  async restartState(): Promise<RestartState> {
    return this.ask<RestartState>("restartState");
  }

  /** Lists the quotas of client groups, with their usage and when they are expected to be reached. */
  async quotas(): Promise<readonly QuotaInfo[]> {
    return (await this.ask<{ quotas: readonly QuotaInfo[] }>("quotas")).quotas;
  }

  /** Lists the continuous backups by name, each with its last report and its lag. */
  async backups(): Promise<readonly BackupInfo[]> {
    return (await this.ask<{ backups: readonly BackupInfo[] }>("backups")).backups;
  }

  /** Returns the calendar of special days, or null if none is set. */
  async calendar(): Promise<CalendarInfo | null> {
    return (await this.ask<{ calendar: CalendarInfo | null }>("calendar")).calendar;
  }

  /** Lists the profiles and events, and their next occurrences. */
  async profiles(): Promise<readonly ProfileInfo[]> {
    return (await this.ask<{ profiles: readonly ProfileInfo[] }>("profiles")).profiles;
  }

  /** Returns whether the next load of an event or profile fits. Throws `UNKNOWN_PROFILE`. */
  outlook(name: string): Promise<ExpectedLoad> {
    return this.ask<ExpectedLoad>("outlook", { name });
  }

  /** Replies from the cluster are not validated. */
  private async ask<Answer>(op: OperationName, body: object = {}, renamed: FieldNames = {}): Promise<Answer> {
    return addCurrentNames(await this.call(subjects.cluster(op), withoutUndefined(body)), renamed) as Answer;
  }
}

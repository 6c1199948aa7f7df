// Typed administrative operations.

import { setTimeout as pause } from "node:timers/promises";
import { type OperationName, operationOf } from "../../src/api/protocol/operations.js";
import type { RecoveryStatus } from "../../src/api/protocol/recovery-status.js";
import { type FieldNames, withOldNames } from "../../src/base/config/renamed-fields.js";
import { fault } from "../../src/base/kernel/fault.js";
import { subjects } from "../../src/base/names/subjects.js";
import { afterPartialWork, FaultError } from "../platform/fault-error.js";
import type { ReportBackupOptions } from "./backup-reports.js";
import { type CalendarOptions, withDays } from "./calendar.js";
import type { Call, Fields } from "./call.js";
import type {
  AddUserOptions,
  AlterTableOptions,
  AlterTableResult,
  CreateIndexOptions,
  CreateTableOptions,
  CreateTableResult,
  IndexInfo,
  MergeOptions,
  MoveOptions,
  SplitOptions,
  UserLogin,
} from "./cluster-types.js";
import type { ClusterVersionInfo } from "./cluster-version.js";
import { defaultDeadlineOf } from "./default-deadline.js";
import { optionNames } from "./deprecated.js";
import type { ExpectedLoad, ExpectOptions, ProfileOptions } from "./forecasts.js";
import type { GrowOptions, GrowthPlan, Resized, ResizeOptions } from "./growth.js";
import type { JournalOptions, JournalReply, JournalTables } from "./journal.js";
import { checkOptions, type OptionRule } from "./options.js";
import type { PublicationOptions } from "./publications.js";
import type { QuotaInfo, QuotaOptions } from "./quotas.js";
import { noteKeptSchema, withAllViolations } from "./row-checks.js";
import { exportLogins, type ImportedLogins, importLogins, type SavedLogins } from "./saved-logins.js";
import { Steps } from "./steps.js";
import { allTables } from "./table-pages.js";
import type { Deadline } from "./table-types.js";
import type { TenantCredentialOptions, TenantLogin } from "./tenant-credentials.js";
import { adminTuning } from "./tuning.js";

/** Administrative operations. Each throws `FORBIDDEN` without permission for `foreshard.query._cluster.<op>`. */
export class Admin {
  constructor(private readonly call: Call) {}

  /** Creates a table and waits until it serves requests. Throws `TABLE_EXISTS` or `BAD_NAME`. */
  async createTable(request: CreateTableOptions): Promise<CreateTableResult> {
    const { table, fragments, replicas, copies } = noteKeptSchema(await this.ask("createTable", request));
    const made = { table: String(table), fragments: Number(fragments), replicas: Number(replicas) };
    return typeof copies === "number" ? { ...made, copies } : made;
  }
  /**
   * Changes a table's default TTL, replica count, tenant key or schema, online. Every request that starts after the
   * call has returned uses the new TTL, tenant key and schema. With a schema, it reads all rows and reports those that
   * violate it; `signal` cancels only that. Repeating the call is harmless. Throws `UNKNOWN_TABLE`.
   */
  async alterTable(request: AlterTableOptions): Promise<AlterTableResult> {
    const rule = ruleOf("alterTable", request, ["signal", "onProgress"]);
    const { signal, onProgress, ...settings } = checkOptions("alterTable", request, rule);
    const reply = await this.ask("alterTable", settings);
    return (await withAllViolations(this.call, reply, { signal, onProgress })) as unknown as AlterTableResult;
  }
  /**
   * Permanently removes a table and its rows, after waiting for its open transactions. `force` does not wait, and may
   * lose their writes in other tables.
   */
  async dropTable(name: string, options?: { readonly force?: boolean }): Promise<void> {
    await this.ask("dropTable", options?.force === true ? { name, force: true } : { name });
  }
  /**
   * Creates an index and waits until it is built, calling `progress` meanwhile. Scans and aggregates use it
   * automatically. Repeating the call is harmless. Throws `NOT_POSSIBLE` if uniqueness cannot be enforced or is already
   * violated, and `EXISTS` if it conflicts with another index.
   */
  async createIndex(
    request: CreateIndexOptions,
    progress: (index: IndexInfo) => void = () => undefined,
  ): Promise<IndexInfo> {
    const { signal, ...body } = checkOptions("createIndex", request, ruleOf("createIndex", request, ["signal"]));
    const { table, name } = body;
    const steps = new Steps({ signal });
    const isNew = signal !== undefined && (await steps.read(() => this.findIndex(table, name))) === undefined;
    await this.ask("createIndex", body);
    try {
      return await this.awaitIndex(table, name, steps, progress);
    } catch (error) {
      if (isNew && signal.aborted && error === signal.reason)
        await this.askAfter(`index ${name} was created and is still being built`, "dropIndex", { table, name });
      throw error;
    }
  }
  private async findIndex(table: string, name: string): Promise<IndexInfo | undefined> {
    const { indexes } = await this.ask("indexes", { table });
    return (indexes as readonly IndexInfo[]).find((index) => index.name === name);
  }
  private async awaitIndex(
    table: string,
    name: string,
    steps: Steps,
    progress: (index: IndexInfo) => void,
  ): Promise<IndexInfo> {
    for (;;) {
      const made = await steps
        .read(() => this.findIndex(table, name))
        .catch((error: unknown) => Promise.reject(afterPartialWork(error, `index ${name} was created`)));
      if (made === undefined)
        throw new FaultError(fault("NOT_FOUND", `index ${name} was dropped while it was being built`));
      if (made.state === "ready") return made;
      if (made.state === "refused") {
        await this.askAfter(`index ${name} was created and found duplicates`, "dropIndex", { table, name });
        throw new FaultError(
          fault("NOT_POSSIBLE", `index ${name} cannot be unique: ${made.why ?? "there are duplicate values"}`),
        );
      }
      progress(made);
      await pause(adminTuning.pollIntervalMs);
    }
  }
  /** Drops an index without affecting rows. Throws `NOT_FOUND` if it does not exist. */
  async dropIndex(table: string, name: string): Promise<void> {
    await this.ask("dropIndex", { table, name });
  }
  /**
   * Splits a fragment at the key `at`, or by default where its load is halved. `upperLoad` is the child's share of the
   * recent load, or null if there are too few samples. Without `at`, throws `NOT_POSSIBLE` if one key has nearly all
   * the load.
   */
  async split(
    request: SplitOptions,
  ): Promise<{ readonly fragment: number; readonly child: number; readonly upperLoad: number | null }> {
    const { fragment, child, upperLoad } = await this.ask("split", request);
    return {
      fragment: Number(fragment),
      child: Number(child),
      upperLoad: typeof upperLoad === "number" ? upperLoad : null,
    };
  }
  /** Merges two adjacent fragments. */
  async merge(request: MergeOptions): Promise<void> {
    await this.ask("merge", request);
  }
  /**
   * Blocks new transactions for `forMs`, at most 5,000. Another call with the same `token` extends the pause, or ends
   * it if `forMs` is 0. `quiet`: no row of `tables` (default: all) is locked. `kept`: no transaction has started since
   * the token was first sent. Throws `NOT_POSSIBLE` if nodes are too old to support transactions.
   */
  async pauseTransactions(
    token: string,
    forMs: number,
    tables?: readonly string[],
  ): Promise<{ readonly quiet: boolean; readonly kept: boolean }> {
    const { quiet, kept } = await this.ask("pauseTransactions", { token, forMs, tables });
    return { quiet: quiet === true, kept: kept === true };
  }
  /** @internal Used by `foreshard recover`. */
  async recovery(): Promise<readonly RecoveryStatus[]> {
    return (await this.ask("recovery", {})).partitions as RecoveryStatus[];
  }
  /** @internal Used by `foreshard recover`. */
  async recover(from: "nodes" | "ledger"): Promise<void> {
    await this.ask("recover", { from });
  }
  /** @internal Used by `foreshard backup`. */
  async journalTables(): Promise<JournalTables> {
    return allTables(async (body) => (await this.ask("journalTables", body)) as unknown as JournalTables);
  }
  /** @internal Used by `foreshard backup`. */
  async journal(request: JournalOptions): Promise<JournalReply> {
    return (await this.ask("journal", request)) as unknown as JournalReply;
  }
  /** @internal Used by backups and restores. */
  savedUpdates(op: "exportUpdates" | "importUpdates", body: object): Promise<unknown> {
    return this.ask(op, body);
  }
  /** @internal Used by backups, restores and imports, which validate the reply. */
  replicaFiles(op: "describeFragment" | "offerFiles" | "acceptFiles" | "loadFiles", body: object): Promise<unknown> {
    return this.ask(op, body);
  }
  /** @internal Used by backups and restores, which validate the reply. */
  planning(
    op: "exportPlanning" | "importProfile" | "exportLoadHistory" | "importLoadHistory" | "rereadLoadHistory",
    body: object = {},
  ): Promise<unknown> {
    return this.ask(op, body);
  }
  /** Replaces the calendar of special days. Throws `BAD_REQUEST` if it is malformed. */
  async setCalendar(request: CalendarOptions): Promise<void> {
    await this.ask("setCalendar", await withDays(request));
  }
  /** Removes the calendar of special days, if there is one. */
  async clearCalendar(): Promise<void> {
    await this.ask("clearCalendar", {});
  }
  /** Creates or replaces a profile, which declares expected load. */
  async putProfile(request: ProfileOptions): Promise<void> {
    await this.ask("putProfile", request);
  }
  /** Announces an event, and returns whether its load fits. Throws `BAD_PROFILE` if it is past or overlaps another. */
  async expect(request: ExpectOptions): Promise<ExpectedLoad> {
    return (await this.ask("expect", request)) as unknown as ExpectedLoad;
  }
  /** Removes a profile, or cancels an event. Throws `UNKNOWN_PROFILE` if it does not exist. */
  async removeProfile(name: string): Promise<void> {
    await this.ask("removeProfile", { name });
  }
  /** Sets a client group's rate and storage limits. Returns its usage, waiting up to 5 s for it to be counted. */
  async setQuota(request: QuotaOptions): Promise<QuotaInfo> {
    const { group } = request;
    await this.ask("setQuota", request);
    const endMs = performance.now() + adminTuning.countTimeoutMs;
    for (;;) {
      const { quotas } = await this.askAfter("the quota was set", "quotas", {});
      const made = (quotas as readonly QuotaInfo[]).find((quota) => quota.group === group);
      if (made === undefined)
        throw new FaultError(fault("NOT_FOUND", `the quota of group ${group} was removed meanwhile`));
      if (made.isCounted || performance.now() > endMs) return made;
      await pause(adminTuning.pollIntervalMs);
    }
  }
  /** Removes a client group's quota. Throws `NOT_FOUND` if it has none. */
  async removeQuota(group: string): Promise<void> {
    await this.ask("removeQuota", { group });
  }
  /** Starts moving all replicas off a node and stops placing new ones on it. */
  async drain(node: string): Promise<void> {
    await this.ask("drain", { node });
  }
  /** Allows replicas to be placed on a node again. */
  async undrain(node: string): Promise<void> {
    await this.ask("undrain", { node });
  }
  /** Starts publishing a table's changes to its own JetStream stream, with a subject for each key. */
  async publishChanges(request: PublicationOptions): Promise<{ readonly stream: string; readonly subjects: string }> {
    const { stream, subjects } = await this.ask("publishChanges", request, optionNames.publishChanges);
    return { stream: String(stream), subjects: String(subjects) };
  }
  /** Stops publishing a table's changes and deletes the stream. */
  async unpublishChanges(table: string): Promise<void> {
    await this.ask("unpublishChanges", { table });
  }
  /** Creates a user. The password is returned only once. `pass` is as in `rotateUser`. */
  async addUser(request: AddUserOptions & { readonly pass?: string }): Promise<UserLogin> {
    return (await this.ask("addUser", request)) as unknown as UserLogin;
  }
  /** Issues a login that is limited to one tenant's rows. The password is returned only once. */
  async addTenantCredential(request: TenantCredentialOptions): Promise<TenantLogin> {
    return (await this.ask("addTenantCredential", request)) as unknown as TenantLogin;
  }
  /** Removes a user and closes its connections. */
  async removeUser(user: string): Promise<void> {
    await this.ask("removeUser", { user });
  }
  /** Sets a random password, or `pass` (18 random bytes in URL-safe base 64), and closes the user's connections. */
  async rotateUser(user: string, options: { readonly pass?: string } = {}): Promise<UserLogin> {
    return (await this.ask("rotateUser", { ...options, user })) as unknown as UserLogin;
  }
  /**
   * Revokes the tenant's credential `id`, or without `id` all that were issued so far. Returns once the nodes reject
   * them.
   */
  async revokeTenantCredentials(request: { readonly tenant: string; readonly id?: string } & Deadline): Promise<void> {
    await this.ask("revokeTenantCredentials", request);
  }
  /**
   * Returns what another cluster needs to accept this one's users and tenant credentials, or undefined if its revision
   * is still `unless`. Throws `NOT_POSSIBLE` below cluster version 4, or if the cluster does not manage its logins.
   */
  async exportLogins(
    options: { readonly unless?: string | undefined } & Deadline = {},
  ): Promise<SavedLogins | undefined> {
    const { unless, ...rest } = options;
    return exportLogins((op, body) => this.ask(op, { ...rest, ...body }), unless);
  }
  /** Merges exported logins into the cluster. It can be repeated, and undoes no removal, rotation or revocation. */
  async importLogins(saved: SavedLogins, options: Deadline = {}): Promise<ImportedLogins> {
    return importLogins((op, body) => this.ask(op, { ...options, ...body }), saved);
  }
  /** Records the progress of a continuous backup for `cluster.backups`, or with `remove` forgets the backup. */
  async reportBackup(request: ReportBackupOptions): Promise<void> {
    await this.ask("reportBackup", request);
  }
  /**
   * Starts a rolling restart; `cluster.restartState` reports its progress. While the cluster is degraded, the call
   * retries for up to a minute and passes the reason to `waiting`. If it times out or the program exits first, nothing
   * is restarted.
   */
  async rollingRestart(waiting: (missing: string) => void = () => undefined): Promise<void> {
    const endMs = performance.now() + adminTuning.restartTimeoutMs;
    for (;;) {
      try {
        await this.ask("rollingRestart", { deadlineMs: adminTuning.restartAskMs });
        return;
      } catch (error) {
        const missing = error instanceof FaultError ? error.detail?.missing : undefined;
        if (typeof missing !== "string" || performance.now() > endMs) throw error;
        waiting(missing);
      }
    }
  }
  /** Starts changing the number of nodes on a machine. The count persists across restarts. */
  async resize(request: ResizeOptions): Promise<Resized> {
    return (await this.ask("resize", request)) as unknown as Resized;
  }
  /**
   * Starts growing a cluster on one machine to three NATS servers, or to several machines. Requests pause once for
   * about `pauseMs`. `cluster.growthState` reports the progress. Repeating the call is harmless.
   */
  async grow(request: GrowOptions): Promise<GrowthPlan> {
    return (await this.ask("grow", request)) as unknown as GrowthPlan;
  }
  /** Abandons a growth that is still waiting for its servers. */
  async cancelGrowth(): Promise<void> {
    await this.ask("cancelGrowth", {});
  }
  /** Removes a node that is permanently down. */
  async removeNode(node: string): Promise<void> {
    await this.ask("removeNode", { node });
  }
  /**
   * For autoscalers: releases a node that was started but has not joined. It may be stopped once the plan lists it in
   * `release`. Throws `CONFLICT` if it has joined.
   */
  async releaseNode(node: string): Promise<void> {
    await this.ask("releaseNode", { node });
  }

  /** Returns the cluster version. */
  async clusterVersion(): Promise<ClusterVersionInfo> {
    return (await this.ask("clusterVersion", {})) as unknown as ClusterVersionInfo;
  }
  /** Keeps the cluster version from being raised. Throws `NOT_POSSIBLE` if that has already happened. */
  async holdVersion(): Promise<void> {
    await this.ask("holdVersion", {});
  }
  /**
   * Ends a hold, and waits up to 15 s for the raise unless something else blocks it. `force` raises the version even if
   * upgraded nodes are down or processes cannot be listed, and discards corrupt settings. Use it only if no process of
   * an older release is running.
   */
  async releaseVersion(options: { readonly force?: boolean } = {}): Promise<ClusterVersionInfo> {
    await this.ask("releaseVersion", options);
    const endMs = performance.now() + adminTuning.deadlineMs;
    for (;;) {
      const info = (await this.askAfter(
        "the hold was released",
        "clusterVersion",
        {},
      )) as unknown as ClusterVersionInfo;
      const isBlocked = info.held || info.waitingFor.length > 0;
      if (info.version >= info.latest || isBlocked || performance.now() > endMs) return info;
      await pause(adminTuning.pollIntervalMs);
    }
  }

  /** Starts a move and returns its id. */
  async move(request: MoveOptions): Promise<number> {
    const { move } = await this.ask("move", request, optionNames.move);
    return Number(move);
  }
  /** Cancels a move. Possible only before the hand-over. */
  async cancelMove(move: number): Promise<void> {
    await this.ask("cancelMove", { move });
  }
  /** Rolls a move back. Possible after the hand-over, until the last verification has passed. */
  async rollbackMove(move: number): Promise<void> {
    await this.ask("rollbackMove", { move });
  }
  /** Updates the planner's policy. Omitted fields are unchanged. */
  async setPolicy(policy: object): Promise<void> {
    await this.ask("setPolicy", { policy });
  }
  /** Sets a fragment's replica count; 0 restores the table's. Throws `NOT_POSSIBLE` if there are too few nodes. */
  async setReplicas(table: string, fragment: number, replicas: number): Promise<void> {
    await this.ask("replicas", { table, fragment, replicas });
  }

  private ask(op: OperationName, body: object, renamed: FieldNames = {}): Promise<Fields> {
    const checked = checkOptions(op, body, ruleOf(op, body, Object.keys(renamed)));
    const deadlineMs = Math.max(adminTuning.deadlineMs, defaultDeadlineOf(this.call));
    return this.call(subjects.cluster(op), { deadlineMs, ...withOldNames(checked, renamed) });
  }

  private askAfter(done: string, op: OperationName, body: object): Promise<Fields> {
    return this.ask(op, body).catch((error: unknown) => Promise.reject(afterPartialWork(error, done)));
  }
}

function ruleOf(op: OperationName, body: object, otherNames: readonly string[]): OptionRule {
  const { body: schema, rejects = {} } = operationOf(op);
  const names = [...Object.keys(schema.shape), ...otherNames, "deadlineMs"];
  // The router rejects these with a remedy.
  names.push(...Object.keys({ ...body }).filter((name) => Object.hasOwn(rejects, name)));
  // Profiles have a decoder of their own, which answers BAD_PROFILE.
  if (op === "putProfile") names.push(...Object.keys({ ...body }));
  return { names, guards: guards[op] ?? [] };
}

/** Options that may be omitted but must not be undefined. A user created without `tables` can access all tables. */
const guards: { readonly [Op in OperationName]?: readonly string[] } = {
  addUser: ["tables"],
  addTenantCredential: ["role", "tables", "ttlMs"],
  revokeTenantCredentials: ["id"],
};

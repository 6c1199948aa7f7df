// Reads the journals of all tables in passes, for `CommitOrder`. Tables that are not backed up, including those of
// unique indexes, contribute only their locks, which order the transactions of the other tables. The hidden table of
// range updates also contributes its writes, if its owner is backed up.
// A source is an uninterrupted reading of one table's journal. If records are lost, the table gets a new source.

import { featureVersions, minClusterVersion } from "../../../src/base/config/versions.js";
import { decodeJournalPage, type JournalPage } from "../../../src/data/fragment/journal.js";
import { withRetries } from "../../bulk/retry.js";
import { type Client, FaultError } from "../../client/index.js";
import type { JournalReply, JournalTable, JournalTables } from "../../client/journal.js";
import { holdsUpdates, type Owner } from "../saved-updates.js";
import type { Catalog, JournalPosition, Span } from "./catalog.js";
import { ClockTracker } from "./clock-tracker.js";
import type { CommitOrder } from "./commit-order.js";
import { advanceHeads, isRolledBack } from "./rollback.js";
import { Stalls } from "./stalls.js";

export interface Source extends JournalPosition {
  readonly origin: Span["origin"];
  /** For a new table: when it was created. */
  createdMs?: number;
  /** A load of files has ended the previous source. */
  wasLoaded?: true;
  /** From the latest list of tables. */
  info?: JournalTable;
}

export interface UpdatedTable extends Owner {
  readonly updatesSource: number;
}

export interface JournalListener {
  warn(text: string): void;
  /** Called after each reply. Reading continues when the promise resolves. */
  onRead?(): Promise<void>;
  /** Called before a source whose records were trimmed is replaced. */
  onTrimmed?(source: Source, why: string): void;
}

/** Nodes keep 128 records of a fragment in memory. Passes are spaced so that they rarely need older ones. */
const recordsPerPass = 48;
export const minPauseMs = 20;
const maxPauseMs = 1000;
const tablesAtOnce = 8;
const deadlineMs = 10_000;
/** For a journal whose last read failed, while the other tables wait. */
const retryDeadlineMs = 3000;
/** Maximum number of records and writes whose time is not known yet. Beyond it, the backup has a gap. */
const maxPending = 4_000_000;

export class Journals {
  readonly sources: Map<number, Source>;
  /** The most records that one fragment contributed to the last pass. */
  private busiest = 0;
  private pauseMs = maxPauseMs / 4;
  /** Whether backups of this cluster hold the progress of range updates. */
  hasUpdates = false;
  /** Set from the detection of a rollback until a checkpoint has stored the resulting gap. */
  hasUnsavedRollback = false;
  /** Whether the last pass found a table that is about to be dropped. */
  isDropPending = false;
  /** Stalled sources whose late records could not be dated. The next checkpoint stores their gaps. */
  readonly undated = new Set<number>();
  readonly clock: ClockTracker;
  private readonly stalls = new Stalls((source) => this.probe(source));
  private readonly records = new Map<number, number>();

  constructor(
    private readonly client: Client,
    private readonly catalog: Catalog,
    private readonly order: CommitOrder,
    private readonly listener: JournalListener,
  ) {
    this.sources = new Map(catalog.positions.map((position) => [position.source, { ...position, origin: "start" }]));
    this.clock = new ClockTracker(catalog, order.passMs, listener.warn);
  }

  isBackedUp({ name, valuesOf }: Pick<Source, "name" | "valuesOf">): boolean {
    return valuesOf === undefined && (this.catalog.tables?.includes(name) ?? true);
  }

  /** The tables that are backed up with the progress of range updates, by their sources. */
  updatedTables(): ReadonlyMap<number, UpdatedTable> {
    const all = [...this.sources.values()];
    const hidden = new Map(
      all.filter((one) => this.readsUpdates(one)).map(({ valuesOf, source }) => [valuesOf, source]),
    );
    return new Map(
      all.flatMap(({ id, name, source }) => {
        const updatesSource = hidden.get(name);
        return updatesSource === undefined ? [] : [[source, { id, name, updatesSource }] as const];
      }),
    );
  }

  private readsUpdates({ holdsUpdates, valuesOf = "" }: JournalPosition): boolean {
    return holdsUpdates === true && this.isBackedUp({ name: valuesOf });
  }

  positions(): JournalPosition[] {
    return [...this.sources.values()].map(
      ({ origin: _, createdMs: __, info: ___, wasLoaded: ____, ...position }) => position,
    );
  }

  /** The time to wait after a pass, adapted to the rate of records. */
  nextPauseMs(): number {
    const factor = Math.min(2, recordsPerPass / Math.max(1, this.busiest));
    this.pauseMs = Math.min(maxPauseMs, Math.max(minPauseMs, this.pauseMs * factor));
    return this.pauseMs;
  }

  /** The sources that passes leave out. */
  stalled(): Source[] {
    return [...this.sources.values()].filter(({ stalledMs }) => stalledMs !== undefined);
  }

  describeStall(source: Source): string {
    return `${source.valuesOf ?? source.name} is unavailable (${this.stalls.reasonOf(source) ?? "it does not answer"})`;
  }

  /** Adds the tables whose unique indexes are among the sources. */
  withIndexedTables(sources: Iterable<number>): ReadonlySet<number> {
    const all = new Set(sources);
    const indexed = new Set([...all].map((source) => this.sources.get(source)?.valuesOf));
    for (const { name, source } of this.sources.values()) if (indexed.has(name)) all.add(source);
    return all;
  }

  /** Reads every log that is not stalled to its end. After an error, what was read counts towards the next pass. */
  async pass(signal: AbortSignal): Promise<void> {
    const { order, sources, stalls } = this;
    const endsMs = new Map<Source, number>();
    const skipped = new Set(this.stalled().filter((source) => stalls.skips(source)));
    const unread = (): Source[] =>
      [...sources.values()].filter((source) => !endsMs.has(source) && !skipped.has(source));
    this.records.clear();
    this.isDropPending = false;
    // A table that is missing from a list was created after the reads before that list.
    let listed: { readonly wallMs: number; readonly nowMs: number };
    do {
      const startMs = performance.now();
      const errors = await this.readAll(unread(), endsMs, signal);
      listed = { wallMs: Date.now(), nowMs: performance.now() };
      await this.list();
      await this.checkRollback();
      this.stallOrThrow(
        errors,
        startMs,
        [...endsMs.keys()].some((source) => this.isBackedUp(source)),
      );
      for (const source of errors.keys()) skipped.add(source);
    } while (unread().length > 0);
    const [stalled] = this.stalled();
    if (endsMs.size === 0 && stalled !== undefined)
      throw new FaultError({ code: "UNAVAILABLE", message: this.describeStall(stalled) });
    this.busiest = [...this.records.values()].reduce((most, count) => Math.max(most, count), 0);
    const endMs = Math.min(...endsMs.values());
    // A cluster without tables reports no time.
    const trip = { sentMs: listed.nowMs, receivedMs: listed.nowMs };
    order.endPass(Number.isFinite(endMs) ? endMs : this.clock.read(listed.wallMs, trip));
    this.clock.endPass(order.passMs, order.latestMs);
  }

  /** A source stalls only while it keeps another table waiting, and so not when the whole cluster is down. */
  private stallOrThrow(errors: ReadonlyMap<Source, unknown>, startMs: number, isOtherWaiting: boolean): void {
    let blocking: FaultError | undefined;
    for (const [source, error] of errors) {
      if (!this.sources.has(source.source)) continue;
      if (!(error instanceof FaultError) || error.code === "FORBIDDEN") throw error;
      if (!isOtherWaiting) this.stalls.forget(source);
      if (!isOtherWaiting || !this.stalls.fail(source, error.message, startMs))
        blocking ??= new FaultError({ code: error.code, message: `${source.name} cannot be read: ${error.message}` });
      else if (source.stalledMs === undefined) {
        source.stalledMs = this.order.passMs;
        this.listener.warn(`${this.describeStall(source)}; the other tables continue without it`);
      }
    }
    if (blocking !== undefined) throw blocking;
  }

  private probe(source: JournalPosition): Promise<boolean> {
    return this.poll(source, deadlineMs).then(({ more, cursor }) => !more || cursor !== source.cursor, isLost);
  }

  private poll(source: JournalPosition, deadlineMs: number): Promise<JournalReply> {
    const { name: table, id, cursor: from } = source;
    return this.client.admin.journal({
      table,
      id,
      detail: this.isBackedUp(source) || this.readsUpdates(source) ? "rows" : "locks",
      from,
      hashes: true,
      deadlineMs,
    });
  }

  private async readAll(queue: Source[], endsMs: Map<Source, number>, signal: AbortSignal) {
    const errors = new Map<Source, unknown>();
    const work = async (): Promise<void> => {
      for (let source = queue.shift(); source !== undefined; source = queue.shift()) {
        try {
          endsMs.set(source, await this.readToEnd(source, signal));
          if (source.stalledMs !== undefined)
            this.listener.warn(`${source.valuesOf ?? source.name} is available again`);
          source.stalledMs = undefined;
          this.stalls.forget(source);
        } catch (error) {
          if (isLost(error)) this.replace(source, error);
          else errors.set(source, error);
        }
      }
    };
    await Promise.all(Array.from({ length: tablesAtOnce }, work));
    signal.throwIfAborted();
    return errors;
  }

  /** Returns the time at which the end was reached, or Infinity if the source has ended. */
  private async readToEnd(source: Source, signal: AbortSignal): Promise<number> {
    const isRetry = source.stalledMs === undefined && this.stalls.reasonOf(source) !== undefined;
    while (this.sources.has(source.source)) {
      signal.throwIfAborted();
      const { name: table, cursor: from } = source;
      const sentMs = performance.now();
      const reply = await this.poll(source, isRetry ? retryDeadlineMs : deadlineMs);
      const trip = { sentMs, receivedMs: performance.now() };
      if (!this.sources.has(source.source)) break;
      const pages = reply.pages.map(pageOf);
      const heads = advanceHeads(source, pages);
      if (heads === undefined) {
        this.restartAll("the cluster was rolled back");
        break;
      }
      const sinceMs = source.stalledMs ?? this.order.passMs;
      const timeMs = this.receive(
        source,
        pages.map((page) => this.clock.convert(page, trip, sinceMs)),
      );
      source.heads = heads;
      source.cursor = reply.cursor;
      await this.listener.onRead?.();
      if (this.order.size > maxPending) this.restartAll("the backup was too far behind");
      else if (!reply.more) return timeMs;
      else if (reply.cursor === from)
        throw new FaultError({ code: "UNAVAILABLE", message: `a fragment of ${table} has no working primary` });
    }
    return Number.POSITIVE_INFINITY;
  }

  /** Returns the earliest time at which one of the pages was read. */
  private receive(source: Source, pages: readonly JournalPage[]): number {
    for (const page of pages) {
      const { fragment, entries, createdMs } = page;
      this.order.add(source.source, page, source.stalledMs);
      if (!this.canDate(source, page)) this.undated.add(source.source);
      this.isDropPending ||= page.isDropping === true;
      this.records.set(fragment, (this.records.get(fragment) ?? 0) + entries.length);
      for (const timeMs of [createdMs, entries[0]?.timeMs])
        if (timeMs != null) source.createdMs = Math.min(source.createdMs ?? timeMs, timeMs);
    }
    return pages.reduce((earliest, { timeMs }) => Math.min(earliest, timeMs), Number.POSITIVE_INFINITY);
  }

  /** A late lock may belong to a transaction whose other writes are already stored with an earlier time. */
  private canDate({ stalledMs }: Source, { entries }: JournalPage): boolean {
    if (stalledMs === undefined || entries.length === 0) return true;
    const takesLocks = entries.some(({ events }) => events.some(([kind]) => kind === "read" || kind === "write"));
    return !takesLocks && this.clock.isSteadySince(stalledMs);
  }

  private async list(): Promise<void> {
    const cluster = await this.client.admin.journalTables();
    const { tables, clusterCreatedMs, clusterVersion = 0 } = cluster;
    if (clusterCreatedMs !== this.catalog.clusterCreatedMs) throw otherCluster();
    this.hasUpdates = clusterVersion >= featureVersions.restoredUpdates;
    const listed = new Map(tables.map((table) => [`${table.name} ${table.id}`, table]));
    for (const source of this.sources.values()) {
      const key = `${source.name} ${source.id}`;
      const info = listed.get(key);
      if (info === undefined) this.end(source);
      else source.info = info;
      listed.delete(key);
    }
    const origin = this.order.passMs === 0 ? "start" : "created";
    for (const info of listed.values()) this.begin({ ...info, info }, origin);
    for (const source of this.sources.values())
      if (source.info !== undefined && holdsUpdates(source.info, cluster)) source.holdsUpdates = true;
  }

  private async checkRollback(): Promise<void> {
    if (this.hasUnsavedRollback || !(await isRolledBack(this.client, this.catalog))) return;
    this.hasUnsavedRollback = true;
    this.restartAll("the cluster was rolled back, or was told to forget this backup");
  }

  private begin(
    { name, id, valuesOf, holdsUpdates, info }: Pick<Source, "name" | "id" | "valuesOf" | "holdsUpdates" | "info">,
    origin: Span["origin"],
    wasLoaded = false,
  ) {
    const source = this.catalog.nextNumber++;
    const cursor = origin === "created" ? "start" : "now";
    this.sources.set(source, {
      name,
      id,
      valuesOf,
      holdsUpdates,
      source,
      cursor,
      heads: {},
      origin,
      ...(info && { info }),
      ...(wasLoaded && { wasLoaded }),
    });
  }

  private end({ source }: Source): void {
    this.sources.delete(source);
    this.order.forget(source);
  }

  private replace(source: Source, { code, detail }: FaultError): void {
    const wasLoaded = detail.wasLoaded === true;
    const missing = wasLoaded
      ? "an import or a restore has loaded files into it"
      : "the log no longer holds its changes";
    if (code === "TRIMMED") this.listener.onTrimmed?.(source, missing);
    this.restart(source, code === "TRIMMED" ? missing : "its log was rolled back", wasLoaded);
  }

  /** Without the locks of a unique index, the order of its table's writes is unknown too. */
  private restart(lost: Source, why: string, wasLoaded = false): void {
    const indexed = [...this.sources.values()].filter(({ name }) => name === lost.valuesOf);
    for (const source of [lost, ...indexed]) {
      if (!this.sources.has(source.source)) continue;
      this.end(source);
      this.begin(source, this.order.passMs === 0 ? "start" : "gap", wasLoaded);
      if (this.isBackedUp(source)) this.listener.warn(`${source.name} has a gap and is copied again: ${why}`);
    }
  }

  private restartAll(why: string): void {
    this.order.clear();
    for (const source of [...this.sources.values()]) this.restart(source, why);
  }
}

function isLost(error: unknown): error is FaultError {
  return error instanceof FaultError && ["TRIMMED", "BAD_CURSOR"].includes(error.code);
}

function pageOf(encoded: Uint8Array): JournalPage {
  const page = decodeJournalPage(encoded);
  if (!page.ok) throw new FaultError(page.fault);
  return page.value;
}

export function otherCluster(): FaultError {
  const message = "this folder holds the continuous backup of another cluster: choose a new folder";
  return new FaultError({ code: "NOT_POSSIBLE", message, detail: { isOtherCluster: true } });
}

export async function identifyCluster({ admin }: Client): Promise<JournalTables> {
  try {
    const cluster = await withRetries(() => admin.journalTables());
    if ((cluster.clusterVersion ?? 0) >= minClusterVersion) return cluster;
  } catch (error) {
    if (!(error instanceof FaultError) || error.code !== "UNKNOWN_OPERATION") throw error;
  }
  throw new FaultError({
    code: "NOT_POSSIBLE",
    message: `this backup needs cluster version ${minClusterVersion} or higher: upgrade the hosts, or use the command of their release`,
  });
}

// Reads the journals of all tables in passes, for `CommitOrder`. Tables that are not backed up, including those of
// unique indexes, contribute only their locks, which order the transactions of the other tables.
// A source is an uninterrupted reading of one table's journal. If records are lost, the table gets a new source.

import { type Client, FaultError } from "../../../cluster/client/index.js";
import type { JournalTable } from "../../../cluster/client/journal.js";
import { decodeJournalPage, type JournalPage } from "../../../src/fragment/journal.js";
import type { Catalog, JournalPosition, Span } from "./catalog.js";
import type { CommitOrder } from "./commit-order.js";
import { advanceHeads, isRolledBack } from "./rollback.js";

export interface Source extends JournalPosition {
  readonly origin: Span["origin"];
  /** For a new table: when it was created. */
  createdMs?: number;
  /** From the latest list of tables. */
  info?: JournalTable;
}

const tablesAtOnce = 8;
const deadlineMs = 10_000;
/** Maximum number of records and writes whose time is not known yet. Beyond it, the backup has a gap. */
const maxPending = 4_000_000;

export class Journals {
  readonly sources: Map<number, Source>;
  /** The most records that one fragment contributed to the last pass. */
  busiest = 0;
  /** Set from the detection of a rollback until a checkpoint has stored the resulting gap. */
  hasUnsavedRollback = false;
  private readonly records = new Map<number, number>();

  constructor(
    private readonly client: Client,
    private readonly catalog: Catalog,
    private readonly order: CommitOrder,
    private readonly warn: (text: string) => void,
  ) {
    this.sources = new Map(catalog.positions.map((position) => [position.source, { ...position, origin: "start" }]));
  }

  isBackedUp({ name, valuesOf }: Pick<Source, "name" | "valuesOf">): boolean {
    return valuesOf === undefined && (this.catalog.tables?.includes(name) ?? true);
  }

  positions(): JournalPosition[] {
    return [...this.sources.values()].map(({ origin: _, createdMs: __, info: ___, ...position }) => position);
  }

  /** Reads every log to its end. After an error, what was read counts towards the next pass. */
  async pass(signal: AbortSignal): Promise<void> {
    const endsMs = new Map<Source, number>();
    const unread = (): Source[] => [...this.sources.values()].filter((source) => !endsMs.has(source));
    this.records.clear();
    // A table that is missing from a list was created after the reads before that list.
    let listedMs: number;
    do {
      const errors = await this.readAll(unread(), endsMs, signal);
      listedMs = Date.now();
      await this.list();
      await this.checkRollback();
      for (const [{ source }, error] of errors) if (this.sources.has(source)) throw error;
    } while (unread().length > 0);
    this.busiest = [...this.records.values()].reduce((most, count) => Math.max(most, count), 0);
    this.order.endPass(endsMs.size === 0 ? listedMs : Math.min(...endsMs.values()));
  }

  private async readAll(queue: Source[], endsMs: Map<Source, number>, signal: AbortSignal) {
    const errors = new Map<Source, unknown>();
    const work = async (): Promise<void> => {
      for (let source = queue.shift(); source !== undefined; source = queue.shift()) {
        try {
          endsMs.set(source, await this.readToEnd(source, signal));
        } catch (error) {
          const isLost = error instanceof FaultError && ["TRIMMED", "BAD_CURSOR"].includes(error.code);
          if (isLost) this.restart(source, "the log no longer holds its changes");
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
    const detail = this.isBackedUp(source) ? "rows" : "locks";
    while (this.sources.has(source.source)) {
      signal.throwIfAborted();
      const { name: table, id, cursor: from } = source;
      const reply = await this.client.admin.journal({ table, id, detail, from, deadlineMs });
      if (!this.sources.has(source.source)) break;
      const pages = reply.pages.map(pageOf);
      const heads = advanceHeads(source, pages);
      if (heads === undefined) {
        this.restartAll("the cluster was rolled back");
        break;
      }
      const timeMs = this.receive(source, pages);
      source.heads = heads;
      source.cursor = reply.cursor;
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
      this.order.add(source.source, page);
      this.records.set(fragment, (this.records.get(fragment) ?? 0) + entries.length);
      for (const timeMs of [createdMs, entries[0]?.timeMs])
        if (timeMs != null) source.createdMs = Math.min(source.createdMs ?? timeMs, timeMs);
    }
    return pages.reduce((earliest, { timeMs }) => Math.min(earliest, timeMs), Number.POSITIVE_INFINITY);
  }

  private async list(): Promise<void> {
    const { tables, clusterCreatedMs } = await this.client.admin.journalTables();
    if (clusterCreatedMs !== this.catalog.clusterCreatedMs) throw otherCluster();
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
  }

  private async checkRollback(): Promise<void> {
    if (this.hasUnsavedRollback || !(await isRolledBack(this.client, this.catalog))) return;
    this.hasUnsavedRollback = true;
    this.restartAll("the cluster was rolled back, or was told to forget this backup");
  }

  private begin(
    { name, id, valuesOf, info }: Pick<Source, "name" | "id" | "valuesOf" | "info">,
    origin: Span["origin"],
  ) {
    const source = this.catalog.nextNumber++;
    const cursor = origin === "created" ? "start" : "now";
    this.sources.set(source, { name, id, valuesOf, source, cursor, heads: {}, origin, ...(info && { info }) });
  }

  private end({ source }: Source): void {
    this.sources.delete(source);
    this.order.forget(source);
  }

  /** Without the locks of a unique index, the order of its table's writes is unknown too. */
  private restart(lost: Source, why: string): void {
    const indexed = [...this.sources.values()].filter(({ name }) => name === lost.valuesOf);
    for (const source of [lost, ...indexed]) {
      if (!this.sources.has(source.source)) continue;
      this.end(source);
      this.begin(source, this.order.passMs === 0 ? "start" : "gap");
      if (this.isBackedUp(source)) this.warn(`${source.name} has a gap and is copied again: ${why}`);
    }
  }

  private restartAll(why: string): void {
    this.order.clear();
    for (const source of [...this.sources.values()]) this.restart(source, why);
  }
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

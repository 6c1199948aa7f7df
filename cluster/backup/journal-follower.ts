// Reads the journals during an ordinary backup, as a continuous backup does, and ends at one commit time: the cut.
// - Writes that are read before the cut begins all belong to the backup. They are passed on undated, which bounds memory.
// - The receiver and a bookmark together hold every write before the bookmark's positions.
// - Retries are bounded, except while the cluster is overloaded.

import { pause, unlessAborted } from "../bulk/retry.js";
import { type Client, FaultError } from "../client/index.js";
import { emptyCatalog } from "./continuous/catalog.js";
import { CommitOrder, type PendingWrites, type RowWrite } from "./continuous/commit-order.js";
import { Journals, minPauseMs, type UpdatedTable } from "./continuous/journals.js";
import { decodePending, encodePending } from "./continuous/pending.js";
import { refusal, tableReplaced } from "./faults.js";
import type { Bookmark, Manifest } from "./manifest.js";

export interface FollowerOptions {
  readonly client: Client;
  readonly tables: readonly string[];
  /** Tables without a position in it are followed from now on. */
  readonly from: Omit<Bookmark, "pending"> & { readonly pending: string | undefined };
  /** A table whose position has been trimmed when it is opened is followed from now on, too. */
  readonly mayRestart?: boolean;
  readonly signal: AbortSignal;
  /** Must take the writes synchronously. Reading pauses until the promise resolves. */
  receive(writes: readonly RowWrite[]): Promise<void>;
}

const retryAfterMs = 250;
const openTimeoutMs = 30_000;
const passTimeoutMs = 120_000;
const cutTimeoutMs = 60_000;

export class JournalFollower {
  /** Why a table was restarted. */
  readonly trimmed = new Map<string, string>();
  private readonly order: CommitOrder;
  private readonly journals: Journals;
  /** The source of each table, as of the first pass. */
  private opened: ReadonlyMap<string, number> = new Map();
  /** Ends the backup. A pass would take it for an error of the cluster, and retry. */
  private failure: unknown;
  private isCutting = false;

  constructor(private readonly options: FollowerOptions) {
    const { clusterCreatedMs, positions, pending } = options.from;
    const sources = positions.map(({ source }) => source);
    const catalog = emptyCatalog({ name: "", clusterCreatedMs, tables: [...options.tables], retentionMs: 0 });
    this.order = new CommitOrder(pending === undefined ? undefined : carriedOver(decodePending(pending), sources));
    const nextNumber = 1 + Math.max(0, ...sources);
    this.journals = new Journals(options.client, { ...catalog, positions, nextNumber }, this.order, {
      warn: () => undefined,
      onRead: () => this.passOn(),
      onTrimmed: ({ name, valuesOf = name }, why) => {
        if (options.mayRestart === true && this.opened.size === 0) this.trimmed.set(valuesOf, why);
        else if (options.tables.includes(valuesOf))
          this.failure ??= refusal(
            `the log no longer holds all changes of ${valuesOf}: take a full backup into a new folder`,
          );
      },
    });
  }

  /** Returns each table's source, which is a new one unless the table continues its position. No later write is missed. */
  async open(): Promise<ReadonlyMap<string, number>> {
    await this.catchUp(openTimeoutMs);
    this.opened = new Map(this.bookmark().positions.map(({ name, source }) => [name, source]));
    return this.opened;
  }

  /** Keeps up with the journals while `work` runs. If that fails, `work` is aborted. */
  async during<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const ended = new AbortController();
    const signal = AbortSignal.any([ended.signal, this.options.signal]);
    const follow = async (): Promise<void> => {
      while (await pause(this.journals.nextPauseMs(), signal)) await this.catchUp();
    };
    const following = follow();
    following.catch((error: unknown) => ended.abort(error));
    const result = await work(signal).finally(() => ended.abort());
    await following;
    return result;
  }

  /** Reads all that was written before the call. Returns false if a table was unavailable meanwhile. */
  async catchUp(timeoutMs = passTimeoutMs): Promise<boolean> {
    for (let failedMs: number | undefined; ; await pause(retryAfterMs, this.options.signal)) {
      const problem = await this.pass();
      if (problem === undefined) return failedMs === undefined;
      if (failedMs === undefined || problem.code === "OVERLOADED") failedMs = performance.now();
      if (performance.now() > failedMs + timeoutMs) throw problem;
    }
  }

  /** Passes on the writes up to a time after the call, with no partial transaction. Only `bookmark` may follow. */
  async cut(): Promise<Manifest["cut"]> {
    const { journals, order, options } = this;
    await this.catchUp();
    this.isCutting = true;
    const fromMs = Date.now();
    await this.catchUp();
    let goalMs = order.latestMs + 1;
    for (const endMs = performance.now() + cutTimeoutMs; performance.now() < endMs;) {
      await pause(minPauseMs, options.signal);
      // Times are final only after two consecutive passes over all tables.
      if (!(await this.catchUp())) continue;
      const { untilMs, writes, blocked } = order.release(journals.stalled().length > 0);
      const toMs = Date.now();
      await options.receive(writes);
      if (untilMs >= goalMs && !this.concernsBackup(blocked)) return { fromMs, toMs };
      goalMs = Math.max(goalMs, untilMs);
    }
    throw refusal(
      "open transactions did not finish in time for a consistent snapshot; run foreshard transactions to see their locks, and foreshard doctor to find unavailable fragments",
    );
  }

  updatedTables(): ReadonlyMap<number, UpdatedTable> {
    return this.journals.updatedTables();
  }

  bookmark(): Bookmark {
    const { journals, order, options } = this;
    return {
      clusterCreatedMs: options.from.clusterCreatedMs,
      positions: journals.positions().filter((position) => journals.isBackedUp(position)),
      pending: encodePending(order.save()),
    };
  }

  /** Returns the reason why the pass must be repeated, if it must. */
  private async pass(): Promise<FaultError | undefined> {
    const { journals } = this;
    const { signal } = this.options;
    const problem = await unlessAborted(journals.pass(signal), signal).then(() => undefined, retryable);
    if (this.failure !== undefined) throw this.failure;
    for (const [table, source] of this.opened) if (!journals.sources.has(source)) throw tableReplaced(table);
    const stalled = journals.stalled().find(({ source }) => this.concernsBackup([source]));
    return problem ?? (stalled && new FaultError({ code: "UNAVAILABLE", message: journals.describeStall(stalled) }));
  }

  private async passOn(): Promise<void> {
    const { receive, signal } = this.options;
    if (this.isCutting || signal.aborted) return;
    await receive(this.order.takeWrites()).catch((error: unknown) => {
      this.failure ??= error;
      throw error;
    });
  }

  private concernsBackup(sources: Iterable<number>): boolean {
    const { journals } = this;
    const all = journals.withIndexedTables(sources);
    return [...journals.sources.values()].some((one) => all.has(one.source) && journals.isBackedUp(one));
  }
}

/** The router that reads a journal may not know a table yet that another one has listed. */
function retryable(error: unknown): FaultError {
  if (error instanceof FaultError && (error.retry !== "no" || error.code === "UNKNOWN_TABLE")) return error;
  throw error;
}

/** Keeps the writes and locks of these sources. They precede the next cut, whatever the clock has done since. */
function carriedOver({ pass, records, transactions, locks }: PendingWrites, sources: readonly number[]): PendingWrites {
  const kept = new Set(sources);
  const undated = <T extends { readonly writes: RowWrite[] }>(one: T): T => ({
    ...one,
    timeMs: 0,
    writes: one.writes.filter(({ source }) => kept.has(source)),
  });
  return {
    pass,
    passMs: 0,
    records: records.map(undated),
    transactions: transactions.map(([id, transaction]) => [id, undated(transaction)]),
    locks: locks.filter(([, { source }]) => kept.has(source)),
  };
}

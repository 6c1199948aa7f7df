// Derives a commit time for every write from the journals of all tables, such that the writes before any time form a
// consistent state.
//
// A record's time is raised to that of the preceding record of its fragment, and to that of each transaction whose
// locks it releases. A transaction's time is that of its last lock, which is the moment at which it commits. A write
// that depends on another follows it in some fragment, so it never gets the earlier time, whatever the clocks say.
//
// The journals arrive in passes. Each pass reads every log to its end, and begins after the previous one has ended.
// - Whatever a record depends on arrives no later than in the next pass.
// - A record that was not in a pass was acknowledged after it, so its time is at least that of the pass.
// - `release` returns every write before its `untilMs`, and no later call returns another. Exempt are sources that
//   the passes leave out, and those that it reports as `blocked`.

import { type Bytes, byteText } from "../../../src/base/kernel/bytes.js";
import type { JournalEntry, JournalPage } from "../../../src/data/fragment/journal.js";
import { parseLockPosition } from "../../../src/data/fragment/lock-entry.js";

export interface RowWrite {
  /** Identifies the journal that the write came from. */
  readonly source: number;
  readonly position: Bytes;
  readonly version: number;
  readonly document: Bytes | null;
}

export interface TimedWrite extends RowWrite {
  readonly timeMs: number;
}

interface PendingRecord extends Pick<JournalEntry, "child" | "absorbed"> {
  readonly fragment: number;
  timeMs: number;
  /** Writes outside transactions. */
  readonly writes: RowWrite[];
  /** Ids of the transactions that took and released locks. */
  readonly locked: string[];
  readonly unlocked: string[];
}

interface Transaction {
  timeMs: number;
  isCommitted: boolean;
  /** Some of its writes have been released, so the others must get the same time. */
  isFinal?: boolean;
  /** The last pass that concerned the transaction. */
  pass: number;
  readonly writes: RowWrite[];
}

interface Lock {
  readonly source: number;
  readonly id: string;
  /** Set for a write lock. */
  readonly row: string | null;
}

/** What has been received but not released. It consists of plain data, so that it can be stored. */
export interface PendingWrites {
  readonly pass: number;
  readonly passMs: number;
  readonly records: readonly PendingRecord[];
  readonly transactions: readonly (readonly [string, Transaction])[];
  readonly locks: readonly (readonly [string, Lock])[];
}

/** A record that is dated later than this after it was read comes from a clock that has since been set back. */
const maxLeadMs = 1000;
/** Recovery ends a transaction sooner, unless one of its fragments is unavailable. */
const stuckAfterMs = 10_000;

export interface Released {
  readonly untilMs: number;
  readonly writes: readonly TimedWrite[];
  /** The sources in which a stuck transaction may still write at an earlier time. */
  readonly blocked: ReadonlySet<number>;
}

export class CommitOrder {
  /** No write received so far gets a later time. */
  latestMs: number;
  /** The number of records and writes in memory. */
  size = 0;
  /** The number of the current pass, and the times of the last two that have ended. */
  private pass: number;
  private lastPassMs: number;
  private earlierPassMs = 0;
  private records: PendingRecord[];
  private readonly transactions: Map<string, Transaction>;
  private readonly locks: Map<string, Lock>;
  /** The transaction that holds the write lock of each row. Nothing else can write that row. */
  private readonly writers = new Map<string, string>();

  constructor(saved: PendingWrites = { pass: 0, passMs: 0, records: [], transactions: [], locks: [] }) {
    this.pass = saved.pass;
    this.lastPassMs = saved.passMs;
    this.records = [...saved.records];
    this.transactions = new Map(saved.transactions);
    this.locks = new Map(saved.locks);
    for (const { id, row } of this.locks.values()) if (row !== null) this.writers.set(row, id);
    const timed = [...this.records, ...this.transactions.values()];
    this.latestMs = timed.reduce((latest, { timeMs }) => Math.max(latest, timeMs), saved.passMs);
  }

  get passMs(): number {
    return this.lastPassMs;
  }

  /** Pages of one source must be added in the order in which they were read. `sinceMs`: the last pass with it. */
  add(
    source: number,
    { fragment, timeMs: readMs, entries }: Omit<JournalPage, "chain">,
    sinceMs = this.lastPassMs,
  ): void {
    for (const { timeMs: writtenMs, events, commits = [], ...lineage } of entries) {
      const givenMs = writtenMs ?? (events.length > 0 ? readMs : 0);
      const timeMs = Math.max(sinceMs, Math.min(givenMs, readMs + maxLeadMs));
      const record: PendingRecord = { fragment, timeMs, writes: [], locked: [], unlocked: [], ...lineage };
      for (const event of events) {
        if (event[0] === "row")
          this.write(record, { source, position: event[1], version: event[2], document: event[3] });
        else if (event[0] === "unlock") this.unlock(record, source, event[1]);
        else this.lock(record, source, event[1], event[0] === "write");
      }
      for (const id of commits) this.commit(id);
      this.records.push(record);
      this.latestMs = Math.max(this.latestMs, timeMs);
      this.size += 1 + events.length;
    }
  }

  /** `timeMs`: the earliest time at which this pass read the end of a log. */
  endPass(timeMs: number): void {
    this.pass++;
    this.earlierPassMs = this.lastPassMs;
    this.lastPassMs = Math.max(timeMs, this.lastPassMs + 1);
    this.latestMs = Math.max(this.latestMs, this.lastPassMs);
  }

  /** Stops waiting for the locks of a source whose journal has ended, and discards its writes. */
  forget(source: number): void {
    for (const [name, lock] of this.locks) if (lock.source === source) this.removeLock(name, lock);
    for (const { writes } of [...this.records, ...this.transactions.values()]) {
      const kept = writes.filter((write) => write.source !== source);
      writes.length = 0;
      for (const write of kept) writes.push(write);
    }
  }

  /** Discards everything, after all journals have been abandoned. */
  clear(): void {
    this.records = [];
    this.size = 0;
    for (const map of [this.transactions, this.locks, this.writers]) map.clear();
  }

  /** Removes the writes whose time is final. Call it between passes. With `skipsStuck`, old locks do not delay it. */
  release(skipsStuck = false): Released {
    while (this.raiseTimes());
    const holders = new Set([...this.locks.values()].map(({ id }) => id));
    let untilMs = this.earlierPassMs;
    const stuckBeforeMs = skipsStuck ? untilMs - stuckAfterMs : 0;
    // A transaction that appeared in the last pass may have further locks in a log that this pass had already read.
    for (const [id, { pass, timeMs }] of this.transactions)
      if ((holders.has(id) && timeMs >= stuckBeforeMs) || pass >= this.pass - 1) untilMs = Math.min(untilMs, timeMs);
    const writes: TimedWrite[] = [];
    this.size = 0;
    const isReleased = ({ timeMs, writes: own }: PendingRecord | Transaction): boolean => {
      if (timeMs >= untilMs) this.size += 1 + own.length;
      else for (const write of own) writes.push({ ...write, timeMs });
      return timeMs < untilMs;
    };
    this.records = this.records.filter((record) => !isReleased(record));
    for (const [id, transaction] of this.transactions) {
      if (!isReleased(transaction)) continue;
      if (!holders.has(id)) this.transactions.delete(id);
      else if (transaction.writes.splice(0).length > 0) transaction.isFinal = true;
    }
    const blocked = new Set<number>();
    for (const { source, id, row } of this.locks.values())
      if (row !== null && (this.transactions.get(id)?.timeMs ?? untilMs) < untilMs) blocked.add(source);
    return { untilMs, writes, blocked };
  }

  /**
   * Removes all writes without dating them, and keeps only the locks. They all precede the `latestMs` of the next whole
   * pass, so only states after that time remain consistent.
   */
  takeWrites(): RowWrite[] {
    const writes = [...this.records, ...this.transactions.values()].flatMap((one) => one.writes.splice(0));
    const holders = new Set([...this.locks.values()].map(({ id }) => id));
    for (const id of this.transactions.keys()) if (!holders.has(id)) this.transactions.delete(id);
    this.records = [];
    this.size = this.transactions.size;
    return writes;
  }

  save(): PendingWrites {
    const { pass, passMs, records, transactions, locks } = this;
    return { pass, passMs, records, transactions: [...transactions], locks: [...locks] };
  }

  /** Returns whether the time of a transaction has changed, which may affect records that were already visited. */
  private raiseTimes(): boolean {
    const clocks = new Map<number | undefined, number>();
    let hasChanged = false;
    for (const record of this.records) {
      const { fragment, child, absorbed, locked, unlocked } = record;
      record.timeMs = Math.max(record.timeMs, clocks.get(fragment) ?? 0, clocks.get(absorbed) ?? 0);
      for (const id of unlocked) {
        const transaction = this.transactions.get(id);
        if (transaction?.isCommitted === true) record.timeMs = Math.max(record.timeMs, transaction.timeMs);
      }
      for (const id of locked) {
        const transaction = this.transactions.get(id);
        if (transaction === undefined || transaction.isFinal === true || transaction.timeMs >= record.timeMs) continue;
        transaction.timeMs = record.timeMs;
        hasChanged = true;
      }
      clocks.set(fragment, record.timeMs);
      if (child !== undefined) clocks.set(child, record.timeMs);
    }
    return hasChanged;
  }

  private write(record: PendingRecord, write: RowWrite): void {
    const id = this.writers.size === 0 ? undefined : this.writers.get(nameOf(write.source, write.position));
    const transaction = id === undefined ? undefined : this.commit(id);
    (transaction ?? record).writes.push(write);
  }

  private commit(id: string): Transaction | undefined {
    const transaction = this.transactions.get(id);
    if (transaction !== undefined) transaction.isCommitted = true;
    return transaction;
  }

  private lock(record: PendingRecord, source: number, entry: Bytes, isForWriting: boolean): void {
    const { row: position, id } = parseLockPosition(entry);
    const row = isForWriting ? nameOf(source, position) : null;
    const transaction = this.transactions.get(id) ?? { timeMs: record.timeMs, isCommitted: false, pass: 0, writes: [] };
    transaction.pass = this.pass;
    this.transactions.set(id, transaction);
    this.locks.set(nameOf(source, entry), { source, id, row });
    if (row !== null) this.writers.set(row, id);
    if (record.locked.at(-1) !== id) record.locked.push(id);
  }

  /** A lock is unknown if it was taken before its journal was opened, or only kept a decision. */
  private unlock(record: PendingRecord, source: number, entry: Bytes): void {
    const name = nameOf(source, entry);
    const lock = this.locks.get(name);
    if (lock === undefined) return;
    this.removeLock(name, lock);
    if (record.unlocked.at(-1) !== lock.id) record.unlocked.push(lock.id);
  }

  private removeLock(name: string, { id, row }: Lock): void {
    this.locks.delete(name);
    if (row !== null) this.writers.delete(row);
    const transaction = this.transactions.get(id);
    if (transaction !== undefined) transaction.pass = this.pass;
  }
}

function nameOf(source: number, position: Bytes): string {
  return `${source} ${byteText(position)}`;
}

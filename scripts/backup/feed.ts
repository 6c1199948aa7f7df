// Follows one table's change feed during a backup.
// - Between event loop turns, the receiver has taken exactly the changes before `cursor`.
// - Retries are bounded, except while the cluster is overloaded.

import { type Change, type Client, FaultError } from "../../cluster/client/index.js";
import { until } from "../../cluster/nats-server/until.js";
import { loadHash } from "../../cluster/platform/hash.js";
import { fault } from "../../src/kernel/fault.js";
import type { Hash } from "../../src/kernel/hash.js";
import { watchPlaceOf } from "../../src/query/cursor.js";
import type { WatchMark } from "../../src/query/query.js";
import { refusal } from "./faults.js";

const maxAttempts = 20;
const startLimitMs = 15_000;
const endLimitMs = 5_000;
const endTriesLimit = 24;
const shortPollMs = 20;

/** Must take the changes synchronously. The feed pauses until the promise resolves. */
export type Receiver = (changes: readonly Change<object>[]) => Promise<void>;

export type Discontinuity = "otherHistory" | "unverifiable";

export class Feed {
  private readonly stop = new AbortController();
  /** Aborts the current long poll and switches to short polls. */
  private finishing = new AbortController();
  private failed: unknown;
  private isAnswered = false;
  /** Consecutive failures. */
  private faults = 0;
  private lastFault: string | undefined;

  private constructor(
    private readonly client: Client,
    private readonly table: string,
    private readonly hash: Hash,
    private readonly receive: Receiver | undefined,
    private place: string | undefined,
  ) {}

  /** Follows the feed from `since`, or from now. No change is missed after the promise resolves. */
  static async open(client: Client, table: string, receive?: Receiver, since?: string): Promise<Feed> {
    const feed = new Feed(client, table, await loadHash(), receive, since);
    void feed.follow();
    await until(() => feed.failed !== undefined || feed.isAnswered, startLimitMs, 10);
    if (feed.isAnswered) return feed;
    feed.failed ??= timeoutError(table, startLimitMs, feed.lastFault);
    feed.close();
    throw feed.failed;
  }

  /**
   * Continues from an earlier backup, once the record hashes in its cursor have shown that the table descends from it.
   * Otherwise returns the reason why it cannot.
   */
  static async resume(client: Client, table: string, receive: Receiver, since: string): Promise<Feed | Discontinuity> {
    const [saved, now] = [marksIn(since, await loadHash()), await marksNow(client, table)];
    const lsns = new Map(now.map(({ fragment, lsn }) => [fragment, lsn]));
    if (saved.some(({ fragment, lsn }) => lsn > (lsns.get(fragment) ?? lsn))) return "otherHistory";
    if ([...saved, ...now].some(({ hash }) => hash === undefined)) return "unverifiable";
    let feed: Feed | undefined;
    try {
      feed = await Feed.open(client, table, receive, since);
      // A log is checked only when it is read.
      await feed.catchUp();
      return feed;
    } catch (error) {
      feed?.close();
      if (error instanceof FaultError && error.detail.isReplaced === true) return "otherHistory";
      throw error;
    }
  }

  get cursor(): string {
    return this.place ?? "";
  }

  /** Like `reach`, but then returns to long polls. */
  async catchUp(): Promise<void> {
    await this.reach();
    this.finishing = new AbortController();
  }

  /** Waits until all changes committed before this call have been received. */
  async reach(): Promise<void> {
    // Switch to short polls, because log records that change no row do not wake a long poll.
    this.finishing.abort();
    let leastLag = Number.POSITIVE_INFINITY;
    for (let tries = 0; tries < endTriesLimit; tries++) {
      // The end position of a fragment that has since been merged is never reached, so the positions are read again.
      const marks = await marksNow(this.client, this.table);
      const hasCaughtUp = await until(() => this.failed !== undefined || this.covers(marks), endLimitMs, 10);
      if (this.failed !== undefined) throw this.failed;
      if (hasCaughtUp) return;
      // A feed that is gaining may take any time.
      const lag = this.lagBehind(marks);
      if (lag < leastLag) [leastLag, tries] = [lag, 0];
    }
    throw timeoutError(this.table, endTriesLimit * endLimitMs, this.lastFault);
  }

  close(): void {
    this.failed ??= refusal("the backup has ended");
    this.stop.abort();
  }

  /** The log position reached in each fragment. */
  get marks(): readonly WatchMark[] {
    return marksIn(this.cursor, this.hash);
  }

  /** In log records. */
  private lagBehind(wanted: readonly WatchMark[]): number {
    const reached = new Map(this.marks.map(({ fragment, lsn }) => [fragment, lsn]));
    return wanted.reduce((sum, { fragment, lsn }) => sum + Math.max(0, lsn - (reached.get(fragment) ?? 0)), 0);
  }

  private covers(wanted: readonly WatchMark[]): boolean {
    const reached = new Map(this.marks.map((mark) => [mark.fragment, mark]));
    return wanted.every(({ fragment, lsn, hash }) => {
      const own = reached.get(fragment);
      return own !== undefined && (own.lsn > lsn || (own.lsn === lsn && (hash ?? own.hash) === own.hash));
    });
  }

  private async follow(): Promise<void> {
    while (!this.stop.signal.aborted) {
      try {
        await this.read();
      } catch (error) {
        if (this.faults >= maxAttempts || !(error instanceof FaultError) || error.retry === "no") {
          this.failed = explained(error, this.table);
          return;
        }
        if (error.code !== "OVERLOADED") this.faults++;
        this.lastFault = error.message;
        await new Promise((resolve) => setTimeout(resolve, 250));
      }
    }
  }

  private async read(): Promise<void> {
    // The first answer shows whether the cursor is valid, so it must not wait for a change.
    const isFirst = !this.isAnswered;
    const isFinishing = this.finishing.signal.aborted;
    const signal = isFinishing ? this.stop.signal : AbortSignal.any([this.stop.signal, this.finishing.signal]);
    const options = {
      signal,
      ...(this.place === undefined ? {} : { cursor: this.place }),
      ...(isFinishing || isFirst ? { waitMs: shortPollMs } : {}),
    };
    for await (const { changes, cursor } of this.client.table<object>(this.table).watch(options).batches()) {
      if (this.stop.signal.aborted) return;
      this.place = cursor;
      this.isAnswered = true;
      this.faults = 0;
      this.lastFault = undefined;
      await this.receive?.(changes);
      if (isFirst || isFinishing !== this.finishing.signal.aborted) return;
    }
  }
}

/** The current log position of each fragment. */
async function marksNow(client: Client, table: string): Promise<readonly WatchMark[]> {
  const feed = await Feed.open(client, table);
  feed.close();
  return feed.marks;
}

function marksIn(cursor: string | undefined, hash: Hash): readonly WatchMark[] {
  const place = watchPlaceOf(cursor, hash);
  if (!place.ok) throw refusal("this version cannot read the cluster's cursors: use the same version as the cluster");
  return place.value.marks;
}

function timeoutError(table: string, limitMs: number, cause = "see foreshard doctor"): Error {
  return refusal(`the changes of ${table} did not arrive within ${limitMs / 1000} s: ${cause}`);
}

function explained(error: unknown, table: string): unknown {
  if (!(error instanceof FaultError)) return error;
  if (error.code === "TRIMMED")
    return refusal(`the log no longer holds all changes of ${table}: take a full backup into a new folder`);
  return error.code === "BAD_CURSOR"
    ? new FaultError(
        fault("NOT_POSSIBLE", `${table} was replaced or rolled back during the backup: back up again`, {
          isReplaced: true,
        }),
      )
    : error;
}

// Simulated change feed readers, each polling one table.
// A failed poll is retried with the same cursor. A new feed starts after TRIMMED, and after BAD_CURSOR if a stream has
// lost records.

import type { Random } from "../../src/base/kernel/random.js";
import { subjects } from "../../src/base/names/subjects.js";
import { fieldsOf } from "../../tools/lab/workload/keys/clients.js";
import type { Feed, FeedChange } from "../../tools/lab/workload/keys/feed.js";
import { keyFromAnswer } from "../../tools/lab/workload/keys/plans.js";
import type { World } from "./world.js";

const waitMs = 400;
const answerMs = 3500;
const againMs = 100;
const pageLimit = 50;

export class Watchers {
  readonly feeds: Feed[] = [];
  /** Feeds that ended in that way. */
  trimmed = 0;
  private running = 0;
  private stopped = false;

  constructor(
    private readonly world: World,
    private readonly random: Random,
  ) {}

  get busy(): number {
    return this.running;
  }

  open(tables: readonly string[]): void {
    for (const table of tables) {
      this.running++;
      this.begin(table);
    }
  }

  /** Stops each reader at its next empty poll. Call after the cluster has recovered. */
  stop(): void {
    this.stopped = true;
  }

  private begin(table: string): void {
    this.poll(table, undefined, (cursor) => {
      const feed: Feed = { table, fromNs: this.nowNs(), toNs: 0, changes: [] };
      this.feeds.push(feed);
      this.goOn(feed, cursor);
    });
  }

  private goOn(feed: Feed, cursor: string): void {
    const last = this.stopped;
    const leftNs = this.nowNs();
    const polled = (next: string, changes: readonly FeedChange[]): void => {
      feed.changes.push(...changes);
      // More changes may follow a non-empty poll.
      if (!last || changes.length > 0) return this.goOn(feed, next);
      feed.toNs = leftNs;
      this.running--;
    };
    this.poll(feed.table, cursor, polled);
  }

  private poll(table: string, cursor: string | undefined, then: (cursor: string, changes: FeedChange[]) => void): void {
    const { network, clock } = this.world;
    const body = { waitMs, limit: 1 + this.random.below(pageLimit), ...(cursor === undefined ? {} : { cursor }) };
    network.ask(`w${table}`, subjects.query(table, "watch"), body, answerMs, (outcome) => {
      const answer = fieldsOf(outcome.kind === "answer" ? outcome.body : undefined);
      const code = fieldsOf(answer?.fault)?.code;
      if (code === "TRIMMED" || (code === "BAD_CURSOR" && this.world.log.counts.lostRecords > 0)) {
        this.trimmed++;
        return this.begin(table);
      }
      if (typeof answer?.cursor === "string" && Array.isArray(answer.changes))
        return then(
          answer.cursor,
          answer.changes.map((change) => changeOf(table, change)),
        );
      clock.after(againMs, () => this.poll(table, cursor, then));
    });
  }

  private nowNs(): number {
    return Math.round(this.world.clock.nowMs * 1e6);
  }
}

function changeOf(table: string, change: unknown): FeedChange {
  const { key, version, doc } = fieldsOf(change) ?? {};
  const document = fieldsOf(doc);
  const fields =
    document === undefined
      ? undefined
      : Object.fromEntries(Object.entries(document).map(([name, text]) => [name, String(text)]));
  return { key: keyFromAnswer(table, key), version: Number(version), fields };
}

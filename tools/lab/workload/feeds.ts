// Follows watches and published changes from the creation of a table, and compares them with the acknowledged writes.

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cluster/nats-server/until.js";
import { subjects } from "../../../src/base/names/subjects.js";
import type { FeedEntry } from "./environment.js";
import { type Step, sameDoc, stampOf } from "./model.js";
import { asFault, describeOperation, never, type Run } from "./run.js";
import { keyText, pick, type TestTable } from "./scenario.js";

export interface Feed {
  readonly kind: "watch" | "publish";
  readonly table: TestTable;
  /** All changes so far; undefined if the feed has ended with an error. */
  read(): Promise<readonly FeedEntry[] | undefined>;
  close(): Promise<void>;
}

/** Includes the wait for the deletion of expired rows. */
const catchUpTimeoutMs = 40_000;

export async function openWatch(run: Run, table: TestTable): Promise<Feed> {
  const { id, name } = table;
  const random = run.random.fork(`watch ${id}`);
  const lagMs = run.env.operatorMs * pick(random, [0.05, 0.2, 1]);
  const startMs = run.now();
  let entries: FeedEntry[] | undefined = [];
  let cursor: unknown;
  let isClosed = false;
  const poll = async (): Promise<void> => {
    const body =
      cursor === undefined ? {} : { cursor, waitMs: 1000, limit: run.isStopping ? 1000 : pick(random, [3, 1000]) };
    const answer = await run.retry(() => run.env.request(subjects.query(name, "watch"), body));
    entries?.push(...(answer.changes as FeedEntry[]));
    cursor = answer.cursor;
  };
  const onError = (error: unknown): void => {
    const { code, message } = asFault(error);
    // A router that is cut off may still know the previous generation of the table.
    const isStale = table.generation > 0 && startMs < run.healthySinceMs && code !== "TRIMMED";
    // A cursor may name a record that was lost afterwards.
    const isLost = (code === "TRIMMED" || code === "BAD_CURSOR") && run.env.losesLog;
    const isExpected = table.id !== id || !table.isOpen || isStale || isLost;
    run.expect("feeds", isExpected, () => `the watch of ${id} ended with ${code}: ${message}`);
    entries = undefined;
  };
  await poll().catch(onError);
  const following = (async () => {
    for (; !isClosed && entries !== undefined; await sleep(run.isStopping ? 50 : random.next() * 2 * lagMs))
      await poll().catch(onError);
    run.overlaps.record("watch", [name], run.since(startMs));
  })();
  const close = (): Promise<void> => {
    isClosed = true;
    return following;
  };
  return { kind: "watch", table, read: async () => (table.id === id ? entries : undefined), close };
}

export async function openPublication(run: Run, table: TestTable): Promise<Feed> {
  const read = await run.env.publish(table.name);
  run.overlaps.record("publish", [table.name], { startMs: run.now(), endMs: never });
  return { kind: "publish", table, read, close: async () => undefined };
}

/**
 * Checks, after writes have stopped, that replaying the feed yields the table, and that the feed contains the
 * acknowledged writes and no rejected ones.
 */
export async function checkFeed(run: Run, feed: Feed): Promise<void> {
  const { kind, table } = feed;
  const name = `${kind} of ${table.id}`;
  // Deletions in a lost part of the log are never published.
  const isComplete = kind === "watch" || !run.env.losesLog;
  const rows = new Map((await run.scan(table.name)).map((row) => [keyText(row.key), row]));
  const acknowledged = isComplete ? acknowledgedStamps(run, table.id) : [];
  let problems: string[] = [];
  const hasCaughtUp = async (): Promise<boolean> => {
    const entries = await feed.read();
    const stamps = new Set(entries?.map(({ doc }) => doc?.stamp));
    const missing = acknowledged
      .filter((stamp) => !stamps.has(stamp))
      .slice(0, 3)
      .map((stamp) => describeMissing(run, stamp));
    problems = entries === undefined ? [] : [...missing, ...differences(entries, rows, isComplete)];
    return problems.length === 0;
  };
  run.expect(
    "feeds",
    await until(hasCaughtUp, catchUpTimeoutMs, 1000),
    () => `${name}: ${problems.slice(0, 3).join("; ")}`,
  );
  const last = new Map<string, number>();
  const versions = new Map<unknown, number>();
  for (const { key, version, doc } of (await feed.read()) ?? []) {
    const id = keyText(key);
    // A publisher may repeat changes; readers skip versions that they have.
    const isNew = version > (last.get(id) ?? 0);
    run.expect("feeds", isNew || kind === "publish", () => `${name}: version ${version} of ${id} is out of order`);
    if (isNew) last.set(id, version);
    if (doc === null) continue;
    const error = run.rejected.get(doc.stamp);
    run.expect("feeds", error === undefined, () => `${name}: write ${doc.stamp} was applied despite ${error}`);
    run.expect(
      "feeds",
      (versions.get(`${id} ${doc.stamp}`) ?? version) === version,
      () => `${name}: ${doc.stamp} was applied twice`,
    );
    versions.set(`${id} ${doc.stamp}`, version);
  }
}

/** Returns the `stamp` (unique write id) of the last write to each row in each acknowledged request. */
function acknowledgedStamps(run: Run, table: string): unknown[] {
  const isWrite = (step: Step): boolean => step.table === table && step.op !== "check" && !step.skipsMismatch;
  return run.tenants
    .flatMap(({ history }) => history.filter(({ outcome }) => outcome === "ok"))
    .flatMap(({ steps }) => [...new Map(steps.filter(isWrite).map((step) => [step.key, stampOf(step)])).values()])
    .filter((stamp) => stamp !== undefined);
}

function describeMissing(run: Run, stamp: unknown): string {
  const writers = run.tenants.flatMap(({ history }) =>
    history.filter(({ steps }) => steps.some((step) => stampOf(step) === stamp)),
  );
  return `write ${stamp} is missing (${writers.map((writer) => describeOperation({ ...writer, reads: [] }))})`;
}

function differences(
  entries: readonly FeedEntry[],
  rows: ReadonlyMap<string, FeedEntry>,
  hasDeletions: boolean,
): string[] {
  const replayed = new Map(
    entries.toSorted((a, b) => a.version - b.version).map((entry) => [keyText(entry.key), entry]),
  );
  return [...new Set([...rows.keys(), ...(hasDeletions ? replayed.keys() : [])])].flatMap((key) => {
    const [entry, row] = [replayed.get(key), rows.get(key)];
    const isSame = sameDoc(entry?.doc ?? {}, row?.doc ?? {}) && (row === undefined || row.version === entry?.version);
    return isSame ? [] : [`the last change is ${JSON.stringify(entry)}, the row is ${JSON.stringify(row ?? null)}`];
  });
}

// Takes an online backup. The change feeds of all tables are followed from before the first row is read until a common
// consistency point (the cut) after the last. Rows and changes together reproduce each fragment's state at the cut.
// - Every write acknowledged before the cut begins is included. Writes during the cut (`cut` in the manifest) are
//   included up to each fragment's log position.
// - The manifest is written only after all files have been read back and their digests computed.
// - Reads are limited to `rateBytes` per second.

import { randomUUID } from "node:crypto";
import { mkdir, readdir } from "node:fs/promises";
import { dirname, relative, resolve } from "node:path";
import type { Client, FragmentInfo, Page } from "../../cluster/client/index.js";
import { syncFolder } from "../../cluster/platform/durable-file.js";
import { loadHash } from "../../cluster/platform/hash.js";
import { packageVersion } from "../../cluster/platform/version.js";
import { pack } from "../../src/kernel/msgpack.js";
import { toBase64 } from "../../src/query/base64.js";
import { ownedKeys } from "../../src/quota/quota.js";
import { withRetries } from "../rows/retry.js";
import { createRowCheck, type RowCheck, type SourceRow } from "../rows/row-check.js";
import { contentsOf, Digest, partsOf } from "./contents.js";
import { cutBetween } from "./cut.js";
import { type Discontinuity, Feed, type FeedEnd } from "./feed.js";
import {
  type Backup,
  backupFormat,
  type Definition,
  type FileEntry,
  type Manifest,
  readChain,
  refusal,
  type TableEntry,
  writeManifest,
} from "./manifest.js";
import { createRateLimiter, type RateLimiter } from "./rate-limit.js";
import { RecordWriter } from "./record-file.js";
import { readIndexes, readPublications, readQuotas } from "./settings.js";
import { tableOptionsOf } from "./table-options.js";

export interface BackupOptions {
  readonly folder: string;
  /** Defaults to all tables. */
  readonly tables: readonly string[] | undefined;
  /** Folder of the previous backup, for an incremental backup. */
  readonly since: string | undefined;
  readonly rateBytes: number;
  onProgress(rows: number): void;
  /** Reports a warning to the user. */
  onWarning?(text: string): void;
}

/** Maximum rows and target bytes per page. The page size bounds how long a node's other requests are delayed. */
export const pageRows = 1000;
const pageBytes = 64 * 1024;
const firstRows = 16;
/** Rate multiplier for reading the files back, which puts no load on the nodes. */
const verifyRateFactor = 2;
const pageDeadlineMs = 30_000;
const blockRows = 1000;

export async function takeBackup(client: Client, options: BackupOptions): Promise<Manifest> {
  const beganMs = Date.now();
  const before = options.since === undefined ? [] : await readChain(options.since);
  await mkdir(options.folder, { recursive: true });
  if ((await readdir(options.folder)).length > 0) throw refusal(`${options.folder} is not empty: choose a new folder`);
  await syncFolder(dirname(resolve(options.folder)));
  const drafts: Draft[] = [];
  const pace = createRateLimiter(options.rateBytes);
  try {
    for (const table of await chosen(client, options.tables))
      drafts.push(await begin(client, table, lastOf(before, table), options));
    for (const draft of drafts)
      if (draft.last === undefined) draft.files = await copyRows(client, draft.table, options, pace);
    // The feeds are still open and fail if a table is replaced, so definitions and rows belong to the same table.
    const defined: Defined[] = [];
    for (const draft of drafts) defined.push({ ...draft, definition: await definitionOf(client, draft.table) });
    const settings = await settingsOf(client, options);
    const fromMs = Date.now();
    const reach = async (): Promise<void> => void (await Promise.all(drafts.map(({ feed }) => feed.reach())));
    const take = () => defined.map((draft) => ({ ...draft, end: draft.feed.now() }));
    const ends = await cutBetween(client.admin, {
      tables: drafts.map(({ table }) => table),
      reach,
      take,
      onWarning: (text) => options.onWarning?.(text),
    });
    for (const { feed } of drafts) feed.close();
    const toMs = Date.now();
    const tables: TableEntry[] = [];
    for (const draft of ends) tables.push(await entryOf(draft, options));
    const last = before.at(-1);
    const since = last === undefined ? null : sinceOf(options.folder, last);
    const id = randomUUID();
    const madeBy = packageVersion();
    const draft = {
      format: backupFormat,
      id,
      madeBy,
      beganMs,
      cut: { fromMs, toMs },
      since,
      tables,
      ...settings,
    } as const;
    const manifest = await withDigests(before, { folder: options.folder, manifest: draft }, options);
    await writeManifest(options.folder, manifest);
    return manifest;
  } finally {
    for (const { feed } of drafts) feed.close();
  }
}

interface Draft {
  readonly table: string;
  readonly clusterCreatedMs: number | undefined;
  /** The table's entry in the previous backup. */
  readonly last: TableEntry | undefined;
  readonly feed: Feed;
  files: readonly FileEntry[];
}

interface Defined extends Draft {
  readonly definition: Definition;
}

async function chosen(client: Client, names: readonly string[] | undefined): Promise<ReadonlySet<string>> {
  return new Set(names ?? (await withRetries(() => client.cluster.tables())).map(({ name }) => name));
}

const discontinuities: Readonly<Record<Discontinuity, string>> = {
  otherHistory: "was replaced or rolled back after the previous backup",
  unverifiable: "can be checked against a previous backup only if both are of cluster version 4",
};

async function begin(
  client: Client,
  table: string,
  last: TableEntry | undefined,
  options: BackupOptions,
): Promise<Draft> {
  const answer = await withRetries(() => client.cluster.table(table));
  const clusterCreatedMs = "clusterCreatedMs" in answer ? Number(answer.clusterCreatedMs) : undefined;
  const draft = { table, clusterCreatedMs, files: [] };
  if (last !== undefined) {
    // Table and fragment numbers repeat in another cluster.
    const isSameCluster =
      clusterCreatedMs === undefined || (last.clusterCreatedMs ?? clusterCreatedMs) === clusterCreatedMs;
    const feed = isSameCluster ? await Feed.resume(client, table, last.cursor) : "otherHistory";
    if (feed instanceof Feed) return { ...draft, last, feed };
    options.onWarning?.(`${table} ${discontinuities[feed]}, so it is copied in full`);
  }
  return { ...draft, last: undefined, feed: await Feed.open(client, table) };
}

export async function settingsOf(
  client: Client,
  options: Pick<BackupOptions, "tables" | "onWarning">,
): Promise<Pick<Manifest, "quotas" | "publications">> {
  const isChosen = (table: string): boolean => options.tables?.includes(table) ?? true;
  const quotas = (await readQuotas(client))
    ?.filter(({ keys }) => options.tables === undefined || keys.some((key) => isChosen(ownedKeys(key).table)))
    .map(({ used: _, ...quota }) => quota);
  const publications = (await readPublications(client))?.filter(({ table }) => isChosen(table));
  if (quotas === undefined)
    options.onWarning?.("quotas are not in this backup: the cluster did not list them for this user");
  if (publications === undefined)
    options.onWarning?.("publications are not in this backup: the supervisor did not list them");
  return { quotas, publications };
}

function lastOf(before: readonly Backup[], table: string): TableEntry | undefined {
  return before.at(-1)?.manifest.tables.find(({ name }) => name === table);
}

function sinceOf(folder: string, { folder: last, manifest }: Backup): NonNullable<Manifest["since"]> {
  return { id: manifest.id, folder: relative(resolve(folder, ".."), last) };
}

interface CopyOptions {
  readonly folder: string;
  readonly signal?: AbortSignal;
  onProgress?(rows: number): void;
  /** Called for each failed attempt to read a page. */
  onFault?(error: Error): void;
}

export async function copyRows(
  client: Client,
  name: string,
  options: CopyOptions,
  pace: RateLimiter,
): Promise<readonly FileEntry[]> {
  const writer = new RecordWriter(options.folder, name, "rows");
  let limit = firstRows;
  try {
    for (let cursor: string | null | undefined; cursor !== null; ) {
      options.signal?.throwIfAborted();
      const { rows, cursor: next }: Page<object> = await unlessAborted(
        pageOf(client, name, cursor, limit, options),
        options.signal,
      );
      const bytes = await writer.write(rows);
      limit = rowsFor(rows.length, bytes, limit);
      options.onProgress?.(rows.length);
      cursor = next;
      await pace.spend(bytes);
    }
  } finally {
    await writer.finish();
  }
  return writer.files;
}

/** Chooses the row limit of the next page from the size of the previous one. */
export function rowsFor(rows: number, bytes: number, limit: number): number {
  if (rows === 0) return limit;
  return Math.min(pageRows, Math.max(1, Math.min(2 * limit, Math.round((pageBytes * rows) / bytes))));
}

/** Reads one page, retrying on retryable errors. */
async function pageOf(
  client: Client,
  table: string,
  cursor: string | undefined,
  limit: number,
  { signal, onFault }: CopyOptions,
): Promise<Page<object>> {
  const options = { limit, deadlineMs: pageDeadlineMs, ...(cursor === undefined ? {} : { cursor }) };
  return withRetries(async () => {
    signal?.throwIfAborted();
    try {
      return await client.table<object>(table).page(options);
    } catch (error) {
      if (error instanceof Error) onFault?.(error);
      throw error;
    }
  });
}

function unlessAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal?.reason);
    signal?.addEventListener("abort", abort);
    void work.then(resolve, reject).finally(() => signal?.removeEventListener("abort", abort));
  });
}

export async function definitionOf(client: Client, name: string): Promise<Definition> {
  const { table } = await withRetries(() => client.cluster.table(name));
  const { partitioning, key, replicas, ttlMs, tenantKey } = table;
  const fragments = await withRetries(() => client.cluster.fragments(name));
  const indexes = await readIndexes(client, table);
  return {
    name,
    partitioning,
    key,
    replicas,
    fragments: fragments.length,
    ...(ttlMs === undefined ? {} : { ttlMs }),
    ...(tenantKey === undefined ? {} : { tenantKey }),
    ...(indexes.length === 0 ? {} : { indexes }),
    splitAt: toBase64(pack(partitioning === "range" ? cutsOf(fragments) : [])),
  };
}

async function entryOf(
  { definition, clusterCreatedMs, last, files, end }: Defined & { readonly end: FeedEnd },
  { folder }: BackupOptions,
): Promise<TableEntry> {
  const writer = new RecordWriter(folder, definition.name, "changes");
  for (let at = 0; at < end.changes.length; at += blockRows) await writer.write(end.changes.slice(at, at + blockRows));
  await writer.finish();
  return {
    ...definition,
    clusterCreatedMs,
    cursor: end.cursor,
    marks: [...end.marks],
    full: last === undefined,
    files: [...files, ...writer.files],
    rows: 0,
    digest: "",
  };
}

function cutsOf(fragments: readonly FragmentInfo[]): readonly unknown[] {
  return fragments.flatMap(({ from }) => (from === null ? [] : [from]));
}

/** Updates by earlier releases could grow a row beyond what a restore may write. */
function rejectionOf(check: RowCheck, row: SourceRow): string | undefined {
  try {
    check(row);
    return undefined;
  } catch (error) {
    const why = error instanceof Error ? error.message : error;
    return `a restore would reject the key ${JSON.stringify(row.key)} (${why}); correct that row and back up again`;
  }
}

/** Fills in row counts and digests by reading all files of the chain. */
async function withDigests(before: readonly Backup[], backup: Backup, options: BackupOptions): Promise<Manifest> {
  const hash = await loadHash();
  const pace = createRateLimiter(options.rateBytes * verifyRateFactor);
  const tables: TableEntry[] = [];
  for (const entry of backup.manifest.tables) {
    const digest = new Digest(hash);
    const check = createRowCheck(tableOptionsOf(entry, entry.name, hash), hash, entry.name);
    let problem: string | undefined;
    for await (const block of contentsOf(partsOf([...before, backup], entry.name))) {
      let bytes = 0;
      for (const row of block) {
        bytes += digest.add(row);
        problem ??= rejectionOf(check, { ...row, number: digest.rows });
      }
      await pace.spend(bytes);
    }
    if (problem !== undefined) options.onWarning?.(problem);
    tables.push({ ...entry, rows: digest.rows, digest: digest.text });
  }
  return { ...backup.manifest, tables };
}

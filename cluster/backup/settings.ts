// Reads what a backup records of tables besides rows: definitions, quotas and publications.

import { pack } from "../../src/base/kernel/msgpack.js";
import { ownedKeys, type Quota } from "../../src/control/quota/quota.js";
import { toBase64 } from "../../src/data/query/base64.js";
import type { LoadResult } from "../bulk/files/loader.js";
import { withRetries } from "../bulk/retry.js";
import { type Client, FaultError, type FragmentInfo, type TableInfo } from "../client/index.js";
import type { JournalTable } from "../client/journal.js";
import type { Definition, Manifest, TableEntry } from "./manifest.js";

export interface CurrentQuota extends Quota {
  /** Undefined while the cluster is counting. */
  readonly used: { readonly rows: number; readonly bytes: number } | undefined;
}

/** A cluster serves without its supervisor, so neither backup nor restore waits long for it. */
export const supervisorAttempts = 3;

/** `listed`: the table's entry in a recent list for backups. */
export async function definitionOf(
  client: Client,
  name: string,
  listed: JournalTable | undefined,
): Promise<Definition> {
  const { table } = await withRetries(() => client.cluster.table(name));
  const { partitioning, key, replicas, ttlMs, tenantKey, schema } = table;
  const fragments = await withRetries(() => client.cluster.fragments(name));
  const indexes = (await readIndexes(client, table)).map((index) =>
    listed?.spanningIndexes?.includes(index.name) === true ? { ...index, splittable: true as const } : index,
  );
  return {
    name,
    partitioning,
    key,
    replicas,
    fragments: fragments.length,
    ...(ttlMs === undefined ? {} : { ttlMs }),
    ...(tenantKey === undefined ? {} : { tenantKey }),
    ...(schema === undefined ? {} : { schema }),
    ...(table.partitionSplits && { partitionSplits: true }),
    ...(indexes.length === 0 ? {} : { indexes }),
    splitAt: toBase64(pack(partitioning === "range" ? cutsOf(fragments) : [])),
  };
}

function cutsOf(fragments: readonly FragmentInfo[]): readonly unknown[] {
  return fragments.flatMap(({ from }) => (from === null ? [] : [from]));
}

export async function settingsOf(
  client: Client,
  options: { readonly tables: readonly string[] | undefined; onWarning?(text: string): void },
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

/** Includes indexes that are being built, but not those that were refused. */
export async function readIndexes(client: Client, table: TableInfo): Promise<NonNullable<TableEntry["indexes"]>> {
  const { indexes = [] } = table;
  const hasUnique = indexes.some(({ unique }) => unique !== null);
  const states = hasUnique ? await ifSupported(() => client.cluster.indexes(table.name)) : undefined;
  return indexes
    .filter((index) => states?.find(({ name }) => name === index.name)?.state !== "refused")
    .map(({ name, fields, unique, caseInsensitive }) => ({
      name,
      fields: [...fields],
      unique,
      ...(caseInsensitive && { caseInsensitive }),
    }));
}

/** Undefined if the cluster is too old for quotas, or this user may not list them. */
export async function readQuotas(client: Client): Promise<readonly CurrentQuota[] | undefined> {
  const quotas = await ifSupported(() => client.cluster.quotas());
  return quotas?.map(({ group, keys, perSecond, rows, bytes, isCounted }) => ({
    group,
    keys,
    perSecond: perSecond.limit ?? undefined,
    rows: rows.limit ?? undefined,
    bytes: bytes.limit ?? undefined,
    used: isCounted ? { rows: rows.used, bytes: bytes.used } : undefined,
  }));
}

/** Undefined if the supervisor does not list them. */
export async function readPublications(client: Client): Promise<Manifest["publications"]> {
  try {
    const publications = await withRetries(() => client.cluster.publications(), supervisorAttempts);
    return publications.map(({ table, before, maxBytes }) => ({ table, before, maxBytes }));
  } catch (error) {
    if (error instanceof FaultError) return undefined;
    throw error;
  }
}

/** What a user should know after a load of files. */
export async function loadNotes(client: Client, table: string, { rows, obstacle }: LoadResult): Promise<string[]> {
  const backups = rows === 0 ? [] : await client.cluster.backups().catch(() => []);
  return [
    ...(obstacle === undefined ? [] : [`part of ${table} is written row by row, which is slower: ${obstacle}`]),
    ...backups.map(
      ({ name }) =>
        `${table} was loaded as files, so in the backup ${name} it has a gap until it has been copied again`,
    ),
  ];
}

async function ifSupported<T>(request: () => Promise<T>): Promise<T | undefined> {
  try {
    return await withRetries(request);
  } catch (error) {
    if (error instanceof FaultError && ["UNKNOWN_OPERATION", "FORBIDDEN"].includes(error.code)) return undefined;
    throw error;
  }
}

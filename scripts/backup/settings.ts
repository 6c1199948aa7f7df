// Reads what a backup records besides rows: indexes, quotas and publications.

import { type Client, FaultError, type TableInfo } from "../../cluster/client/index.js";
import type { Quota } from "../../src/quota/quota.js";
import { withRetries } from "../rows/retry.js";
import type { Manifest, TableEntry } from "./manifest.js";

export interface CurrentQuota extends Quota {
  /** Undefined while the cluster is counting. */
  readonly used: { readonly rows: number; readonly bytes: number } | undefined;
}

/** A cluster serves without its supervisor, so neither backup nor restore waits long for it. */
export const supervisorAttempts = 3;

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

async function ifSupported<T>(request: () => Promise<T>): Promise<T | undefined> {
  try {
    return await withRetries(request);
  } catch (error) {
    if (error instanceof FaultError && ["UNKNOWN_OPERATION", "FORBIDDEN"].includes(error.code)) return undefined;
    throw error;
  }
}

// Opens an ordinary backup, or a continuous one as of some time, for a restore.

import { fault } from "../../src/base/kernel/fault.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import { FaultError } from "../client/index.js";
import { contentsOf, historyOf } from "./contents.js";
import { readCatalog } from "./continuous/catalog.js";
import { timeText } from "./continuous/coverage.js";
import { snapshotAt } from "./continuous/point.js";
import { refusal } from "./faults.js";
import { readBackup, readChain } from "./manifest.js";
import type { Snapshot } from "./saved-table.js";
import type { UpdateReceiver } from "./saved-updates.js";
import { keyVariable } from "./storage/encryption.js";
import { absolute, isInBucket } from "./storage/location.js";

export interface SnapshotOptions {
  readonly folder: string;
  /** For a continuous backup; defaults to its latest time. */
  readonly atMs?: number | undefined;
  /** Defaults to all tables. */
  readonly tables: readonly string[] | undefined;
}

/** Returns only the selected tables. */
export async function openSnapshot({ folder, atMs, tables }: SnapshotOptions, hash: Hash): Promise<Snapshot> {
  const catalog = await readCatalog(folder);
  const whole: Snapshot = catalog
    ? await snapshotAt(folder, catalog, atMs, hash)
    : await ordinarySnapshot(folder, atMs);
  const names = whole.tables.map(({ entry }) => entry.name);
  const missing = tables?.find((name) => !names.includes(name));
  const when = whole.atMs === undefined ? "" : ` as of ${timeText(whole.atMs)}`;
  if (missing !== undefined)
    throw refusal(`${folder} contains no table ${missing}${when}; it contains ${names.join(", ") || "none"}`);
  return { ...whole, tables: whole.tables.filter(({ entry }) => tables?.includes(entry.name) ?? true) };
}

/** Encryption cannot tell a copied backup from one that has replaced another, so the user must. */
export async function locationNotes(folder: string): Promise<string[]> {
  if (!isInBucket(folder) || process.env[keyVariable] === undefined) return [];
  const written = (await readCatalog(folder))?.name ?? (await readBackup(folder)).manifest.location;
  if (written === undefined || absolute(folder).endsWith(written)) return [];
  return [`this backup was written to ${written}; unless you copied it, someone has replaced the backup in ${folder}`];
}

export function tenantNotFound(folder: string, tenant: string, atMs: number | undefined): FaultError {
  const when = atMs === undefined ? "" : ` as of ${timeText(atMs)}; name an earlier time with --at`;
  return new FaultError(fault("NOT_FOUND", `${folder} has no rows of tenant ${tenant}${when}`));
}

async function ordinarySnapshot(folder: string, atMs: number | undefined): Promise<Snapshot> {
  const chain = await readChain(folder);
  const { tables = [], beganMs = 0, cut, quotas, publications } = chain.at(-1)?.manifest ?? {};
  if (atMs !== undefined)
    throw refusal(`${folder} is not a continuous backup and holds only ${timeText(cut?.toMs ?? 0)}: omit --at`);
  const saved = tables.map((entry) => {
    const history = historyOf(chain, entry.name);
    return {
      entry,
      lastLsn: Math.max(0, ...entry.marks.map(({ lsn }) => lsn)),
      lastLsnMs: beganMs,
      expected: entry,
      files: history.checkpoints && history,
      contents: (onUpdates?: UpdateReceiver) => contentsOf(history, onUpdates),
    };
  });
  return { tables: saved, quotas, publications };
}

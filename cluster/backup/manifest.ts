// Reads and writes the backup manifest, which lists tables, files, checksums, the consistency point and the expected
// digests.
// - The manifest is written last and atomically; a folder without one is not a backup.
// - The manifest contains its own checksum.
// - Unknown formats are rejected.

import { createHash } from "node:crypto";
import * as z from "zod";
import { valueOfJson } from "../../src/base/kernel/json-text.js";
import { tenantKeySchema } from "../../src/data/table/tenant.js";
import { damaged, refusal } from "./faults.js";
import { storageOf } from "./storage/choice.js";
import { absolute, pathIn, resolveBeside } from "./storage/location.js";
import { Fence } from "./storage/storage.js";

/** As for a catalog, format 3 is written only with the progress of range updates, and 4 only with checkpoints. */
const backupFormats = [1, 3, 4] as const;
export const manifestName = "manifest.json";

const keyType = z.enum(["string", "number", "date", "bytes", "tuple", "any"]);
const count = z.number().int().min(0);
export const fileSchema = z.object({
  name: z.string().regex(/^[A-Za-z0-9_-]+\.(rows|changes)\.\d{5,}\.bin$/),
  records: count,
  bytes: count,
  sha256: z.string(),
});
/** A file of a checkpoint, or a part of one. */
export const partSchema = z.object({
  name: z.string().regex(/^([A-Za-z0-9_-]+\.files\.\d{5,}\.bin|\d{8,}\.files)$/),
  bytes: count,
  sha256: z.string(),
  /** The id of the earlier backup that holds it. */
  backup: z.string().optional(),
});
/** The files of one replica, as RocksDB wrote them. They stand for the rows of their range. */
export const checkpointSchema = z.object({
  /** Positions in base64. */
  from: z.string(),
  to: z.string().nullable(),
  node: z.string(),
  rows: count,
  /** Of the uncompressed rows. */
  rowBytes: z.number(),
  mayExpire: z.boolean(),
  files: z.array(
    z.object({
      file: z.string().regex(/^[A-Za-z0-9][\w.-]*$/),
      tag: z.string().optional(),
      parts: z.array(partSchema),
    }),
  ),
});
export const definitionSchema = z.object({
  name: z.string(),
  partitioning: z.enum(["hash", "range"]),
  key: z.object({ partition: keyType, sort: keyType.optional() }),
  replicas: count,
  fragments: count,
  /** Default TTL of new rows. */
  ttlMs: count.optional(),
  tenantKey: tenantKeySchema.optional(),
  partitionSplits: z.literal(true).optional(),
  /** A restore sets it last, because rows that are older than the schema may violate it. */
  schema: z.record(z.string(), z.unknown()).optional(),
  /** Definitions only; a restore rebuilds the indexes from the rows. */
  indexes: z
    .array(
      z.object({
        name: z.string(),
        fields: z.array(z.string()),
        unique: z.enum(["table", "partition"]).nullable(),
        caseInsensitive: z.literal(true).exactOptional(),
        /** The unique values had a table of their own. Before release 0.5, only several fragments showed that. */
        splittable: z.literal(true).exactOptional(),
      }),
    )
    .optional(),
  /** Split keys of a range table, as base64-encoded msgpack because keys may be bytes or dates. */
  splitAt: z.string(),
});
const table = definitionSchema.extend({
  /** Earlier releases require this field. */
  cursor: z.string(),
  /** Each fragment's log position at the time of the backup. */
  marks: z.array(z.object({ fragment: count, lsn: z.number().int(), seq: z.number().int() })),
  /** True if this backup holds a full copy of the table rather than an increment. */
  full: z.boolean(),
  /** Row files, followed by change files. */
  files: z.array(fileSchema),
  checkpoints: z.array(checkpointSchema).readonly().optional(),
  /** Row count and digest of the whole table, including earlier backups in the chain. */
  rows: count,
  digest: z.string(),
});
const quota = z.object({
  group: z.string(),
  keys: z.array(z.string()).readonly(),
  perSecond: count.optional(),
  rows: count.optional(),
  bytes: count.optional(),
});
const publication = z.object({ table: z.string(), before: z.boolean().optional(), maxBytes: z.number().optional() });
/** Each is absent if it was not recorded: by version 0.2 or earlier, or because the cluster did not list it. */
export const settingsSchema = z.object({
  quotas: z.array(quota).optional(),
  publications: z.array(publication).optional(),
});
export const clusterFile = z.string().regex(/^\d{8,}\.cluster$/);
/** The files that hold what belongs to no table. Each part is absent if the cluster has not supplied it. */
export const clusterFilesSchema = z.object({
  logins: clusterFile.optional(),
  planning: clusterFile.optional(),
  loadHistory: z
    .object({ files: z.array(clusterFile), position: z.object({ created: z.string(), seq: count }) })
    .optional(),
  /** The checksum of each file by its name. Release 0.4 recorded none. */
  sha256: z.record(z.string(), z.string()).optional(),
});
/** How far the journal of one table has been read. */
export const positionSchema = z.object({
  name: z.string(),
  id: z.number(),
  valuesOf: z.string().optional(),
  /** The table holds the progress of range updates, which is read with the rows of `valuesOf`. */
  holdsUpdates: z.boolean().optional(),
  source: z.number(),
  cursor: z.string(),
  /** By fragment, the LSN and hash of the last record before the cursor. */
  heads: z.record(z.string(), z.tuple([z.number(), z.string()])).default({}),
  /** Set while passes leave this journal out: the time of the last one that included it. */
  stalledMs: z.number().optional(),
});
/** Where a resumed or incremental backup continues to read the journals. */
export const bookmarkSchema = z.object({
  clusterCreatedMs: z.number(),
  positions: z.array(positionSchema),
  /** The locks and the unstored writes before `positions`. */
  pending: z.string(),
});
export const manifestSchema = settingsSchema.extend({
  format: z.literal(backupFormats),
  id: z.string(),
  madeBy: z.string(),
  /** Where it was written, if in a bucket. Absent before release 0.5. */
  location: z.string().optional(),
  beganMs: count,
  /** The backup includes every write acknowledged before `fromMs` and none submitted after `toMs`. */
  cut: z.object({ fromMs: count, toMs: count }),
  since: z.object({ id: z.string(), folder: z.string() }).nullable(),
  tables: z.array(table),
  /** Absent before release 0.4. */
  bookmark: bookmarkSchema.optional(),
  /** Absent in a backup of chosen tables. */
  cluster: clusterFilesSchema.optional(),
});

export type Manifest = z.output<typeof manifestSchema>;
export type Bookmark = z.output<typeof bookmarkSchema>;
export type Definition = z.output<typeof definitionSchema>;
export type SavedIndex = NonNullable<Definition["indexes"]>[number];
export type TableEntry = z.output<typeof table>;
export type FileEntry = z.output<typeof fileSchema>;
export type Checkpoint = z.output<typeof checkpointSchema>;
export type FilePart = z.output<typeof partSchema>;

export type ClusterFiles = z.output<typeof clusterFilesSchema>;

export interface Backup {
  readonly folder: string;
  readonly manifest: Manifest;
}

export function writeManifest(folder: string, content: Manifest): Promise<void> {
  return writeChecked(pathIn(folder, manifestName), content, { indent: 1 });
}

/** Undefined if the folder has no manifest. */
export function readManifest(folder: string): Promise<Manifest | undefined> {
  return readChecked(pathIn(folder, manifestName), manifestSchema, backupFormats);
}

export async function readBackup(folder: string): Promise<Backup> {
  const content = await readManifest(folder);
  if (content === undefined)
    throw refusal(`${folder} is not a complete backup: it lacks ${manifestName}, which is written last`);
  return { folder, manifest: content };
}

interface WriteOptions {
  readonly indent?: number;
  readonly fence?: Fence | undefined;
}

/** Replaces a JSON file atomically and durably, adding a checksum. */
export async function writeChecked(
  path: string,
  content: object,
  { indent = 0, fence }: WriteOptions = {},
): Promise<void> {
  const text = JSON.stringify({ sha256: checksum(content), manifest: content }, null, indent);
  await storageOf(path).replace(path, `${text}\n`, fence);
}

/** Writes a file that is never replaced. Returns the checksum with which it must be listed. */
export async function createChecked(path: string, content: object): Promise<string> {
  await writeChecked(path, content, { fence: new Fence() });
  return checksum(content);
}

interface ReadOptions {
  readonly fence?: Fence | undefined;
  /** The result of `createChecked`. */
  readonly sha256?: string | undefined;
}

/** Undefined if the file does not exist. */
export async function readChecked<T>(
  path: string,
  schema: z.ZodType<T>,
  known: readonly number[],
  remedy?: string,
  { fence, sha256: listed }: ReadOptions = {},
): Promise<T | undefined> {
  const text = await storageOf(path).readText(path, fence);
  if (text === undefined) return undefined;
  const { sha256, manifest: content = null }: { sha256?: unknown; manifest?: unknown } = Object(valueOfJson(text));
  const { format }: { format?: unknown } = Object(content);
  if (typeof format === "number" && !known.includes(format))
    throw refusal(
      `${path} has format ${format}; this version reads format ${known.join(" or ")}: use the version that made it`,
    );
  const parsed = schema.safeParse(content);
  if (!parsed.success || sha256 !== checksum(content)) throw damaged(path, "its checksum does not match", remedy);
  if ((listed ?? sha256) !== sha256) throw damaged(path, "it is not the file that the backup lists", remedy);
  return parsed.data;
}

/** Returns the backup and its predecessors, oldest first. */
export async function readChain(folder: string): Promise<readonly Backup[]> {
  const chain = [await readBackup(absolute(folder))];
  const seen = new Set<string>();
  for (let [first] = chain; first?.manifest.since != null; [first] = chain) {
    const { id, folder: before } = first.manifest.since;
    const backup = await readBackup(resolveBeside(first.folder, before));
    if (backup.manifest.id !== id)
      throw refusal(`${first.folder} is based on backup ${id}, but ${backup.folder} is ${backup.manifest.id}`);
    if (seen.has(id)) throw damaged(backup.folder, "it is based on itself");
    seen.add(id);
    chain.unshift(backup);
  }
  return chain;
}

function checksum(content: unknown): string {
  return createHash("sha256").update(JSON.stringify(content)).digest("hex");
}

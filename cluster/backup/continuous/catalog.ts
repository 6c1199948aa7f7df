// Reads and writes the catalog of a continuous backup, which lists its files and the position from which it resumes.
// - The catalog is replaced atomically, after the data that it lists is on disk. Anything else in the folder is ignored.
// - A file is deleted only after a catalog without it is on disk.
// - Times are backup time (`timeline.ts`), except for `reportedMs` and `clusterCreatedMs`.

import * as z from "zod";
import { partsIn } from "../checkpoints/stored-files.js";
import { clusterFileNames } from "../cluster/files.js";
import { damaged } from "../faults.js";
import {
  checkpointSchema,
  clusterFilesSchema,
  definitionSchema,
  fileSchema,
  positionSchema,
  readChecked,
  settingsSchema,
  writeChecked,
} from "../manifest.js";
import { pathIn } from "../storage/location.js";
import type { Fence } from "../storage/storage.js";

export const catalogName = "continuous.json";
/**
 * Format 2 is written only if release 0.3, which ignores unknown fields, would restore wrong rows. Format 3 is written
 * once the files may hold the progress of range updates, which release 0.4 takes for rows. Format 4 has checkpoints.
 */
const catalogFormats = [1, 2, 3, 4] as const;

const time = z.number();
const name = z.string().regex(/^\d{8,}\.(rows|changes|settings|cluster|files)$/);
const base = z.object({
  /** The copy is fuzzy. With the changes, it yields the table as of this time or any later one. */
  fromMs: time,
  /** The subfolder, or null if the table was empty. Files of changes with a lower number are older than the copy. */
  folder: name.nullable(),
  files: z.array(fileSchema),
  /** Their files lie outside the subfolder, because later copies share them. */
  checkpoints: z.array(checkpointSchema).readonly().optional(),
  /** The progress of range updates is complete from this copy on. */
  hasUpdates: z.boolean().optional(),
});
/** Only the first `bytes` count, because more may have been appended since. */
const changeFile = fileSchema.extend({ name, fromMs: time });
/** The history of one table, for as long as its journal was read without interruption. */
const span = z.object({
  table: z.string(),
  source: z.number(),
  /** Whether the span begins with the backup, with the table, or with a gap. */
  origin: z.enum(["start", "created", "gap"]),
  /** That gap is due to a load of files. */
  wasLoaded: z.literal(true).optional(),
  /** The span concerns the times after `beganMs`, up to and including `end.atMs`. */
  beganMs: time,
  /** The changes are complete up to `coveredMs`. */
  end: z.object({ coveredMs: time, atMs: time }).optional(),
  /** Set while changes after this time may be missing, because the other tables went on without this one. */
  lateFromMs: time.optional(),
  /** Times at which the table was late, and whose transactions could not be dated afterwards. */
  gaps: z.array(z.object({ fromMs: time, toMs: time })).optional(),
  lastLsn: z.number(),
  definitions: z.array(z.object({ fromMs: time, definition: definitionSchema })),
  bases: z.array(base),
  changes: z.array(changeFile),
});
/** A period without a known clock jump. It is unobserved if the backup was not running. */
const period = z.object({ fromMs: time, toMs: time, offsetMs: z.number(), isObserved: z.boolean() });
const catalog = z.object({
  format: z.literal(catalogFormats),
  /** The name under which the cluster lists the backup. */
  name: z.string(),
  clusterCreatedMs: time,
  /** Null for all tables. */
  tables: z.array(z.string()).nullable(),
  retentionMs: z.number(),
  /** Earlier times are beyond the retention period. */
  oldestMs: time,
  /** The files hold every write before this time; 0 at first. */
  coveredMs: time,
  /** The `coveredUntilMs` of the last report that the cluster has acknowledged. */
  reportedMs: time.optional(),
  /** Backup time minus the cluster's clock, and the end of the last jump. */
  offsetMs: z.number().default(0),
  steadyFromMs: time.default(0),
  periods: z.array(period).optional(),
  /** Set in a bucket when its writer has stopped, so that the next one need not wait. */
  isReleased: z.boolean().optional(),
  /** How often the present writer has stored the catalog. */
  writes: z.number().optional(),
  /** Numbers files and sources. */
  nextNumber: z.number(),
  spans: z.array(span),
  settings: z.array(z.object({ fromMs: time, name, sha256: z.string().optional() })),
  /** Only the latest state is kept. Absent in a backup of chosen tables. */
  cluster: clusterFilesSchema.optional(),
  positions: z.array(positionSchema),
  /** The `PendingWrites` before `positions`, as base64-encoded msgpack. */
  pending: z.string().nullable(),
});

export type Catalog = z.output<typeof catalog>;
export type Span = z.output<typeof span>;
export type Period = z.output<typeof period>;
export type Base = z.output<typeof base>;
export type ChangeFile = z.output<typeof changeFile>;
export type JournalPosition = z.output<typeof positionSchema>;
export type Settings = z.output<typeof settingsSchema>;

export function emptyCatalog(given: Pick<Catalog, "name" | "clusterCreatedMs" | "tables" | "retentionMs">): Catalog {
  const nothing = { spans: [], settings: [], positions: [], pending: null };
  return { format: 1, ...given, offsetMs: 0, steadyFromMs: 0, oldestMs: 0, coveredMs: 0, nextNumber: 1, ...nothing };
}

/** Undefined if the folder has no catalog. */
export function readCatalog(folder: string, fence?: Fence): Promise<Catalog | undefined> {
  return readChecked(pathIn(folder, catalogName), catalog, catalogFormats, undefined, { fence });
}

export function writeCatalog(folder: string, content: Catalog, fence?: Fence): Promise<void> {
  const hasLateTables = content.spans.some(({ lateFromMs, gaps }) => (lateFromMs ?? gaps?.[0]) !== undefined);
  const hasCheckpoints = content.spans.some(({ bases }) => bases.some(({ checkpoints }) => checkpoints !== undefined));
  const older = content.steadyFromMs > 0 || hasLateTables ? 2 : 1;
  const format = hasCheckpoints ? 4 : content.format >= 3 ? content.format : older;
  return writeChecked(pathIn(folder, catalogName), { ...content, format }, { fence });
}

export async function readSettings(folder: string, { name, sha256 }: Catalog["settings"][number]): Promise<Settings> {
  const path = pathIn(folder, name);
  const settings = await readChecked(path, settingsSchema, catalogFormats, undefined, { sha256 });
  if (settings === undefined) throw damaged(path, "it is missing");
  return settings;
}

export function newFileName(content: Catalog, kind: "rows" | "changes" | "settings" | "cluster" | "files"): string {
  return `${String(content.nextNumber++).padStart(8, "0")}.${kind}`;
}

export function isFileName(text: string): boolean {
  return name.safeParse(text).success;
}

export function fileNames({ spans, settings, cluster }: Catalog): ReadonlySet<string> {
  const ofSpans = spans.flatMap(({ bases, changes }) => [
    ...bases.flatMap(({ folder }) => folder ?? []),
    ...bases.flatMap(({ checkpoints }) => partsIn(checkpoints).map((part) => part.name)),
    ...changes.map((file) => file.name),
  ]);
  return new Set([...ofSpans, ...settings.map((file) => file.name), ...clusterFileNames(cluster)]);
}

/** The files of changes that must be applied to `base`. */
export function changesAfter({ changes }: Span, { folder }: Base): ChangeFile[] {
  return changes.filter((file) => folder === null || Number.parseInt(file.name, 10) > Number.parseInt(folder, 10));
}

// Reads and writes the catalog of a continuous backup, which lists its files and the position from which it resumes.
// - The catalog is replaced atomically, after the data that it lists is on disk. Anything else in the folder is ignored.
// - A file is deleted only after a catalog without it is on disk.

import { join } from "node:path";
import * as z from "zod";
import { damaged, definitionSchema, fileSchema, readChecked, settingsSchema, writeChecked } from "../manifest.js";

export const catalogName = "continuous.json";
const catalogFormat = 1;

const time = z.number();
const name = z.string().regex(/^\d{8,}\.(rows|changes|settings)$/);
const base = z.object({
  /** The copy is fuzzy. With the changes, it yields the table as of this time or any later one. */
  fromMs: time,
  /** The subfolder, or null if the table was empty. Files of changes with a lower number are older than the copy. */
  folder: name.nullable(),
  files: z.array(fileSchema),
});
/** Only the first `bytes` count, because more may have been appended since. */
const changeFile = fileSchema.extend({ name, fromMs: time });
/** The history of one table, for as long as its journal was read without interruption. */
const span = z.object({
  table: z.string(),
  source: z.number(),
  /** Whether the span begins with the backup, with the table, or with a gap. */
  origin: z.enum(["start", "created", "gap"]),
  /** The span concerns the times after `beganMs`, up to and including `end.atMs`. */
  beganMs: time,
  /** The changes are complete up to `coveredMs`. */
  end: z.object({ coveredMs: time, atMs: time }).optional(),
  lastLsn: z.number(),
  definitions: z.array(z.object({ fromMs: time, definition: definitionSchema })),
  bases: z.array(base),
  changes: z.array(changeFile),
});
const position = z.object({
  name: z.string(),
  id: z.number(),
  valuesOf: z.string().optional(),
  source: z.number(),
  cursor: z.string(),
  /** By fragment, the LSN and hash of the last record before the cursor. */
  heads: z.record(z.string(), z.tuple([z.number(), z.string()])).default({}),
});
const catalog = z.object({
  format: z.literal(catalogFormat),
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
  /** Numbers files and sources. */
  nextNumber: z.number(),
  spans: z.array(span),
  settings: z.array(z.object({ fromMs: time, name })),
  positions: z.array(position),
  /** The `PendingWrites` before `positions`, as base64-encoded msgpack. */
  pending: z.string().nullable(),
});

export type Catalog = z.output<typeof catalog>;
export type Span = z.output<typeof span>;
export type Base = z.output<typeof base>;
export type ChangeFile = z.output<typeof changeFile>;
export type JournalPosition = z.output<typeof position>;
export type Settings = z.output<typeof settingsSchema>;

export function emptyCatalog(given: Pick<Catalog, "name" | "clusterCreatedMs" | "tables" | "retentionMs">): Catalog {
  const nothing = { spans: [], settings: [], positions: [], pending: null };
  return { format: catalogFormat, ...given, oldestMs: 0, coveredMs: 0, nextNumber: 1, ...nothing };
}

/** Undefined if the folder has no catalog. */
export function readCatalog(folder: string): Promise<Catalog | undefined> {
  return readChecked(join(folder, catalogName), catalog, catalogFormat);
}

export function writeCatalog(folder: string, content: Catalog): Promise<void> {
  return writeChecked(join(folder, catalogName), content);
}

export async function readSettings(folder: string, file: string): Promise<Settings> {
  const path = join(folder, file);
  const settings = await readChecked(path, settingsSchema, catalogFormat);
  if (settings === undefined) throw damaged(path, "it is missing");
  return settings;
}

export function newFileName(content: Catalog, kind: "rows" | "changes" | "settings"): string {
  return `${String(content.nextNumber++).padStart(8, "0")}.${kind}`;
}

export function isFileName(text: string): boolean {
  return name.safeParse(text).success;
}

export function fileNames({ spans, settings }: Catalog): ReadonlySet<string> {
  const ofSpans = spans.flatMap(({ bases, changes }) => [
    ...bases.flatMap(({ folder }) => folder ?? []),
    ...changes.map((file) => file.name),
  ]);
  return new Set([...ofSpans, ...settings.map((file) => file.name)]);
}

/** The files of changes that must be applied to `base`. */
export function changesAfter({ changes }: Span, { folder }: Base): ChangeFile[] {
  return changes.filter((file) => folder === null || Number.parseInt(file.name, 10) > Number.parseInt(folder, 10));
}

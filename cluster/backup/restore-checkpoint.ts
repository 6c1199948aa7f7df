// The progress of a restore, in a file of the user's choice, because the backup's folder may be read-only.
// - A table is continued only if this restore created it, and only from the same rows.
// - Only acknowledged rows are counted, in the order that `restore-table.ts` chooses.

import { rm } from "node:fs/promises";
import * as z from "zod";
import { withRetries } from "../bulk/retry.js";
import type { Client } from "../client/index.js";
import { timeText } from "./continuous/coverage.js";
import { refusal } from "./faults.js";
import { readChecked, writeChecked } from "./manifest.js";

const tableSchema = z.object({
  name: z.string(),
  /** Tells the table from another one of the same name, in any cluster. */
  identity: z.string(),
  /** Of all rows to restore. */
  digest: z.string(),
  written: z.number(),
  /** The ranges that were loaded as files. `written` then stays 0. */
  loaded: z.array(z.object({ from: z.string(), to: z.string().nullable() })).optional(),
  isVerified: z.boolean(),
});
const schema = z.object({ format: z.literal(1), atMs: z.number().optional(), tables: z.array(tableSchema) });

export type TableProgress = z.output<typeof tableSchema>;

export class RestoreCheckpoint {
  private constructor(
    private readonly client: Client,
    readonly path: string,
    /** The time as of which a continuous backup is restored. */
    private atMs: number | undefined,
    /** By the names of the new tables. */
    readonly tables: Map<string, TableProgress>,
  ) {}

  /** Forgets the tables that have been dropped or replaced since. */
  static async open(client: Client, path: string): Promise<RestoreCheckpoint> {
    const saved = await readChecked(path, schema, [1], "name a new file, and drop any unfinished table");
    const identities = await tableIdentities(client);
    const own = saved?.tables.filter(({ name, identity }) => identities.get(name) === identity) ?? [];
    return new RestoreCheckpoint(
      client,
      path,
      own.length > 0 ? saved?.atMs : undefined,
      new Map(own.map((table) => [table.name, table])),
    );
  }

  /** The time of the first run, if there was one. The latest time would be a different one in each run. */
  timeFor(wantedMs: number | undefined): number | undefined {
    if (this.atMs === undefined || (wantedMs ?? this.atMs) === this.atMs) return this.atMs;
    throw refusal(
      `${this.path} records a restore as of ${timeText(this.atMs)}: omit --at to continue it, or drop its tables`,
    );
  }

  /** Call before anything is written. Fails if the restore differs from the recorded one, or cannot be recorded. */
  async begin(atMs: number | undefined, digests: ReadonlyMap<string, string>): Promise<void> {
    for (const { name, digest } of this.tables.values())
      if ((digests.get(name) ?? digest) !== digest)
        throw refusal(
          `${this.path} records a restore of other rows into ${name}: use the same backup and options, or drop that table`,
        );
    this.atMs = atMs;
    await this.save();
  }

  async created(name: string, digest: string): Promise<void> {
    const identity = (await tableIdentities(this.client)).get(name) ?? "";
    this.tables.set(name, { name, identity, digest, written: 0, isVerified: false });
    await this.save();
  }

  /** Calls must not overlap. */
  async update(
    name: string,
    progress: Partial<Pick<TableProgress, "written" | "loaded" | "isVerified">>,
  ): Promise<void> {
    Object.assign(this.tables.get(name) ?? {}, progress);
    await this.save();
  }

  remove(): Promise<void> {
    return rm(this.path, { force: true });
  }

  private save(): Promise<void> {
    return writeChecked(this.path, { format: 1, atMs: this.atMs, tables: [...this.tables.values()] });
  }
}

async function tableIdentities(client: Client): Promise<ReadonlyMap<string, string>> {
  const { tables, clusterCreatedMs } = await withRetries(() => client.admin.journalTables());
  return new Map(tables.map(({ name, id }) => [name, `${clusterCreatedMs}/${id}`]));
}

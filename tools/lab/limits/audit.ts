// The checks that apply to every table: whatever was accepted can be read, watched, copied, backed up, restored and
// deleted.

import type { Client } from "../../../cluster/client/index.js";
import { canonical } from "./documents.js";
import { copyFirst, mergeFirst } from "./placement.js";
import { allEnded } from "./sequences.js";
import { deadline } from "./testbed.js";
import { dropTable, scanAll, type TrackedTable } from "./tracked-table.js";
import { expectRows, type StoredRow } from "./verdicts.js";

/** How many rows of a table are also read and deleted by key. */
const rowsByKey = 100;

/** Applies all checks except deletion. */
export async function audit(table: TrackedTable): Promise<void> {
  const { bed, name } = table;
  const [isReadable] = await Promise.all([
    bed.verdicts.check("reads", name, async () => {
      await expectReadable(table, bed.plain);
      await bed.withClient((client) => expectReadable(table, client));
    }),
    bed.verdicts.check("feeds", name, () => expectFeed(table)),
    bed.verdicts.check("backups", name, async () => expectRestorable(table, await backUp(table))),
  ]);
  await bed.verdicts.check("copies", name, async () => {
    await mergeFirst(table);
    await copyFirst(table);
    if (isReadable) await expectReadable(table);
  });
}

export async function expectReadable(table: TrackedTable, client?: Client): Promise<void> {
  expectRows(table.name, await scanAll(table.bed, table.name, client), table.rows.values());
  const sample = sampleOf(table);
  const found = await allEnded(sample.map(({ key }) => table.read((rows) => rows.get(key, deadline), client)));
  expectRows(
    table.name,
    found.flatMap((row) => row ?? []),
    sample,
  );
}

/** The changes since the table's feed position must turn the rows of that time into the current ones. */
export async function expectFeed(table: TrackedTable): Promise<void> {
  const rows = new Map(table.position.rows);
  let { cursor } = table.position;
  let count = 0;
  await table.bed.until(async () => {
    for (;;) {
      const batch = await table.changesAfter(cursor);
      cursor = batch.cursor;
      if (batch.changes.length === 0) return batch.more ? `the feed does not end after ${count} changes` : undefined;
      count += batch.changes.length;
      for (const { key, doc } of batch.changes) {
        if (doc === null) rows.delete(canonical(key));
        else rows.set(canonical(key), { key, doc });
      }
    }
  });
  expectRows(table.name, rows.values(), table.rows.values());
}

/** Returns the folder of the new backup, which is incremental if `since` is given. */
export function backUp({ bed, name }: TrackedTable, since?: string): Promise<string> {
  const incremental = since === undefined ? [] : ["--incremental", "--since", since];
  return bed.retry(async () => {
    const folder = bed.newFolder("backup");
    await bed.command("backup", "--out", folder, "--tables", name, "--rate", "1000", ...incremental);
    return folder;
  });
}

export async function expectRestorable(
  { bed, name, rows }: Pick<TrackedTable, "bed" | "name" | "rows">,
  folder: string,
  atMs?: number,
): Promise<void> {
  const time = atMs === undefined ? [] : ["--at", String(atMs)];
  const copy = await bed.retry(async () => {
    const newName = bed.newName("restored");
    await bed.command("restore", "--from", folder, "--tables", name, "--as", `${name}=${newName}`, ...time);
    return newName;
  });
  const restored = await scanAll(bed, copy);
  await dropTable(bed, copy);
  expectRows(name, restored, rows.values());
}

/** Deletes some rows by key and the rest as a range, and then drops the table. */
export async function checkDeletion(table: TrackedTable): Promise<void> {
  const { bed, name } = table;
  await bed.verdicts.check("deletes", name, async () => {
    const sample = sampleOf(table).filter((_, index) => index % 2 === 0);
    await allEnded(sample.map(({ key }) => table.write([], (rows, options) => rows.delete(key, options))));
    await table.read((rows) => rows.deleteRange(deadline));
    expectRows(name, await scanAll(bed, name), []);
    await dropTable(bed, name);
  });
}

function sampleOf({ rows }: TrackedTable): readonly StoredRow[] {
  return [...rows.values()].filter((_, index) => index % Math.ceil(rows.size / rowsByKey) === 0);
}

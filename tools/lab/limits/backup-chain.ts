// A table whose row versions start as high as they can, and whose chain of backups is very long.

import { randomUUID } from "node:crypto";
import { cp, readFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { type Manifest, writeManifest } from "../../../cluster/backup/manifest.js";
import { maxFirstVersion } from "../../../src/control/ledger/first-lsn.js";
import { forEachOf } from "../live/loops.js";
import { backUp, expectRestorable } from "./audit.js";
import type { Context, Testbed } from "./testbed.js";
import { TrackedTable } from "./tracked-table.js";

/** One more than release 0.3 can restore. Later releases have no limit. */
const chainLength = 1001;

export async function extendBackupChain(context: Context): Promise<readonly TrackedTable[]> {
  const { bed } = context;
  const table = await TrackedTable.create(context, "chain", { minVersion: maxFirstVersion });
  await table.grow(3);
  const last = await repeatIncrement(bed, await backUp(table, await backUp(table)), chainLength - 3);
  await table.grow(3);
  await bed.verdicts.check("backups", `${table.name}, backup ${chainLength} of a chain`, async () =>
    expectRestorable(table, await backUp(table, last)),
  );
  return [table];
}

/** Appends copies of an incremental backup without changes to its chain, and returns the last. */
async function repeatIncrement(bed: Testbed, increment: string, count: number): Promise<string> {
  const { manifest }: { manifest: Manifest } = JSON.parse(await readFile(join(increment, "manifest.json"), "utf8"));
  let last = { id: manifest.id, folder: increment };
  await forEachOf(count, 16, async () => {
    const since = { ...manifest.since, id: last.id, folder: basename(last.folder) };
    const next = { id: randomUUID(), folder: bed.newFolder("backup") };
    last = next;
    await cp(increment, next.folder, { recursive: true });
    await writeManifest(next.folder, { ...manifest, id: next.id, since });
  });
  return last.folder;
}

// Restores the large fragments of a table as files. They are built anew from the backup's checkpoints, rows and changes,
// so they fit any layout, and have fresh versions and the indexes of the restored table.

import { withoutRange } from "../../src/data/fragment/range.js";
import type { PositionRange } from "../../src/data/table/table.js";
import { allPositions, minFileBytes, rangeOf, rangeText } from "../bulk/files/fragments.js";
import { TableLoader } from "../bulk/files/loader.js";
import { type LoadSource, rowsIn, sortedSource } from "../bulk/files/source.js";
import type { FileWorkers } from "../bulk/files/workers.js";
import { type CheckedRow, createRowCheck } from "../bulk/row-check.js";
import { RowSorter } from "../bulk/row-sorter.js";
import { withTable } from "./checkpoints/table.js";
import { clusterTimeMs } from "./cluster-time.js";
import { refusal } from "./faults.js";
import type { TablePlan } from "./restore-plan.js";
import type { RestoreRun } from "./restore-run.js";
import { updateWriter } from "./saved-updates.js";
import { loadNotes, readPublications } from "./settings.js";

/** Returns the number of rows that had expired. */
type RowWriter = (rows: AsyncIterable<readonly CheckedRow[]>) => Promise<number>;

/** Call once the table exists. An interrupted restore continues in the way in which it began. */
export async function mayLoad(
  { client, checkpoint }: RestoreRun,
  plan: TablePlan,
  workers: FileWorkers,
): Promise<boolean> {
  const { name, fragments } = plan.options;
  const { written = 0, loaded } = checkpoint?.tables.get(name) ?? {};
  if (loaded !== undefined) return true;
  if (written > 0 || (plan.files === undefined && plan.bytes < fragments * minFileBytes())) return false;
  const loader = await TableLoader.open(client, name, workers);
  if (loader === undefined || loader.first.obstacle !== undefined) return false;
  return (await readPublications(client))?.some(({ table }) => table === name) !== true;
}

export function loadTable(run: RestoreRun, plan: TablePlan, workers: FileWorkers, write: RowWriter) {
  const { client, checkpoint } = run;
  const { name } = plan.options;
  return withSource(run, plan, workers, async (source) => {
    const loader = await TableLoader.open(client, name, workers);
    if (loader === undefined) throw refusal(`the cluster no longer takes files for ${name}: run the command again`);
    const earlier = checkpoint?.tables.get(name)?.loaded?.map(rangeOf) ?? [];
    run.phase(`rows of ${name} written`, plan.rows);
    const result = await loader.load(source, {
      loaded: earlier,
      nowMs: await clusterTimeMs(client, name),
      pace: run.pace,
      async onLoaded({ rows, expired }, all) {
        run.progress(rows + expired);
        await checkpoint?.update(name, { loaded: all.map(rangeText) });
      },
    });
    for (const text of await loadNotes(client, name, result)) run.note(text);
    const expired = result.expired + (await write(rowsIn(workers, source, plan.options, result.left)));
    const loaded = result.left.reduce<readonly PositionRange[]>(withoutRange, [allPositions]);
    return { loaded, expired: earlier.length === 0 ? expired : plan.expired };
  });
}

async function withSource<T>(
  { client, hash, signal, phase, progress }: RestoreRun,
  { entry, options, files, rows, contents }: TablePlan,
  workers: FileWorkers,
  work: (source: LoadSource) => Promise<T>,
): Promise<T> {
  const onUpdates = updateWriter(client, options.name);
  if (files !== undefined)
    return withTable(files, { workers, hash, verifies: false, onUpdates }, ({ source }) => work(source));
  const check = createRowCheck(options, hash, `the backup of ${entry.name}`);
  const sorter = new RowSorter(signal);
  try {
    phase(`rows of ${entry.name} sorted`, rows);
    let number = 0;
    for await (const block of contents(onUpdates)) {
      signal?.throwIfAborted();
      await sorter.add(block.map(({ key, doc, expiresAt = null }) => check({ key, doc, expiresAt, number: ++number })));
      progress(block.length);
    }
    await sorter.finish();
    return await work(sortedSource(sorter));
  } finally {
    await sorter.close();
  }
}

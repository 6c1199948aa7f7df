// Decodes the rows of checkpoints, for the readers that need documents.

import { decodeDocument } from "../../../src/data/query/document.js";
import type { KeyedTable } from "../../../src/data/table/key.js";
import { rangeOf } from "../../bulk/files/fragments.js";
import { rowsIn } from "../../bulk/files/source.js";
import { FileWorkers } from "../../bulk/files/workers.js";
import type { CheckedRow } from "../../bulk/row-check.js";
import { RowSorter } from "../../bulk/row-sorter.js";
import type { Row } from "../../client/index.js";
import { BackupSource, type Checkpoints } from "./source.js";

export async function* checkpointRows(
  table: KeyedTable,
  checkpoints: Checkpoints,
): AsyncGenerator<readonly Row<object>[]> {
  const workers = new FileWorkers();
  try {
    const source = new BackupSource(workers, new RowSorter(), checkpoints, true);
    for await (const rows of rowsIn(workers, source, table, checkpoints.list.map(rangeOf))) yield rows.map(decodedRow);
  } finally {
    await workers.close();
  }
}

export function decodedRow({ key, number: version, doc, expiresAt }: CheckedRow): Row<object> {
  return { key, version, doc: decodeDocument(doc), ...(expiresAt && { expiresAt }) };
}

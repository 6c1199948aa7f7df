// The health check of the storage forecast.

import * as z from "zod";
import type { StorageOutlook } from "../../../src/control/health/report.js";
import { restoreTimeText, sizeText, storageRemedy, storageSummary } from "../../../src/control/storage/texts.js";
import { type Check, check } from "./check-result.js";

export const storageOutlookSchema: z.ZodType<StorageOutlook> = z.object({
  dataBytes: z.number(),
  plannedBytes: z.number(),
  bytesPerDay: z.number(),
  historyMs: z.number(),
  shortInMs: z.number().nullable(),
  fullInMs: z.number().nullable(),
  nodesNeeded: z.number().nullable(),
  disks: z.array(z.object({ nodes: z.array(z.string()), bytes: z.number(), usedShare: z.number() })),
  tables: z.array(z.object({ table: z.string(), bytes: z.number(), bytesPerDay: z.number() })),
});

const namedTables = 3;

/** `mayGrow`: autoscaling can add nodes, so a shortage that is still ahead is only a note. */
export function storageChecks(outlook: StorageOutlook | undefined, mayGrow: boolean): Check[] {
  if (outlook === undefined) return [];
  const isHandled = mayGrow && outlook.nodesNeeded !== null && outlook.shortInMs !== 0 && outlook.fullInMs !== 0;
  const remedy = storageRemedy(outlook);
  const evidence = outlook.tables
    .filter(({ bytesPerDay }) => bytesPerDay > 0)
    .slice(0, namedTables)
    .map(
      ({ table, bytes, bytesPerDay }) =>
        `${table} takes ${sizeText(bytes)}, and grows by ${sizeText(bytesPerDay)} a day`,
    );
  const found = `${storageSummary(outlook)}; ${restoreTimeText(outlook)}`;
  return [{ ...check("storage", isHandled || remedy === "" ? "well" : "warning", found, remedy), evidence }];
}

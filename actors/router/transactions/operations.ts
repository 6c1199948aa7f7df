// The operations on a table that are built on transactions or support them.

import { startPreview } from "./preview.js";
import { startReserve } from "./reserve.js";
import { startUpdateFirst } from "./update-first.js";

export const transactionOperations: ReadonlyMap<string, typeof startUpdateFirst> = new Map([
  ["updateFirst", startUpdateFirst],
  ["reserve", startReserve],
  ["preview", startPreview],
]);

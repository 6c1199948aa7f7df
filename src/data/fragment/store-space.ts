// What a store measures about its file and its file system.

import * as z from "zod";

const amount = z.number().min(0).max(Number.MAX_SAFE_INTEGER);

export const storeSpaceSchema = z.object({
  /** Identifies the file system, which several nodes may share. */
  volume: z.string().max(512),
  totalBytes: amount.positive(),
  freeBytes: amount,
  /** The store's file, and its pages that are in use. */
  fileBytes: amount,
  usedBytes: amount,
  /** False while `usedBytes` includes rows that are being deleted or copied. */
  isSettled: z.boolean(),
  /** The memory that is left for caching the file. */
  cacheBytes: amount,
});
export type StoreSpace = Readonly<z.output<typeof storeSpaceSchema>>;

// Creates the tables for live tests: small, contended hash and range tables, and the table of the durability check
// (`receipts.ts`).

import * as z from "zod";
import { transactionTable } from "../consistency/transactions.js";
import type { WorkloadTable } from "../consistency/workload.js";
import type { QueryClient } from "./query-client.js";
import { receiptKey } from "./receipts.js";

export const workTables: readonly WorkloadTable[] = [
  { name: "events", partitioning: "hash", partitions: 16, sorts: 4 },
  { name: "ordered", partitioning: "range", partitions: 16, sorts: 4 },
  { name: "plain", partitioning: "hash", partitions: 48, sorts: 0 },
];
export const receiptTable = "receipts";

const created = z.object({ table: z.string() });
/** Long enough that a request is not retried while its first attempt is still running. */
const deadlineMs = 30_000;

/** About `fragments` fragments in each table. */
export async function createTables(queryClient: QueryClient, fragments: number): Promise<void> {
  for (const table of workTables)
    await queryClient.cluster("createTable", optionsOf(table, fragments), created, 60_000);
  await queryClient.cluster("createTable", optionsOf(transactionTable, fragments), created, 60_000);
  const receipts = { name: receiptTable, partitioning: "hash", key: receiptKey, fragments, deadlineMs };
  await queryClient.cluster("createTable", receipts, created, 60_000);
}

function optionsOf({ name, partitioning, partitions, sorts }: WorkloadTable, fragments: number): object {
  const partition = partitioning === "hash" ? "string" : "number";
  const key = sorts === 0 ? { partition } : { partition, sort: "number" };
  if (partitioning === "hash") return { name, partitioning, key, fragments, deadlineMs };
  const step = partitions / fragments;
  const splitAt = Array.from({ length: fragments - 1 }, (_, at) => [Math.round((at + 1) * step)]);
  return { name, partitioning, key, splitAt, deadlineMs };
}

// Writes the difference between a tenant's live rows and a backup. It is not atomic, but a new plan after an
// interruption finds what is left to do.

import { setTimeout as sleep } from "node:timers/promises";
import { firstBatchRows, nextBatchRows } from "../../../src/base/kernel/batch-size.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import { unpack } from "../../../src/base/kernel/msgpack.js";
import { loadFragmentMap } from "../../bulk/fragment-map.js";
import { withRetries } from "../../bulk/retry.js";
import { createRowWriter } from "../../bulk/row-writer.js";
import { confirmTable } from "../../bulk/table-identity.js";
import { type Client, FaultError, type Key } from "../../client/index.js";
import { rowsToWrite, type TableDifference, type TenantPlan } from "./restore-plan.js";

const deletesAtOnce = 64;
const deletesTargetMs = 3000;
const inFlightRows = 500;
const deadlineMs = 30_000;
const stallTimeoutMs = 120_000;
/** Space that deletions free in a quota becomes available with a delay. */
const quotaAttempts = 10;
const quotaDelayMs = 1000;

export async function restoreTenant(client: Client, { tables, hash, isCharged }: TenantPlan): Promise<void> {
  for (const { table, deleted, replaced } of tables) {
    // A row that is replaced may hold a unique value that another restored row needs.
    await deleteRows(client, table.name, [...deleted, ...(hasUniqueIndex(table) ? replaced : [])]);
  }
  for (const difference of tables)
    for (let attempt = 1; ; attempt++) {
      try {
        await writeRows(client, difference, hash);
        break;
      } catch (error) {
        const isOverQuota = isCharged && error instanceof FaultError && error.code === "NOT_POSSIBLE";
        if (!isOverQuota || attempt === quotaAttempts) throw error;
        await sleep(quotaDelayMs);
      }
    }
  for (const { table, identity } of tables) await confirmTable(client, table.name, identity);
}

function hasUniqueIndex({ indexes = [] }: TableDifference["table"]): boolean {
  return indexes.some(({ unique }) => unique !== null);
}

async function deleteRows(client: Client, name: string, ids: readonly string[]): Promise<void> {
  const table = client.table(name);
  for (let at = 0, count = firstBatchRows; at < ids.length;) {
    const keys = ids.slice(at, at + count).map(keyOfId);
    const startedMs = performance.now();
    await Promise.all(keys.map((key) => withRetries(() => table.delete(key, { deadlineMs }))));
    at += keys.length;
    count = Math.min(deletesAtOnce, nextBatchRows(keys.length, performance.now() - startedMs, deletesTargetMs));
  }
}

function keyOfId(id: string): Key {
  const key = unpack(Buffer.from(id, "latin1"));
  if (!key.ok) throw new FaultError(key.fault);
  return key.value as Key;
}

async function writeRows(client: Client, difference: TableDifference, hash: Hash): Promise<void> {
  const { table } = difference;
  const map = await withRetries(() => loadFragmentMap(client, table, hash));
  const options = { inFlightRows, deadlineMs, stallTimeoutMs, skipped: 0, isOrdered: hasUniqueIndex(table) };
  const writer = createRowWriter(client.table<object>(table.name), map, options);
  try {
    for await (const row of rowsToWrite(difference, hash)) await writer.add(row);
    await writer.finish();
  } finally {
    writer.abort(new Error("the restore has ended"));
  }
}

// Lets a backup read the progress of a table's range updates, and a restore write it to the restored table.

import type { BodyOf } from "../../../src/api/protocol/operations.js";
import { emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { progressTableOf } from "../../../src/control/ledger/lookup.js";
import { unsupportedByCluster } from "../../../src/control/ledger/node-versions.js";
import { digestOf } from "../../../src/data/fragment/request-digest.js";
import { each } from "../../../src/data/query/decode-parts.js";
import { newTransactionId } from "../../../src/data/query/phase.js";
import { decodeScanBody } from "../../../src/data/query/range-check.js";
import { exportedProgress, restoredProgressWrite } from "../../../src/data/query/restored-progress.js";
import { unknownTable } from "../errors.js";
import type { Leaders } from "../leaders.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import type { Services } from "../services.js";
import { createMaintenance } from "../transactions/claims.js";
import type { Transactions } from "../transactions/coordinator.js";
import type { TransactionOutcome } from "../transactions/request.js";
import { startScan } from "./scan.js";

type Importer = Services & { readonly transactions: Transactions; readonly leaders: Leaders };

const pageRows = 1000;

/** Replies with a page of a strong scan. */
export function exportUpdates(
  services: Services,
  pending: PendingRequest,
  { table, cursor }: BodyOf<"exportUpdates">,
  context: Context,
): Effects {
  const { tracker, locations, hash } = services;
  if (locations.table(table) === undefined) return tracker.reject(pending, unknownTable(table));
  const read = (now: Context): Effects => {
    const hidden = hiddenTableOf(services, table);
    if (hidden === undefined) return tracker.reply(pending, { rows: [], cursor: null });
    const target = { table: hidden.def, hash };
    const scan = decodeScanBody({ limit: pageRows, cursor }, target);
    pending.amendReply = (reply) => {
      const { rows } = fieldsOf(reply);
      const epoch = epochOf(services, hidden);
      return Array.isArray(rows)
        ? { ...reply, rows: rows.map((row) => ({ ...row, doc: exportedProgress(row.doc, epoch) })) }
        : reply;
    };
    return scan.ok ? startScan(services, pending, hidden, scan.value, now) : tracker.reject(pending, scan.fault);
  };
  // Only a current view shows that the table has never been updated.
  if (hiddenTableOf(services, table) !== undefined) return read(context);
  return services.barrier.wait(pending, locations.partitionOf(table), read);
}

export function importUpdates(
  services: Importer,
  pending: PendingRequest,
  body: BodyOf<"importUpdates">,
  context: Context,
): Effects {
  const { tracker, locations, leaders, barrier, transactions, hash } = services;
  const { table, updates } = body;
  const partition = locations.partitionOf(table);
  const view = locations.views().find((one) => one.partition === partition);
  if (view === undefined || locations.table(table) === undefined) return tracker.reject(pending, unknownTable(table));
  const unsupported = unsupportedByCluster(view, "restoredUpdates", "restoring the progress of range updates");
  if (unsupported !== undefined) return tracker.reject(pending, unsupported.fault);
  const hidden = hiddenTableOf(services, table);
  if (hidden === undefined) {
    const again = (): Effects => barrier.wait(pending, partition, (now) => importUpdates(services, pending, body, now));
    const request = { kind: "createProgressTable", table } as const;
    return leaders.submit({ pending, partition, request, changes: false, done: again }, context);
  }
  const writes = each(updates, "updates", (update) =>
    restoredProgressWrite(hidden.def, epochOf(services, hidden), update, hash),
  );
  if (!writes.ok) return tracker.reject(pending, writes.fault);
  const steps = writes.value.map((step) => ({ table: hidden, step }));
  const requestId = services.requestId(context);
  const once = { requestId, digest: digestOf(requestId, []), writes: steps.length };
  // An age makes it a transaction. Nothing else may write to a hidden table.
  const age = newTransactionId(context.wallMs, (bytes) => context.random.hex(bytes));
  const done = (outcome: TransactionOutcome): Effects =>
    "why" in outcome ? tracker.reject(pending, outcome.why) : tracker.reply(pending, { done: true });
  const spec = { purpose: "steps", pending, steps, once, age, maintenance: createMaintenance() } as const;
  return transactions.execute(spec, done, context);
}

/** A forced recovery raises the epochs of all fragments alike. */
function epochOf({ locations }: Services, hidden: Located): number {
  return locations.fragmentAt(hidden, emptyBytes)?.epoch ?? 0;
}

function hiddenTableOf({ locations }: Services, table: string): Located | undefined {
  const view = locations.views().find(({ partition }) => partition === locations.partitionOf(table));
  const name = view && progressTableOf(view, table)?.name;
  return name === undefined ? undefined : locations.table(name);
}

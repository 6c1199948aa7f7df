// Put, insert, update, change, delete and batch: one atomic write to one table, applied once per request id (I5). A
// write to a single fragment is one operation. A transaction carries a batch that spans fragments, and a write that
// changes values of a unique index.

import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import { isInReceipts, receiptsFor } from "../../../src/data/fragment/receipts.js";
import { digestOf } from "../../../src/data/fragment/request-digest.js";
import { isGlobalUnique, requiredClaimChanges } from "../../../src/data/query/claims.js";
import type { TableStep } from "../../../src/data/query/decode-transaction.js";
import type { Call } from "../call.js";
import type { Located } from "../locations.js";
import { memoryLimitReached } from "../request-tracker.js";
import { mayHaveBeenApplied } from "../retry-decision.js";
import { type OperationSpec, type QueryHandler, send } from "../services.js";
import {
  createMaintenance,
  type IndexMaintenance,
  predictInsertClaims,
  recordClaimChanges,
} from "../transactions/claims.js";
import type { Transactions } from "../transactions/coordinator.js";
import { bytesOf } from "../transactions/parts.js";
import type { TransactionOutcome } from "../transactions/request.js";
import { opOf, replyFromReceipts, replyFromRequestId, replyVerified, type Write } from "./write-reply.js";

type Coordinator = Pick<Transactions, "execute">;

export function writer(transactions: Coordinator): QueryHandler<"write"> {
  return (services, pending, table, query, context) => {
    const { steps } = query;
    if (steps.length === 0) return services.tracker.reply(pending, { versions: [] });
    const requestId = query.requestId ?? services.requestId(context);
    pending.requestId = requestId;
    const bytes = bytesOf(steps);
    if (!services.tracker.reserveBytes(pending, bytes)) return services.tracker.reject(pending, memoryLimitReached);
    const write: Write = { services, pending, table, query, requestId, bytes };
    const takesValues = table.def.indexes?.some(isGlobalUnique) === true && steps.every(({ act }) => act === "insert");
    if (!spans(write) && !takesValues) return sendDirect(transactions, write, context);
    const maintenance = createMaintenance();
    predictInsertClaims(maintenance, stepsOf(write));
    return transact(transactions, write, maintenance, context);
  };
}

function sendDirect(transactions: Coordinator, write: Write, context: Context): Effects {
  const { services, pending, table, bytes } = write;
  const { steps } = write.query;
  const spec: OperationSpec = {
    access: "write",
    lane: "quick",
    read: undefined,
    bytes,
    find: () => steps[0] && services.locations.fragmentAt(table, steps[0].position),
    abandonReason: (call) => needsOtherRoute(write, call),
    opFor: () => opOf(write),
    done(outcome, later) {
      if (!("fault" in outcome)) return replyVerified(write, outcome.result, later);
      if (isInReceipts(outcome.fault)) return replyFromReceipts(write, new Map(), later);
      const wanted = requiredClaimChanges(outcome.fault);
      if (wanted === undefined && outcome.fault.code !== wasSplit.code) {
        pending.inDoubt = mayHaveBeenApplied(outcome);
        return services.tracker.reject(pending, outcome.fault);
      }
      const maintenance = createMaintenance();
      if (wanted !== undefined) recordClaimChanges(maintenance, table, steps, wanted);
      return transact(transactions, write, maintenance, later);
    },
  };
  return send(services, pending, table, spec, context);
}

const wasSplit = fault("SPANS_FRAGMENTS", "the fragment was split between the rows of this batch");

/** If an earlier attempt may have been applied, resend the batch until a primary confirms that it was not. */
function needsOtherRoute(write: Write, { lastFault, maybeDone }: Call): Fault | undefined {
  if (lastFault === undefined || isInReceipts(lastFault)) return lastFault;
  const isNotApplied = lastFault.detail?.certain === true || !maybeDone;
  return isNotApplied && spans(write) ? wasSplit : undefined;
}

function transact(transactions: Coordinator, write: Write, maintenance: IndexMaintenance, context: Context): Effects {
  const { services, pending, requestId } = write;
  const { steps, returnDoc } = write.query;
  const once = { requestId, digest: digestOf(requestId, steps), writes: steps.length, ...(returnDoc && { returnDoc }) };
  const receipts = receiptsFor(opOf(write));
  const spec = { purpose: "write", pending, steps: stepsOf(write), maintenance, once, receipts } as const;
  const done = (outcome: TransactionOutcome, later: Context): Effects => {
    if (outcome.kind === "unnecessary") return sendDirect(transactions, write, later);
    if (outcome.kind !== "committed") return services.tracker.reject(pending, outcome.why);
    // The first execution of a repeated batch need not have been a transaction.
    return outcome.isRepeat ? replyFromRequestId(write, later) : replyFromReceipts(write, outcome.documents, later);
  };
  return transactions.execute(spec, done, context);
}

function stepsOf({ table, query }: Write): readonly TableStep<Located>[] {
  return query.steps.map((step) => ({ table, step }));
}

function spans({ services, table, query: { steps } }: Write): boolean {
  return (
    steps.length > 1 &&
    new Set(steps.map(({ position }) => services.locations.fragmentAt(table, position)?.id)).size > 1
  );
}

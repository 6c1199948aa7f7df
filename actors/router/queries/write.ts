// Put, insert, update, change, delete and batch: one atomic write to one table, applied once per request id (I5). A
// write to a single fragment is one operation. A transaction carries a batch that spans fragments, and a write that
// changes values of a unique index. Below cluster version 3, the data must stay readable for release 0.2, which has no
// receipts (the row versions that a transaction records). A batch must then stay within one fragment, and its returned
// documents are cached with the request id instead of with the receipts.

import { limits } from "../../../src/base/config/limits.js";
import { supports } from "../../../src/base/config/versions.js";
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
import { keyText } from "../rows.js";
import { type OperationSpec, type QueryHandler, send } from "../services.js";
import { olderNode } from "../transactions/begin.js";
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
    // Ask a primary before rejecting a batch that spans fragments: it may have applied the batch already, or know that
    // the cluster version was raised.
    const isDirect = spans(write) ? !hasReceipts(write) && olderNode(services) === undefined : !takesValues;
    if (isDirect) return sendDirect(transactions, write, context);
    const maintenance = createMaintenance();
    predictInsertClaims(maintenance, stepsOf(write));
    return transact(transactions, write, maintenance, hasReceipts(write), context);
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
      return transact(transactions, write, maintenance, hasReceipts(write, outcome.fault), later);
    },
  };
  return send(services, pending, table, spec, context);
}

const wasSplit = fault("SPANS_FRAGMENTS", "the fragment was split between the rows of this batch");

/** If an earlier attempt may have been applied, resend the batch until a primary confirms that it was not. */
function needsOtherRoute(write: Write, { lastFault, maybeDone }: Call): Fault | undefined {
  if (lastFault === undefined || isInReceipts(lastFault)) return lastFault;
  const isNotApplied = lastFault.detail?.certain === true || (!maybeDone && hasReceipts(write));
  return isNotApplied && spans(write) ? fault(wasSplit.code, wasSplit.message, lastFault.detail) : undefined;
}

/**
 * Whether the cluster version lets transactions record their row versions, according to this router's view or to a
 * primary's rejection.
 */
function hasReceipts({ services }: Write, rejection?: Fault): boolean {
  const clusterVersion = rejection?.detail?.clusterVersion;
  if (typeof clusterVersion === "number" && supports({ clusterVersion }, "batchReceipts")) return true;
  return services.locations.views().some((view) => supports(view, "batchReceipts"));
}

function transact(
  transactions: Coordinator,
  write: Write,
  maintenance: IndexMaintenance,
  isUpgraded: boolean,
  context: Context,
): Effects {
  const { services, pending, requestId } = write;
  const { steps, returnDoc } = write.query;
  const once = { requestId, digest: digestOf(requestId, steps), writes: steps.length, ...(returnDoc && { returnDoc }) };
  if (!isUpgraded && spans(write))
    return services.barrier.wait(pending, write.table.partition, (later) =>
      hasReceipts(write) || !spans(write)
        ? transact(transactions, write, maintenance, hasReceipts(write), later)
        : services.tracker.reject(pending, needsUpgrade(write)),
    );
  const receipts = receiptsFor(isUpgraded ? opOf(write) : { requestId, steps });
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

const namedKeys = 4;

function needsUpgrade({ services, table, query }: Write): Fault {
  const fragments = new Map<number, string[]>();
  for (const { position } of query.steps) {
    const fragment = services.locations.fragmentAt(table, position);
    if (fragment === undefined) continue;
    const keys = fragments.get(fragment.id) ?? [];
    if (keys.length < namedKeys) keys.push(keyText(table.def, position));
    fragments.set(fragment.id, keys);
  }
  const named = [...fragments].slice(0, namedKeys).map(([id, keys]) => `fragment ${id} holds ${keys.join(", ")}`);
  return fault(
    "SPANS_FRAGMENTS",
    `these keys are in ${fragments.size} fragments (${named.join("; ")}), but a batch can span fragments only from cluster version 3; upgrade all nodes and raise the cluster version, or send one batch for each fragment`,
    { keys: [...fragments.values()].flat(), fragments: [...fragments.keys()].slice(0, limits.batchOps) },
  );
}

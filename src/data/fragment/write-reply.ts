// Derives the reply to a write from its place in a log record, for the first attempt and for retries (I5).

import { checkDocument } from "../query/document.js";
import type { OpResult } from "../query/exec.js";
import { hasDocument, type WriteStep } from "../query/query.js";
import { requestIdReused } from "./batch-faults.js";
import type { BatchOptions } from "./batch-options.js";
import { recallFromReceipts } from "./receipts.js";
import { versionOf } from "./record.js";
import { digestOf } from "./request-digest.js";
import { withUnchangedRows } from "./returned-documents.js";
import type { RequestLookup } from "./window.js";

export interface WriteRequest {
  readonly requestId: string;
  readonly steps: readonly WriteStep[];
  /** Return the resulting documents. */
  readonly returnDoc?: true;
}

/** Undefined if the request id is unknown. */
export function repeatedReply(
  request: WriteRequest,
  lookup: RequestLookup,
  options: BatchOptions,
): OpResult | undefined {
  const { requestId, steps, returnDoc } = request;
  const found = lookup.find(requestId);
  if (found === undefined) return undefined;
  // A request with an invalid document cannot have been executed before.
  const isOther = !steps.every(isValid) || lookup.excludes(requestId, digestOf(requestId, steps));
  if (isOther || found.count !== writesIn(steps)) return requestIdReused(requestId);
  const carried = recallFromReceipts(request, lookup);
  if (carried !== undefined) return withUnchangedRows(carried, steps, options);
  const isInexact = (found.documents?.length ?? found.count) < found.count;
  const repeated = {
    ...replyOf(found.lsn, found.first, found.count),
    ...((found.mayBeLegacyCommit || isInexact) && { isUnverified: true as const }),
  };
  if (returnDoc === undefined) return repeated;
  return withUnchangedRows(
    { ...repeated, documents: found.documents?.length ? found.documents : steps.map(() => null) },
    steps,
    options,
  );
}

function isValid({ act, document }: WriteStep): boolean {
  return !hasDocument(act) || checkDocument(document).ok;
}

function writesIn(steps: readonly WriteStep[]): number {
  return steps.reduce((sum, { act }) => (act === "check" ? sum : sum + 1), 0);
}

export function replyOf(lsn: number, first: number, count: number): Extract<OpResult, { op: "write" }> {
  const versions: number[] = [];
  for (let index = first; index < first + count; index++) versions.push(versionOf(lsn, index));
  return { op: "write", versions };
}

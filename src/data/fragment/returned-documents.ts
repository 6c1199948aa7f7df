// The documents in the reply to a write: their size, and their recovery for a retry.

import type { Bytes } from "../../base/kernel/bytes.js";
import { type Fault, fault } from "../../base/kernel/fault.js";
import type { OpResult } from "../query/exec.js";
import type { WriteStep } from "../query/query.js";
import type { BatchOptions } from "./batch-options.js";
import { readRow, rowKey } from "./layout.js";

/** The write was not executed. Routers of every version retry it. */
export const replyFull: OpResult = {
  op: "fault",
  fault: fault("UNAVAILABLE", "the node's reply had no room for the document; try again", { replyFull: true }),
};

export function isReplyFull({ detail }: Fault): boolean {
  return detail?.replyFull === true;
}

export function returnedBytes(documents: readonly (Bytes | null)[] | undefined): number {
  return documents?.reduce((sum, document) => sum + (document?.length ?? 0), 0) ?? 0;
}

/** Replaces evicted documents in a repeated reply with those of the rows that still have the same version. */
export function withUnchangedRows(
  result: OpResult,
  steps: readonly WriteStep[],
  { store, replica }: Pick<BatchOptions, "store" | "replica">,
): OpResult {
  if (result.op !== "write" || result.documents === undefined) return result;
  const documents = result.documents.map((document, at) => {
    const step = document === null ? steps[at] : undefined;
    const stored = step && store.get(rowKey(replica.prefix, step.position));
    const row = stored && readRow(stored);
    return row !== undefined && row.version === result.versions[at] ? row.document : document;
  });
  return { ...result, documents };
}

// One replica's part in a bulk load: it attaches the uploaded files, and keeps or clears them at the next record.
// Invariant: while `isLoading`, the fragment is empty as of the replica's LSN, and no stored row is read or copied.

import { uploadName } from "../../../src/api/protocol/file-operations.js";
import { sameBytes } from "../../../src/base/kernel/bytes.js";
import { type AskOutcome, type Effects, none, type Ticket } from "../../../src/base/kernel/effect.js";
import { rowRange } from "../../../src/data/fragment/layout.js";
import { isCompleteReplica, metadataWrite } from "../../../src/data/fragment/replica.js";
import { incomingTransfer } from "../copies/index.js";
import { indexesOf, isDiskFull } from "../core/shard.js";
import { inFlight } from "../log/index.js";
import { trackExpiry } from "../upkeep/index.js";
import { $bulk, type Attachment, type AttachRequest, type WithBulk } from "./state.js";

/** Files that were built under other rules may lack index entries, or hold rows that are no longer valid. */
export function rulesOf(state: WithBulk): string {
  const { schema, ttlMs } = state.config.table;
  const indexes = indexesOf(state)?.defs.map(({ id, unicode, entersLists }) => [id, unicode, entersLists]);
  const text = JSON.stringify([schema, ttlMs, indexes ?? []]);
  return state.wiring.hash.h64(new TextEncoder().encode(text)).toString(16);
}

function canAttach(state: WithBulk, { lsn, hash, rules }: AttachRequest): boolean {
  const { replica, mode } = state;
  const isAtTail = mode.kind === "following" || (mode.kind === "serving" && inFlight(state) === undefined);
  const isIdle = isAtTail && isCompleteReplica(replica) && incomingTransfer(state) === undefined && !isDiskFull(state);
  return isIdle && replica.lsn === lsn && sameBytes(replica.hash, hash) && rules === rulesOf(state);
}

/** The progress of the attachment for this request, if it has begun. */
export function stageOf(
  { [$bulk]: { attachment } }: WithBulk,
  { name, lsn }: AttachRequest,
): Attachment["stage"] | undefined {
  return attachment?.request.name === name && attachment.request.lsn === lsn ? attachment.stage : undefined;
}

/** Does nothing if the replica is not ready yet, so the caller repeats it. */
export function beginAttach(state: WithBulk, request: AttachRequest): Effects {
  const { [$bulk]: bulk, tickets, config } = state;
  if (stageOf(state, request) !== undefined || !canAttach(state, request)) return none;
  const ticket = tickets.asks.issue("upload");
  bulk.attachment = { request, ticket, stage: "finding" };
  return [{ kind: "findUpload", name: uploadName(config.fragment, request.name), ticket }];
}

export function onUploadFound(state: WithBulk, ticket: Ticket, outcome: AskOutcome): Effects {
  const { [$bulk]: bulk, replica, tickets } = state;
  const { attachment } = bulk;
  if (attachment?.ticket !== ticket) return none;
  const { request } = attachment;
  if (outcome.kind !== "answer" || outcome.body !== true) attachment.stage = "missing";
  else if (!canAttach(state, request)) bulk.attachment = undefined;
  else {
    attachment.stage = "committed";
    attachment.ticket = tickets.commits.issue("upload");
    replica.isLoading = true;
    const rows = rowRange(replica.prefix, replica.range);
    const writes = [...(request.mayExpire ? trackExpiry(state, 0) : []), metadataWrite(replica)];
    const files = { name: uploadName(replica.fragment, request.name), rows };
    return [{ kind: "commit", writes, clears: [rows], files, ticket: attachment.ticket, soon: true }];
  }
  return none;
}

export function onAttachDurable({ [$bulk]: { attachment } }: WithBulk, ticket: Ticket): void {
  if (attachment?.ticket === ticket) attachment.stage = "durable";
}

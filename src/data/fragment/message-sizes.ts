// The sizes of internal messages, derived from the public limits, and the relations that keep each within one NATS
// message. They are functions because the simulator scales the limits.

import { limits, maxReencodingBytes } from "../../base/config/limits.js";
import { sortKeyBytes } from "../query/order.js";
import { positionBytesLimit } from "../table/key.js";
import { maxExpiryBytes } from "./expiry.js";

/** Room for NATS headers and the fixed fields of a message, which include up to five keys. */
const envelopeBytes = 32 * 1024;
/** The most that any encoding adds to the key and document of one row: lengths, version, expiry and field names. */
const rowOverheadBytes = 48;

/** The room for rows or entries in one message. */
export function maxPayloadBytes(): number {
  return limits.messageBytes - envelopeBytes;
}

/** The largest document in a node's reply: it has an expiry time, and a projection has encoded it again. */
export function maxReturnedDocumentBytes(): number {
  return limits.documentBytes + maxExpiryBytes + maxReencodingBytes();
}

/** A page of a scan or copy ends with the row that reaches this size. */
export function maxPageBytes(): number {
  return limits.replyBytes / 2;
}

/** Describes the relations that the limits violate. A node does not start unless there are none. */
export function violatedSizeRelations(): readonly string[] {
  const { batchBytes, batchOps, recordBytes, recordWrites, replyBytes } = limits;
  const message = maxPayloadBytes();
  const keyBytes = positionBytesLimit + rowOverheadBytes;
  const rowBytes = keyBytes + maxReturnedDocumentBytes();
  const stepsBytes = batchBytes + batchOps * rowOverheadBytes;
  const homeLockBytes = stepsBytes + batchOps * limits.nameLength;
  const watchCursorBytes = limits.documentBytes;
  const relations: readonly (readonly [what: string, needed: number, room: number])[] = [
    ["a row in a batch", rowBytes, batchBytes],
    ["a batch in a request", stepsBytes, limits.requestBytes],
    ["a request in a message", limits.requestBytes, message],
    ["the rows and locks of a batch among a record's versions", 2 * batchOps, recordWrites],
    ["a primary lock, which lists all rows, in a record", homeLockBytes, recordBytes],
    ["a prepare with that list in a message", stepsBytes + homeLockBytes, message],
    ["a row and its primary lock in a message", rowBytes + recordBytes, message],
    ["the documents that one write returns in a reply", recordBytes, replyBytes],
    ["the documents that one record returns in the request window", recordBytes, limits.requestResultBytes],
    ["the groups of an aggregate in a reply", limits.groupsBytes, replyBytes],
    ["a reply in a message", replyBytes + recordWrites * rowOverheadBytes, message],
    ["a page of a scan in a reply", maxPageBytes() + rowBytes + sortKeyBytes, replyBytes],
    ["a chunk that ends with a primary lock in a message", maxPageBytes() + recordBytes, message],
    ["a record's changes in a feed", recordBytes + recordWrites * rowOverheadBytes + watchCursorBytes, message],
    ["the keys of missing rows in a message", limits.pullPositions * keyBytes, message],
  ];
  return relations.flatMap(([what, needed, room]) => (needed > room ? `${what}: ${needed} exceeds ${room}` : []));
}

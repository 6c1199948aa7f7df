// The request list of log records and request windows in versions 0.1 and 0.2. It has room only for request ids, so
// everything else is stored under ids that begin with a control character, which a client's id never does:
//   U+0001 digest digest …      the digests of all requests, four characters each
//   U+0002 id U+0002 bytes      a piece of a cached result; `count` is the number of the piece
//   U+0003 + or - transaction   a commit or an abort
//   U+0004 tag row              a run of receipts, with a digest and a result like a request
// Replicas of 0.2 store, count and merge these entries (`LegacyMark`) without interpreting them. Newer replicas must do
// exactly the same, or their digests would differ, so a decoded list keeps its original entries.

import { type Bytes, byteText } from "../../base/kernel/bytes.js";

interface Span {
  readonly first: number;
  readonly count: number;
  readonly lsn?: number;
}

export interface LegacyMark extends Span {
  readonly requestId: string;
}

type Write = LegacyMark & { readonly digest?: string; readonly result?: Bytes };
type Receipt = Span & { readonly tag: string; readonly row: number; readonly result?: Bytes };
type Outcome = { readonly id: string; readonly isCommitted: boolean };

interface Contents {
  readonly writes: readonly Write[];
  readonly receipts: readonly Receipt[];
  readonly outcomes: readonly Outcome[];
}

const prefix = { digests: "\u0001", result: "\u0002", outcome: "\u0003", receipt: "\u0004" } as const;
const maxIdLength = 255;
const markOverhead = 5;
const digestLength = 4;
const digestsPerMark = Math.floor((maxIdLength - 1) / digestLength);
const tagLength = 16;
/** Version 0.2 checks digests only if there are as many as requests, among which it counts receipts. */
const receiptDigest = "\0".repeat(digestLength);

export function encodeMarks({ writes, receipts, outcomes }: Contents): readonly LegacyMark[] {
  const requests = receipts.length === 0 ? writes : [...writes, ...receipts.map(receiptAsWrite)];
  const marks = requests.map(
    ({ requestId, first, count, lsn }): LegacyMark =>
      lsn === undefined ? { requestId, first, count } : { requestId, first, count, lsn },
  );
  let digests = "";
  for (const request of requests) {
    if (request.result !== undefined) marks.push(...resultMarks(request, request.result));
    digests += request.digest ?? "";
  }
  for (const { id, isCommitted } of outcomes)
    marks.push({ requestId: `${prefix.outcome}${isCommitted ? "+" : "-"}${id}`, first: 0, count: 0 });
  const length = digestsPerMark * digestLength;
  for (let at = 0; at < digests.length; at += length)
    marks.push({ requestId: prefix.digests + digests.slice(at, at + length), first: 0, count: 0 });
  return marks;
}

function receiptAsWrite({ tag, row, ...rest }: Receipt): Write {
  return { ...rest, requestId: `${prefix.receipt}${tag}${row}`, digest: receiptDigest };
}

function resultMarks({ requestId, first }: Write, result: Bytes): readonly LegacyMark[] {
  const name = prefix.result + requestId + prefix.result;
  const pieceBytes = maxIdLength - name.length;
  const marks: LegacyMark[] = [];
  for (let at = 0; at < result.length; at += pieceBytes)
    marks.push({ requestId: name + byteText(result.subarray(at, at + pieceBytes)), first, count: marks.length });
  return marks;
}

/** The encoded size of the request list entries that hold a cached result. */
export function resultMarkBytes(idLength: number, result: Bytes): number {
  const nameLength = idLength + 2;
  return result.length + Math.ceil(result.length / (maxIdLength - nameLength)) * (nameLength + markOverhead);
}

/** Digests are left out, because a merge can separate them from their requests: see `digestsInMarks`. */
export function decodeMarks(marks: readonly LegacyMark[]): Contents & { readonly legacyMarks: readonly LegacyMark[] } {
  const writes: Write[] = [];
  const receipts: Receipt[] = [];
  const outcomes: Outcome[] = [];
  const pieces = resultPieces(marks);
  for (const mark of marks) {
    const name = mark.requestId;
    if (name[0] === prefix.outcome) outcomes.push({ id: name.slice(2), isCommitted: name[1] === "+" });
    if (!isRequest(mark)) continue;
    const result = pieces?.get(name)?.join("");
    const write = result === undefined ? mark : { ...mark, result: bytesOf(result) };
    if (name[0] === prefix.receipt) receipts.push(writeAsReceipt(write));
    else writes.push(write);
  }
  return { writes, receipts, outcomes, legacyMarks: marks };
}

function isRequest({ requestId }: LegacyMark): boolean {
  const first = requestId[0];
  return first !== prefix.digests && first !== prefix.result && first !== prefix.outcome;
}

function writeAsReceipt({ requestId, ...rest }: Write): Receipt {
  return { ...rest, tag: requestId.slice(1, 1 + tagLength), row: Number(requestId.slice(1 + tagLength)) };
}

function resultPieces(marks: readonly LegacyMark[]): ReadonlyMap<string, readonly string[]> | undefined {
  let byRequest: Map<string, string[]> | undefined;
  for (const { requestId: name, count } of marks) {
    if (name[0] !== prefix.result) continue;
    byRequest ??= new Map();
    const end = name.indexOf(prefix.result, 1);
    const pieces = byRequest.get(name.slice(1, end)) ?? [];
    pieces[count] = name.slice(end + 1);
    byRequest.set(name.slice(1, end), pieces);
  }
  return byRequest;
}

function bytesOf(text: string): Bytes {
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}

/** The digests of all requests, or undefined if some have none, as in version 0.1. */
export function digestsInMarks(marks: readonly LegacyMark[]): ReadonlySet<string> | undefined {
  const digests: string[] = [];
  for (const { requestId: name } of marks)
    if (name[0] === prefix.digests)
      for (let at = 1; at < name.length; at += digestLength) digests.push(name.slice(at, at + digestLength));
  return digests.length >= marks.filter(isRequest).length ? new Set(digests) : undefined;
}

/** In a log record, a request list entry is a u8 length, the id, u16 first and u16 count. */
export function markListBytes(marks: readonly LegacyMark[]): number {
  return marks.reduce((size, { requestId }) => size + markOverhead + requestId.length, 0);
}

/** Returns the offset after the list. */
export function writeMarkList(view: DataView, start: number, marks: readonly LegacyMark[]): number {
  let at = start;
  for (const { requestId, first, count } of marks) {
    view.setUint8(at++, requestId.length);
    for (let index = 0; index < requestId.length; index++) view.setUint8(at++, requestId.charCodeAt(index));
    view.setUint16(at, first);
    view.setUint16(at + 2, count);
    at += 4;
  }
  return at;
}

/** Advances `cursor`. Throws a RangeError if the list is truncated. */
export function readMarkList(bytes: Bytes, view: DataView, cursor: { at: number }, length: number): LegacyMark[] {
  const marks: LegacyMark[] = [];
  while (marks.length < length) {
    const end = cursor.at + 1 + view.getUint8(cursor.at);
    const requestId = byteText(bytes, cursor.at + 1, end);
    marks.push({ requestId, first: view.getUint16(end), count: view.getUint16(end + 2) });
    cursor.at = end + 4;
  }
  return marks;
}

/** In the stored request window, each request list entry is a msgpack array. */
export function marksToArrays(marks: readonly LegacyMark[]): unknown {
  return marks.map(({ requestId, first, count, lsn }) =>
    lsn === undefined ? [requestId, first, count] : [requestId, first, count, lsn],
  );
}

export function marksFromArrays(given: unknown): readonly LegacyMark[] | undefined {
  if (!Array.isArray(given)) return undefined;
  const marks: LegacyMark[] = [];
  for (const mark of given) {
    if (!Array.isArray(mark)) return undefined;
    const [requestId, first, count, lsn] = mark as unknown[];
    if (typeof requestId !== "string" || typeof first !== "number" || typeof count !== "number") return undefined;
    marks.push(typeof lsn === "number" ? { requestId, first, count, lsn } : { requestId, first, count });
  }
  return marks;
}

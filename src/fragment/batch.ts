// Batch. Owns how requests become one record: conditions are checked in order against the applied state plus the batch so far.
// - A request is whole: all of its steps or none.
// - An answer that rests on the batch leaves only when the batch is in the log (the caller holds it).
// - A request id that is remembered, or already in the batch, is answered from the first try and changes nothing (I5); with another request it is refused.

import { limits } from "../config/limits.js";
import type { Bytes } from "../kernel/bytes.js";
import { byteText } from "../kernel/bytes.js";
import type { Fault } from "../kernel/fault.js";
import { wantsExchanges } from "../query/claims.js";
import { checkDocument } from "../query/document.js";
import type { OpResult } from "../query/exec.js";
import type { Phase } from "../query/phase.js";
import { hasDocument, type WriteStep } from "../query/query.js";
import type { Position } from "../table/table.js";
import { nameStep, tooLarge, usedBefore } from "./batch-faults.js";
import { endingMark, endingName } from "./ending-mark.js";
import { isEntry, partsOfEntry } from "./entry.js";
import type { ExchangeRule, RowTurn } from "./exchange-rule.js";
import { expiryOf } from "./expiry.js";
import { type Hold, type Holds, inTheWay, noHolds } from "./holds.js";
import { resultMarks } from "./kept-result.js";
import { readRow, rowKey, rowValueBytes } from "./layout.js";
import { type Ground, holdsAfter, takePart } from "./participant.js";
import { changeBytes, type RequestMark, type RowChange, requestBytes, versionOf } from "./record.js";
import type { Replica } from "./replica.js";
import { digestBytes, digestMarks, digestOf } from "./request-digest.js";
import { carryOut, type RowTime, type Stored } from "./step.js";
import type { Store } from "./store.js";
import type { RequestWindow } from "./window.js";

export interface WriteRequest {
  readonly requestId: string;
  readonly steps: readonly WriteStep[];
  /** The rows as they are afterwards are part of the answer. */
  readonly returnDoc?: true;
}

export interface Batch {
  readonly changes: readonly RowChange[];
  readonly requests: readonly RequestMark[];
  readonly rowsDelta: number;
  readonly bytesDelta: number;
  /** There is nothing to log. A refused part of a transaction changes no row, and has to be in the log all the same before it is answered. */
  readonly isEmpty: boolean;
  /** Who holds the rows of which that changed, by the position of the row. */
  readonly holdsNow: Holds;
  /** The answer of an earlier try. */
  recall(request: WriteRequest): OpResult | undefined;
  /** The request's answer, or `full` when it needs the next record. The caller has looked whether it is held. */
  add(request: WriteRequest): OpResult | "full";
  /** Whether the request waits for transactions that hold rows of it. Most fragments hold nothing most of the time. */
  isHeld(request: WriteRequest): boolean;
  /** A part of a transaction over several fragments; `held` when it waits for others. */
  takePart(phase: Phase, steps: readonly WriteStep[]): OpResult | "full" | "held";
  /** Deletes those of these rows that have ended, as far as the record has room. */
  deleteEnded(positions: readonly Position[]): void;
}

/** Why these changes cannot be, because of other rows. `rowAt`: a row as the batch and these changes leave it. */
export type RowRule = (
  changes: readonly RowChange[],
  rowAt: (position: Position) => Bytes | undefined,
) => Fault | undefined;

/** Whoever watches what a request adds to the rows: it says why that cannot be, or takes note of it. */
export interface GrowthWatch {
  admit(requestId: string, growth: readonly RowGrowth[]): Fault | undefined;
}

export interface RowGrowth {
  readonly position: Position;
  readonly rows: number;
  readonly bytes: number;
}

/** `mostBytes`: the record ends before the request that would take it beyond, but holds one at least. */
export function createBatch(
  replica: Replica,
  store: Store,
  window: RequestWindow,
  time: RowTime,
  mostBytes: number = limits.recordBytes,
  rule?: RowRule,
  watch?: GrowthWatch,
  holds: Holds = noHolds,
  isPaused = false,
  exchanges?: ExchangeRule,
): Batch {
  const lsn = replica.lsn + 1;
  const changes: RowChange[] = [];
  const requests: RequestMark[] = [];
  /** Of each request. */
  const digests: string[] = [];
  const seen = new Map<string, Stored>();
  /** What was answered, for retries in this batch, and the marks that carry it for later ones. */
  const kept: RequestMark[] = [];
  const results = new Map<string, readonly (Bytes | null)[]>();
  const added = new Map<string, RequestMark & { readonly digest: string }>();
  /** Rows that this batch began or ceased to hold, and transactions that ended with it. */
  const heldNow = new Map<string, readonly Hold[]>();
  const endings: RequestMark[] = [];
  let bytes = 0;
  let rowsDelta = 0;
  let bytesDelta = 0;

  function look(name: string, key: Bytes): Stored {
    const known = seen.get(name);
    if (known !== undefined) return known;
    const value = store.get(key);
    if (value === undefined) return { version: 0, document: undefined };
    return readRow(value);
  }

  /** Parts of transactions look at the same rows more than once. */
  const looked = new Map<string, Stored>();

  function lookOnce(name: string, key: Bytes): Stored {
    const known = seen.get(name) ?? looked.get(name);
    if (known !== undefined) return known;
    const found = look(name, key);
    looked.set(name, found);
    return found;
  }

  function remembered(request: WriteRequest): OpResult | undefined {
    const { requestId, steps } = request;
    const mark = added.get(requestId);
    const found = mark === undefined ? window.find(requestId) : { ...mark, lsn };
    if (found === undefined) return undefined;
    // What is no document was carried out by no earlier try.
    const digest = steps.every(isSound) ? digestOf(requestId, steps) : undefined;
    const isOther =
      digest === undefined || (mark === undefined ? window.excludes(requestId, digest) : mark.digest !== digest);
    if (isOther || found.count !== writesIn(steps)) return usedBefore(requestId);
    const again = answerOf(found.lsn, found.first, found.count);
    if (request.returnDoc === undefined) return again;
    return { ...again, documents: results.get(requestId) ?? window.resultOf(requestId) ?? steps.map(() => null) };
  }

  function holdsOn(position: Position): readonly Hold[] {
    const name = byteText(position);
    return heldNow.get(name) ?? holds.get(name) ?? [];
  }

  function heldToWrite(): readonly Hold[] {
    return [...new Map([...holds, ...heldNow]).values()].flat().filter(({ writes }) => writes);
  }

  function isHeld(steps: readonly WriteStep[]): boolean {
    if (steps.some(({ act, position }) => inTheWay(holdsOn(position), act !== "check").length > 0)) return true;
    return rule !== undefined && heldToWrite().length > 0;
  }

  const ground: Ground = {
    time,
    look(position) {
      const key = rowKey(replica.prefix, position);
      return lookOnce(byteText(key), key);
    },
    holdsOn,
    heldToWrite,
    ending(id) {
      for (const ending of ["committed", "refused"] as const) {
        const name = endingName(id, ending);
        if (window.find(name) !== undefined || endings.some(({ requestId }) => requestId === name)) return ending;
      }
      return undefined;
    },
    wasDone({ requestId, digest, writes }) {
      const mark = added.get(requestId);
      const found = mark ?? window.find(requestId);
      if (found === undefined) return false;
      const isOther = mark === undefined ? window.excludes(requestId, digest) : mark.digest !== digest;
      return isOther || found.count !== writes ? usedBefore(requestId).fault : true;
    },
    isPaused,
    rule,
    exchanges,
  };

  /** Why a write cannot be made here alone; it changes values that are kept elsewhere. */
  function exchangeFault(steps: readonly RowChange[]): Fault | undefined {
    if (exchanges === undefined) return undefined;
    const rows = new Map<string, RowTurn>();
    for (const { position, document: after } of steps) {
      const key = rowKey(replica.prefix, position);
      const name = byteText(key);
      rows.set(name, { position, before: look(name, key).document, after });
    }
    const needed = exchanges([...rows.values()]);
    if (!needed.ok) return needed.fault;
    return needed.value.length === 0 ? undefined : wantsExchanges(needed.value);
  }

  /** An entry counts for whoever pays for its row. */
  function growthBy(id: string): (change: RowChange) => RowGrowth {
    return (change) => {
      const { position, document } = change;
      const key = rowKey(replica.prefix, position);
      const before = look(byteText(key), key).document;
      const parts = partsOfEntry(position);
      return {
        position: parts.id === id ? parts.row : position,
        rows: rowsIn(document) - rowsIn(before),
        bytes: bytesIn(change) - bytesIn({ position, document: before }),
      };
    };
  }

  /** Takes a fragment's part in a transaction on. */
  function takeOn(phase: Phase, steps: readonly WriteStep[]): OpResult | "full" | "held" {
    const plan = takePart(phase, steps, ground);
    if (plan === "wait") return "held";
    const { changes: made, ending, once, told } = plan;
    const size = made.reduce((sum, change) => sum + changeBytes(change), endingBytes);
    const answer = { op: "write", versions: [], told } as const;
    if (size > limits.recordBytes) return { ...answer, told: { state: "refused", why: tooLarge(size) } };
    if ((bytes > 0 && bytes + size > mostBytes) || changes.length + made.length > limits.recordWrites) return "full";
    const unpaid = watch?.admit(phase.id, made.map(growthBy(phase.id)));
    // What is to come was paid for when its rows were held.
    if (unpaid !== undefined && phase.kind === "prepare") {
      endings.push(endingMark(phase.id, "refused"));
      return { ...answer, told: { state: "refused", why: unpaid } };
    }
    bytes += size;
    const first = changes.length;
    for (const change of made) {
      const key = rowKey(replica.prefix, change.position);
      const name = byteText(key);
      // An entry that is made was not there.
      const before = phase.kind === "prepare" ? nothing : lookOnce(name, key);
      rowsDelta += rowsIn(change.document) - rowsIn(before.document);
      bytesDelta += bytesIn(change) - bytesIn({ position: change.position, document: before.document });
      seen.set(name, { version: versionOf(lsn, changes.length), document: change.document });
      changes.push(change);
    }
    for (const [row, held] of holdsAfter(phase, made, holdsOn)) heldNow.set(byteText(row), held);
    if (ending !== undefined) endings.push(endingMark(phase.id, ending));
    if (once !== undefined) {
      const mark = { requestId: once.requestId, first, count: once.writes };
      if (once.returnDoc === true) {
        const rows = made.filter(({ position }) => partsOfEntry(position).id !== phase.id);
        const documents = rows.map(({ document }) => document ?? null);
        kept.push(...resultMarks(mark, documents));
        results.set(once.requestId, documents);
      }
      requests.push(mark);
      digests.push(once.digest);
      added.set(once.requestId, { ...mark, digest: once.digest });
    }
    return answer;
  }

  return {
    changes,
    get requests() {
      return [...requests, ...kept, ...endings, ...digestMarks(digests)];
    },
    get rowsDelta() {
      return rowsDelta;
    },
    get bytesDelta() {
      return bytesDelta;
    },
    get isEmpty() {
      return changes.length === 0 && endings.length === 0;
    },
    holdsNow: heldNow,
    recall: remembered,
    deleteEnded(positions) {
      for (const position of positions) {
        // Who holds it has judged that it is there.
        if (holdsOn(position).length > 0) continue;
        const key = rowKey(replica.prefix, position);
        const name = byteText(key);
        const before = look(name, key);
        const change = { position, document: undefined };
        const size = changeBytes(change);
        if (bytes + size > limits.recordBytes || changes.length >= limits.recordWrites) return;
        if (before.document === undefined || isEntry(before.document) || expiryOf(before.document) > time.timeMs)
          continue;
        bytes += size;
        const freed = -bytesIn({ position, document: before.document });
        watch?.admit("", [{ position, rows: -1, bytes: freed }]);
        rowsDelta -= 1;
        bytesDelta += freed;
        seen.set(name, { version: versionOf(lsn, changes.length), document: undefined });
        changes.push(change);
      }
    },
    isHeld(request) {
      if (holds.size === 0 && heldNow.size === 0) return false;
      return remembered(request) === undefined && isHeld(request.steps);
    },
    takePart: takeOn,
    add(request) {
      const again = remembered(request);
      if (again !== undefined) return again;
      const first = changes.length;
      const draft = new Map<string, Stored>();
      const steps: RowChange[] = [];
      const growth: RowGrowth[] | undefined = watch === undefined ? undefined : [];
      let size = requestBytes(request.requestId) + digestBytes;
      let addedRows = 0;
      let addedBytes = 0;
      for (const step of request.steps) {
        const key = rowKey(replica.prefix, step.position);
        const name = byteText(key);
        const before = draft.get(name) ?? look(name, key);
        const changed = carryOut(step, before, time);
        if (!changed.ok)
          return { op: "fault", fault: nameStep(changed.fault, request.steps.indexOf(step), request.steps.length) };
        if (step.act === "check") continue;
        const change = { position: step.position, document: changed.value };
        draft.set(name, { version: versionOf(lsn, first + steps.length), document: change.document });
        steps.push(change);
        size += changeBytes(change);
        const rows = rowsIn(change.document) - rowsIn(before.document);
        const more = bytesIn(change) - bytesIn({ position: step.position, document: before.document });
        growth?.push({ position: step.position, rows, bytes: more });
        addedRows += rows;
        addedBytes += more;
      }
      const broken = rule?.(steps, (position) => {
        const key = rowKey(replica.prefix, position);
        const name = byteText(key);
        return (draft.get(name) ?? look(name, key)).document;
      });
      const why = broken ?? exchangeFault(steps);
      if (why !== undefined) return { op: "fault", fault: why };
      const mark = { requestId: request.requestId, first, count: steps.length };
      const documents = request.returnDoc === true ? steps.map(({ document }) => document ?? null) : undefined;
      const result = documents === undefined ? [] : resultMarks(mark, documents);
      for (const { requestId } of result) size += requestBytes(requestId);
      if (size > limits.recordBytes) return { op: "fault", fault: tooLarge(size) };
      if ((bytes > 0 && bytes + size > mostBytes) || first + steps.length > limits.recordWrites) return "full";
      const unpaid = growth === undefined ? undefined : watch?.admit(request.requestId, growth);
      if (unpaid !== undefined) return { op: "fault", fault: unpaid };
      bytes += size;
      changes.push(...steps);
      rowsDelta += addedRows;
      bytesDelta += addedBytes;
      for (const [name, row] of draft) seen.set(name, row);
      const digest = digestOf(request.requestId, request.steps);
      requests.push(mark);
      digests.push(digest);
      added.set(request.requestId, { ...mark, digest });
      const answer = answerOf(lsn, first, steps.length);
      if (documents === undefined) return answer;
      kept.push(...result);
      results.set(request.requestId, documents);
      return { ...answer, documents };
    },
  };
}

const nothing: Stored = { version: 0, document: undefined };

function rowsIn(document: Bytes | undefined): number {
  return document === undefined ? 0 : 1;
}

function bytesIn({ position, document }: RowChange): number {
  return document === undefined ? 0 : position.length + rowValueBytes(document);
}

/** Of the mark of a transaction's ending, and of the request that it carried out. */
const endingBytes = requestBytes("".padEnd(limits.requestIdLength)) * 2 + digestBytes;

function isSound({ act, document }: WriteStep): boolean {
  return !hasDocument(act) || checkDocument(document).ok;
}

function writesIn(steps: readonly WriteStep[]): number {
  return steps.reduce((sum, { act }) => (act === "check" ? sum : sum + 1), 0);
}

function answerOf(lsn: number, first: number, count: number): Extract<OpResult, { op: "write" }> {
  const versions: number[] = [];
  for (let index = first; index < first + count; index++) versions.push(versionOf(lsn, index));
  return { op: "write", versions };
}

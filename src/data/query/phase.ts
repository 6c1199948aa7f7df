// A transaction coordinator's requests to a fragment, and the replies. They are sent as writes (`exec-codec.ts`).

import { limits } from "../../base/config/limits.js";
import type { Fault } from "../../base/kernel/fault.js";
import type { Position } from "../table/table.js";
import { type ClaimChange, decodeClaimChanges, encodeClaimChanges } from "./claims.js";
import { isRequestId } from "./request.js";
import { decodeRangeRequest, encodeRangeRequest, type RangeRequest } from "./reservation-phase.js";

/**
 * Identifies one attempt of a transaction, in hexadecimal. All attempts share a prefix of timestamp and random bytes,
 * so they have the same age. Smaller ids are older.
 */
export type TransactionId = string;

const maxDigestLength = 4;
const timestampBytes = 6;
const randomBytes = 4;
const ageBytes = timestampBytes + randomBytes;
export const idBytes = ageBytes + randomBytes;

/** A reference to a row in any table. */
export interface RowRef {
  readonly table: string;
  /** Distinguishes a recreated table of the same name. */
  readonly tableId: number;
  readonly position: Position;
  /** Set for a user table whose name could be mistaken for an index's hidden table: see `mayBeIndex`. */
  readonly isUserTable?: true;
}

/**
 * Whether the row may be in the hidden table of a unique index, which is named `<table>--<index>`, truncated if long.
 * Recovery needs this after a drop, when only the name is left.
 */
export function mayBeIndex({ table, isUserTable }: RowRef): boolean {
  return isUserTable === undefined && (table.includes("--") || table.length > limits.nameLength / 2);
}

/** Identifies a row of a batch whose version is to be remembered: see `src/data/fragment/receipts.ts`. */
export interface Receipt {
  /** A hash of the request and its id. */
  readonly tag: string;
  /** The rank of the row's key in the batch. */
  readonly row: number;
  readonly returnDoc?: true;
}

/** `rows`: the rank for each step of an operation. Further steps are not part of the batch. */
export type Receipts = Omit<Receipt, "row"> & { readonly rows: readonly number[] };

/** Identifies a request, so that a retry after its commit is recognised. */
export interface IdempotencyKey {
  readonly requestId: string;
  readonly digest: string;
  readonly writes: number;
  /** Return the resulting documents. */
  readonly returnDoc?: true;
  /** The row that `updateFirst` chose. It is remembered with the id, because a retry would choose another one. */
  readonly chosen?: Position;
}

export type RangePhase = RangeRequest & { readonly id: TransactionId };

/** Except in `prepare`, the write's steps only identify rows. `exchanges`: changes to these rows' unique values. */
export type Phase =
  /**
   * Locks rows and stores their write intents. `others` is sent with the row that records the commit decision (`home`),
   * and `once` with one row of each table.
   */
  | {
      readonly kind: "prepare";
      readonly id: TransactionId;
      readonly home: RowRef;
      readonly others?: readonly RowRef[];
      readonly once?: IdempotencyKey;
      readonly exchanges?: readonly ClaimChange[];
      /** The prepare may take several log records. */
      readonly staged?: true;
      readonly receipts?: Receipts;
      /** Sent with `others`: the locks alone do not commit the transaction, so recovery must propose an abort. */
      readonly needsDecision?: true;
    }
  /** Reads the versions that a committed batch gave to these rows. */
  | { readonly kind: "result"; readonly id: TransactionId; readonly receipts: Receipts }
  /** Queries the state of these rows, and prevents any that are not locked from being prepared later. */
  | { readonly kind: "ask"; readonly id: TransactionId }
  /** Commits or aborts. `isProposal`: recovery may have aborted the transaction, so it commits only while locked. */
  | { readonly kind: "end"; readonly id: TransactionId; readonly committed: boolean; readonly isProposal?: true }
  /** All participants know the outcome, so the primary lock may discard it. */
  | { readonly kind: "forget"; readonly id: TransactionId }
  /** Asks whether a request was applied. The reply is `repeated` with its chosen row as the document, or NOT_FOUND. */
  | { readonly kind: "recall"; readonly id: TransactionId; readonly once: IdempotencyKey }
  /** Hands out the first step whose row is free and meets its condition. The reply's versions hold its index, if any. */
  | { readonly kind: "pick"; readonly id: TransactionId }
  | RangePhase;

export function isRangePhase(phase: Phase): phase is RangePhase {
  return phase.kind === "reserve" || phase.kind === "confirm" || phase.kind === "release";
}

export type PhaseReply =
  /** The rows are locked until the outcome arrives. */
  | { readonly state: "held"; readonly others?: readonly RowRef[]; readonly needsDecision?: true }
  | { readonly state: "committed"; readonly others?: readonly RowRef[] }
  /** Aborted permanently. `why` is absent if the abort happened earlier. */
  | { readonly state: "refused"; readonly why?: Fault }
  /** Aborted but retryable: an older transaction holds the row of `step`, or transactions are paused. */
  | { readonly state: "busy"; readonly step?: number }
  /** Aborted because an earlier attempt of the request was executed. */
  | { readonly state: "repeated" }
  | { readonly state: "done" };

const kinds = ["prepare", "ask", "end", "forget", "result", "recall", "pick", "reserve", "confirm", "release"] as const;

export function encodePhase(phase: Phase): readonly unknown[] {
  const wire = [kinds.indexOf(phase.kind), phase.id];
  if (phase.kind === "end") return phase.isProposal ? [...wire, phase.committed, true] : [...wire, phase.committed];
  if (phase.kind === "recall") return [...wire, encodeIdempotencyKey(phase.once)];
  if (isRangePhase(phase)) return [...wire, ...encodeRangeRequest(phase)];
  if (phase.kind !== "prepare") return wire;
  const { home, others, once, exchanges } = phase;
  const parts = [
    encodeRowRef(home),
    others?.map(encodeRowRef) ?? null,
    once === undefined ? null : encodeIdempotencyKey(once),
  ];
  if (phase.needsDecision) return [...wire, ...parts, encodeClaimChanges(exchanges ?? []), phase.staged ?? false, true];
  if (phase.staged) return [...wire, ...parts, encodeClaimChanges(exchanges ?? []), true];
  return exchanges === undefined ? [...wire, ...parts] : [...wire, ...parts, encodeClaimChanges(exchanges)];
}

/** Returns undefined for malformed input. */
export function decodePhase(given: unknown, receipts?: Receipts): Phase | undefined {
  if (!Array.isArray(given)) return undefined;
  const [code, id, ...rest] = given as unknown[];
  const kind = typeof code === "number" ? kinds[code] : undefined;
  if (kind === undefined || !isTransactionId(id)) return undefined;
  switch (kind) {
    case "prepare":
      return decodePrepare(id, rest, receipts);
    case "end":
      if (typeof rest[0] !== "boolean") return undefined;
      return { kind, id, committed: rest[0], ...(rest[1] === true && { isProposal: true }) };
    case "result":
      return receipts && { kind, id, receipts };
    case "recall": {
      const once = decodeIdempotencyKey(rest[0]);
      return once && { kind, id, once };
    }
    case "reserve":
    case "confirm":
    case "release": {
      const request = decodeRangeRequest(kind, rest);
      return request && { ...request, id };
    }
    default:
      return { kind, id };
  }
}

function decodePrepare(id: TransactionId, rest: readonly unknown[], receipts?: Receipts): Phase | undefined {
  const home = decodeRowRef(rest[0]);
  const others = rest[1] === null ? null : decodeRowRefs(rest[1]);
  const once = rest[2] === null ? null : decodeIdempotencyKey(rest[2]);
  const exchanges = rest[3] === undefined ? null : decodeClaimChanges(rest[3]);
  if (home === undefined || others === undefined || once === undefined || exchanges === undefined) return undefined;
  const atHome = { ...(others === null ? {} : { others }), ...(once === null ? {} : { once }) };
  return {
    kind: "prepare",
    id,
    home,
    ...atHome,
    ...(exchanges === null ? {} : { exchanges }),
    ...(rest[4] === true && { staged: true }),
    ...(rest[5] === true && { needsDecision: true }),
    ...(receipts && { receipts }),
  };
}

export function encodeReceipts({ tag, rows, returnDoc }: Receipts): unknown {
  return [tag, rows, returnDoc ?? false];
}

export function decodeReceipts(given: unknown): Receipts | undefined {
  if (!Array.isArray(given)) return undefined;
  const [tag, rows, returnDoc] = given as unknown[];
  if (typeof tag !== "string" || !/^[0-9a-f]{16}$/.test(tag) || !Array.isArray(rows)) return undefined;
  if (!rows.every((row) => Number.isInteger(row) && row >= 0 && row < limits.batchOps)) return undefined;
  return { tag, rows, ...(returnDoc === true && { returnDoc }) };
}

const states = ["held", "committed", "refused", "busy", "repeated", "done"] as const;

export function encodePhaseReply(told: PhaseReply): readonly unknown[] {
  const code = states.indexOf(told.state);
  if (told.state === "refused" && told.why !== undefined) {
    const { code: why, message, detail } = told.why;
    return [code, [why, message, detail ?? null]];
  }
  if (told.state === "busy" && told.step !== undefined) return [code, told.step];
  if (!("others" in told) || told.others === undefined) return [code];
  const wire = [code, told.others.map(encodeRowRef)];
  return "needsDecision" in told ? [...wire, true] : wire;
}

/** `faultOf` decodes a fault. Returns undefined for malformed input. */
export function decodePhaseReply(given: unknown, faultOf: (wire: readonly unknown[]) => Fault): PhaseReply | undefined {
  if (!Array.isArray(given)) return undefined;
  const [code, more, needsDecision] = given as unknown[];
  const state = typeof code === "number" ? states[code] : undefined;
  if (state === undefined) return undefined;
  if (state === "refused")
    return Array.isArray(more) ? { state, why: faultOf([0, ...(more as unknown[])]) } : { state };
  if (state === "busy" && typeof more === "number") return { state, step: more };
  if (state !== "held" && state !== "committed") return { state };
  const others = more === undefined ? undefined : decodeRowRefs(more);
  if (others === undefined) return { state };
  return state === "held" && needsDecision === true ? { state, others, needsDecision } : { state, others };
}

export function newTransactionId(
  wallMs: number,
  hexOf: (bytes: number) => string,
  firstId?: TransactionId,
): TransactionId {
  const timestamp = Math.max(0, Math.floor(wallMs))
    .toString(16)
    .padStart(2 * timestampBytes, "0")
    .slice(-2 * timestampBytes);
  return (firstId === undefined ? timestamp + hexOf(randomBytes) : ageOf(firstId)) + hexOf(randomBytes);
}

/** The prefix that all attempts of a transaction share. A smaller one is older. */
export function ageOf(id: TransactionId): string {
  return id.slice(0, 2 * ageBytes);
}

/** The wall-clock time at which the router received the transaction. */
export function startTimeOf(id: TransactionId): number {
  return Number.parseInt(id.slice(0, 2 * timestampBytes), 16);
}

const idForm = new RegExp(`^[0-9a-f]{${2 * idBytes}}$`);

export function isTransactionId(given: unknown): given is TransactionId {
  return typeof given === "string" && idForm.test(given);
}

export function encodeRowRef({ table, tableId, position, isUserTable }: RowRef): unknown {
  return isUserTable ? [table, tableId, position, isUserTable] : [table, tableId, position];
}

export function decodeRowRef(given: unknown): RowRef | undefined {
  if (!Array.isArray(given)) return undefined;
  const [table, tableId, position, isUserTable] = given as unknown[];
  const isValid = typeof table === "string" && typeof tableId === "number" && position instanceof Uint8Array;
  if (!isValid) return undefined;
  return isUserTable === true ? { table, tableId, position, isUserTable } : { table, tableId, position };
}

export function decodeRowRefs(given: unknown): readonly RowRef[] | undefined {
  if (!Array.isArray(given)) return undefined;
  const places = given.flatMap((one) => decodeRowRef(one) ?? []);
  return places.length === given.length ? places : undefined;
}

export function encodeIdempotencyKey({ requestId, digest, writes, returnDoc, chosen }: IdempotencyKey): unknown {
  if (chosen !== undefined) return [requestId, digest, writes, returnDoc ?? false, chosen];
  return returnDoc === undefined ? [requestId, digest, writes] : [requestId, digest, writes, returnDoc];
}

export function decodeIdempotencyKey(given: unknown): IdempotencyKey | undefined {
  if (!Array.isArray(given)) return undefined;
  const [requestId, digest, writes, returnDoc, chosen] = given as unknown[];
  if (typeof digest !== "string" || typeof writes !== "number") return undefined;
  // The id and digest are logged in fields of limited size.
  if (!isRequestId(requestId) || digest.length > maxDigestLength) return undefined;
  const once: IdempotencyKey = { requestId, digest, writes, ...(returnDoc === true && { returnDoc }) };
  return chosen instanceof Uint8Array ? { ...once, chosen } : once;
}

// A transaction coordinator's requests to a fragment, and the replies. They are sent as writes (`exec-codec.ts`).

import { limits } from "../config/limits.js";
import type { Fault } from "../kernel/fault.js";
import type { Position } from "../table/table.js";
import { type ClaimChange, decodeClaimChanges, encodeClaimChanges } from "./claims.js";
import { isRequestId } from "./request.js";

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

/** Identifies a row of a batch whose version is to be remembered: see `src/fragment/receipts.ts`. */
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
}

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
    }
  /** Reads the versions that a committed batch gave to these rows. */
  | { readonly kind: "result"; readonly id: TransactionId; readonly receipts: Receipts }
  /** Queries the state of these rows, and prevents any that are not locked from being prepared later. */
  | { readonly kind: "ask"; readonly id: TransactionId }
  /** Commits or aborts. */
  | { readonly kind: "end"; readonly id: TransactionId; readonly committed: boolean }
  /** All participants know the outcome, so the primary lock may discard it. */
  | { readonly kind: "forget"; readonly id: TransactionId };

export type PhaseReply =
  /** The rows are locked until the outcome arrives. */
  | { readonly state: "held"; readonly others?: readonly RowRef[] }
  | { readonly state: "committed"; readonly others?: readonly RowRef[] }
  /** Aborted permanently. `why` is absent if the abort happened earlier. */
  | { readonly state: "refused"; readonly why?: Fault }
  /** Aborted but retryable: an older transaction holds a lock, or transactions are paused. */
  | { readonly state: "busy" }
  /** Aborted because an earlier attempt of the request was executed. */
  | { readonly state: "repeated" }
  | { readonly state: "done" };

const kinds = ["prepare", "ask", "end", "forget", "result"] as const;

export function encodePhase(phase: Phase): readonly unknown[] {
  const wire = [kinds.indexOf(phase.kind), phase.id];
  if (phase.kind === "end") return [...wire, phase.committed];
  if (phase.kind !== "prepare") return wire;
  const { home, others, once, exchanges } = phase;
  const parts = [
    encodeRowRef(home),
    others?.map(encodeRowRef) ?? null,
    once === undefined ? null : encodeIdempotencyKey(once),
  ];
  if (phase.staged) return [...wire, ...parts, encodeClaimChanges(exchanges ?? []), true];
  return exchanges === undefined ? [...wire, ...parts] : [...wire, ...parts, encodeClaimChanges(exchanges)];
}

/** Returns undefined for malformed input. */
export function decodePhase(given: unknown, receipts?: Receipts): Phase | undefined {
  if (!Array.isArray(given)) return undefined;
  const [code, id, ...rest] = given as unknown[];
  const kind = typeof code === "number" ? kinds[code] : undefined;
  if (kind === undefined || !isTransactionId(id)) return undefined;
  if (kind === "end") return typeof rest[0] === "boolean" ? { kind, id, committed: rest[0] } : undefined;
  if (kind === "result") return receipts && { kind, id, receipts };
  if (kind !== "prepare") return { kind, id };
  const home = decodeRowRef(rest[0]);
  const others = rest[1] === null ? null : decodeRowRefs(rest[1]);
  const once = rest[2] === null ? null : decodeIdempotencyKey(rest[2]);
  const exchanges = rest[3] === undefined ? null : decodeClaimChanges(rest[3]);
  if (home === undefined || others === undefined || once === undefined || exchanges === undefined) return undefined;
  const atHome = { ...(others === null ? {} : { others }), ...(once === null ? {} : { once }) };
  return {
    kind,
    id,
    home,
    ...atHome,
    ...(exchanges === null ? {} : { exchanges }),
    ...(rest[4] === true && { staged: true }),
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
  return "others" in told && told.others !== undefined ? [code, told.others.map(encodeRowRef)] : [code];
}

/** `faultOf` decodes a fault. Returns undefined for malformed input. */
export function decodePhaseReply(given: unknown, faultOf: (wire: readonly unknown[]) => Fault): PhaseReply | undefined {
  if (!Array.isArray(given)) return undefined;
  const [code, more] = given as unknown[];
  const state = typeof code === "number" ? states[code] : undefined;
  if (state === undefined) return undefined;
  if (state === "refused")
    return Array.isArray(more) ? { state, why: faultOf([0, ...(more as unknown[])]) } : { state };
  if (state !== "held" && state !== "committed") return { state };
  const others = more === undefined ? undefined : decodeRowRefs(more);
  return others === undefined ? { state } : { state, others };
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
  return (firstId?.slice(0, 2 * ageBytes) ?? timestamp + hexOf(randomBytes)) + hexOf(randomBytes);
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

export function encodeIdempotencyKey({ requestId, digest, writes, returnDoc }: IdempotencyKey): unknown {
  return returnDoc === undefined ? [requestId, digest, writes] : [requestId, digest, writes, returnDoc];
}

export function decodeIdempotencyKey(given: unknown): IdempotencyKey | undefined {
  if (!Array.isArray(given)) return undefined;
  const [requestId, digest, writes, returnDoc] = given as unknown[];
  if (typeof digest !== "string" || typeof writes !== "number") return undefined;
  // The id and digest are logged in fields of limited size.
  return isRequestId(requestId) && digest.length <= maxDigestLength
    ? { requestId, digest, writes, ...(returnDoc === true ? { returnDoc } : {}) }
    : undefined;
}

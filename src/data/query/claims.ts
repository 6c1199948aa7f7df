// Computes the values that a row claims in unique indexes across fragments, and how a write changes them.
// Claims are rows of a separate table, keyed by value and naming the owner. Rows and claims change in one transaction,
// which declares its claim changes. Only the primary sees a row before and after, and it rejects a mismatch.
// An expired row keeps its claims until it is deleted, but has none in an index that was built after it expired.

import { limits } from "../../base/config/limits.js";
import type { Bytes } from "../../base/kernel/bytes.js";
import { type Fault, fail, fault, ok, type Result } from "../../base/kernel/fault.js";
import { pack } from "../../base/kernel/msgpack.js";
import { type ClaimTable, isNullClaim } from "../legacy/null-claims.js";
import { boundText, clientKey, keyOfPosition } from "../table/key.js";
import type { IndexDef, KeySchema, Position, TableDef } from "../table/table.js";
import { fromBase64, toBase64 } from "./base64.js";
import { heldKeys, plainKey, storedKeys, withPlainKeys } from "./claim-keys.js";
import { decodeFilter, encodeFilter } from "./filter.js";
import { formerSpellings } from "./former-spellings.js";
import { pathText, valueAt } from "./path.js";
import type { Document, Filter, WriteStep } from "./query.js";

/** The key schema of the hidden tables that hold the values of unique indexes. */
export const valueKeySchema: KeySchema = { partition: "tuple" };
/** In a unique index's hidden table, the field that holds the position of the row that owns the value. */
const ownerField = "owner";
/** What a transaction's primary lock stores for each claim, besides its key and the name of its table. */
const claimOverheadBytes = 16;
const maxConditionBytes = 4096;

/** The encoded keys that a write claims and releases for one row in one unique index. */
export interface ClaimChange {
  readonly position: Position;
  /** Name of the index. */
  readonly index: string;
  /** The name of the hidden table that holds the index's values. */
  readonly values: string;
  readonly claimed: readonly Bytes[];
  readonly released: readonly Bytes[];
}

/** A row before and after a write; undefined if it does not exist. */
export interface RowStep {
  readonly position: Position;
  readonly before: Document | undefined;
  readonly after: Document | undefined;
  /** The encoded size of the whole new document. */
  readonly documentBytes?: number;
  /** `before` has expired, so its values may never have been claimed. */
  readonly isExpired?: boolean;
}

export function isGlobalUnique({ values, refused }: IndexDef): boolean {
  return values !== undefined && refused === undefined;
}

/**
 * The row's unique values, as keys without list member tags. Two rows conflict exactly when they share one. May fail
 * with TOO_LARGE.
 */
export function claimsOf(index: IndexDef, document: Document | undefined): Result<readonly Bytes[]> {
  const stored = storedKeys(index, document);
  return stored.ok ? ok(stored.value.map(plainKey)) : stored;
}

/** The unique values that the steps must reserve or release in these indexes. Most writes change none. */
export function claimChangesOf(defs: readonly IndexDef[], steps: readonly RowStep[]): Result<readonly ClaimChange[]> {
  const exchanges: ClaimChange[] = [];
  for (const step of steps) {
    const changes = rowClaimChanges(defs, step);
    if (!changes.ok) return changes;
    if (changes.value.length === 0) continue;
    const tooLarge = changes.value.some(({ claimed }) => claimed.length > 0) ? sizeFault(defs, step) : undefined;
    if (tooLarge !== undefined) return tooLarge;
    exchanges.push(...withBoundedReleases(changes.value));
  }
  return ok(exchanges);
}

function rowClaimChanges(
  defs: readonly IndexDef[],
  { position, before, after, isExpired = false }: RowStep,
): Result<readonly ClaimChange[]> {
  const changes: ClaimChange[] = [];
  for (const index of defs) {
    const { name, fields, values } = index;
    if (values === undefined || !(isExpired || fields.some((field) => fieldDiffers(before, after, field)))) continue;
    const needed = storedKeys(index, after, position);
    if (!needed.ok) return needed;
    const had = heldKeys(index, before, position);
    const released = without(had, needed.value);
    // Before a rebuild, the spelling that the row releases may be the only one that it has claimed.
    const isUncertain = !index.unicode && released.length > 0 && formerSpellings(index, before ?? {}).length > 0;
    const claimed = isExpired || isUncertain ? needed.value : without(needed.value, had);
    if (claimed.length + released.length > 0) changes.push({ position, index: name, values, claimed, released });
  }
  return ok(changes);
}

/**
 * The limit on a document and its claims together. The lock of a row that is inserted or deleted names all its claims,
 * and must fit into one log record.
 */
export function maxRowWithClaimsBytes(): number {
  return limits.recordBytes * (63 / 64);
}

export function claimBytesOf(defs: readonly IndexDef[], document: Document | undefined, position?: Position): number {
  return defs.reduce((sum, index) => sum + keyBytes(index.values ?? "", heldKeys(index, document, position)), 0);
}

function keyBytes(table: string, keys: readonly Bytes[]): number {
  return withPlainKeys(keys).reduce((sum, key) => sum + key.length + table.length + claimOverheadBytes, 0);
}

/** A row that is already over the limit may still replace its values. */
function sizeFault(
  defs: readonly IndexDef[],
  { position, before, after, documentBytes = 0 }: RowStep,
): Result<never> | undefined {
  const limit = maxRowWithClaimsBytes();
  const bytes = claimBytesOf(defs, after, position);
  if (documentBytes + bytes <= limit || bytes <= claimBytesOf(defs, before, position)) return undefined;
  const note = `a document and its unique values are limited to ${limit} bytes together, and this row would take ${documentBytes + bytes}; use fewer or shorter unique values`;
  return fail("TOO_LARGE", note, { limit });
}

/**
 * A row can be over the limit if it is older than one of its indexes, or than the limit. It then releases only some of
 * its claims. The others become stale, and are released by the next row that needs them.
 */
function withBoundedReleases(changes: readonly ClaimChange[]): readonly ClaimChange[] {
  const limit = maxRowWithClaimsBytes();
  if (changes.reduce((sum, { values, released }) => sum + keyBytes(values, released), 0) <= limit) return changes;
  let room = limit / 2;
  return changes.map((change) => {
    const released = change.released.filter((key) => {
      room -= keyBytes(change.values, [key]);
      return room >= 0;
    });
    return { ...change, released };
  });
}

function fieldDiffers(before: Document | undefined, after: Document | undefined, field: readonly string[]): boolean {
  const [old, updated] = [before, after].map((document) =>
    document === undefined ? undefined : valueAt(document, field),
  );
  return old !== updated;
}

export function without(some: readonly Bytes[], others: readonly Bytes[]): readonly Bytes[] {
  if (some.length === 0 || others.length === 0) return some;
  const known = new Set(others.map(toBase64));
  return some.filter((one) => !known.has(toBase64(one)));
}

type Wire = readonly [string, string, string, readonly string[], readonly string[]];

/** Encodes in a canonical order, so that encodings can be compared. */
export function encodeClaimChanges(exchanges: readonly ClaimChange[]): readonly Wire[] {
  return exchanges
    .map(({ position, index, values, claimed, released }): Wire => {
      const [taken, given] = [claimed, released].map((keys) => keys.map(toBase64).sort()) as [string[], string[]];
      return [toBase64(position), index, values, taken, given];
    })
    .sort((a, b) => (`${a[0]} ${a[1]}` < `${b[0]} ${b[1]}` ? -1 : 1));
}

/** Returns undefined for malformed input. */
export function decodeClaimChanges(given: unknown): readonly ClaimChange[] | undefined {
  if (!Array.isArray(given)) return undefined;
  const exchanges = (given as unknown[]).flatMap((one) => exchangeIn(one) ?? []);
  return exchanges.length === given.length ? exchanges : undefined;
}

function exchangeIn(given: unknown): ClaimChange | undefined {
  if (!Array.isArray(given)) return undefined;
  const [row, index, values, taken, left] = given as unknown[];
  const position = typeof row === "string" ? fromBase64(row) : undefined;
  const claimed = keysIn(taken);
  const released = keysIn(left);
  if (position === undefined || claimed === undefined || released === undefined) return undefined;
  return typeof index === "string" && typeof values === "string"
    ? { position, index, values, claimed, released }
    : undefined;
}

function keysIn(given: unknown): readonly Bytes[] | undefined {
  if (!Array.isArray(given)) return undefined;
  const keys = (given as unknown[]).flatMap((key) => (typeof key === "string" ? (fromBase64(key) ?? []) : []));
  return keys.length === given.length ? keys : undefined;
}

export function sameClaimChanges(some: readonly ClaimChange[], others: readonly ClaimChange[]): boolean {
  if (some.length === 0 && others.length === 0) return true;
  return JSON.stringify(encodeClaimChanges(some)) === JSON.stringify(encodeClaimChanges(others));
}

/** Rejects a write that declared the wrong changes to unique values. Older routers pass this fault to the client. */
export function claimChangesRequired(exchanges: readonly ClaimChange[]): Fault {
  const names = [...new Set(exchanges.map(({ index }) => index))].join(", ");
  const note = `the write changes the unique index ${names}, but this client or router runs an earlier version that cannot maintain it; upgrade it`;
  return fault("NOT_POSSIBLE", note, { exchanges: encodeClaimChanges(exchanges) });
}

/** Extracts the required changes from a `claimChangesRequired` fault. */
export function requiredClaimChanges({ code, detail }: Fault): readonly ClaimChange[] | undefined {
  return code === "NOT_POSSIBLE" && detail?.exchanges !== undefined ? decodeClaimChanges(detail.exchanges) : undefined;
}

export function valueDocument(owner: Position, others?: readonly Position[]): Document {
  return { [ownerField]: owner, ...(others && { others }) };
}

export function ownerIn(document: Document): Position | undefined {
  const owner = document[ownerField];
  return owner instanceof Uint8Array ? owner : undefined;
}

/** The condition that a value is unclaimed or claimed by `owner`. */
export function freeFor(owner: Position): Filter {
  const field = [ownerField];
  return {
    op: "or",
    all: [
      { op: "exists", field, value: false },
      { op: "eq", field, value: owner },
    ],
  };
}

/** The inverse of `freeFor`. */
export function claimantOf(condition: Filter | undefined): Position | undefined {
  const last = condition?.op === "or" ? condition.all.at(-1) : undefined;
  return last?.op === "eq" && last.value instanceof Uint8Array ? last.value : undefined;
}

/**
 * Makes steps on obsolete null entries of a unique index unconditional, so that they cannot fail the inserts of a 0.2
 * client.
 */
export function ignoreNullClaims(table: ClaimTable, steps: readonly WriteStep[]): readonly WriteStep[] {
  const condition: Filter = { op: "and", all: [] };
  return steps.map((step) => (isNullClaim(table, step.position) ? { ...step, condition } : step));
}

/** All rows that a claim names. There are several only if a rebuild has shared it; see `shared-claims.ts`. */
export function ownersIn(document: Document): readonly Position[] {
  const { [ownerField]: owner, others } = document;
  return [owner, ...(Array.isArray(others) ? others : [])].filter((one) => one instanceof Uint8Array);
}

/**
 * The condition that a row's indexed fields are unchanged. It omits fields that no filter can name or compare; if one of
 * them has changed, a backfill only leaves a stale claim.
 */
export function hasValues({ fields }: IndexDef, document: Document): Extract<Filter, { all: unknown }> {
  const all: Filter[] = [];
  for (const field of fields) {
    if (pathText(field).startsWith("$")) continue;
    const value = valueAt(document, field);
    all.push(value === undefined ? { op: "exists", field, value: false } : { op: "eq", field, value });
    const encoded = encodeFilter({ op: "and", all });
    if (!decodeFilter(encoded).ok || pack(encoded).length > maxConditionBytes) all.pop();
  }
  return { op: "and", all };
}

/** Describes two rows with the same value, whichever of them was found first. */
export function duplicateRows({ fields }: IndexDef, table: TableDef, one: Position, other: Position): string {
  const [first, second] = [one, other].map((position) => boundText(table, position)).sort();
  return `rows ${first} and ${second} have the same ${fields.map(pathText).join(", ")}`;
}

/** The unique violation. `owner` is the row that already has the value. */
export function uniqueViolation(
  { name: index, fields, caseInsensitive }: Pick<IndexDef, "name" | "fields" | "caseInsensitive">,
  table: TableDef,
  owner: Position,
): Fault {
  const on =
    (fields.length === 0 ? "value" : fields.map(pathText).join(", ")) + (caseInsensitive ? " in any case" : "");
  const key = boundText(table, owner);
  const decoded = keyOfPosition(table, owner);
  const detail = { table: table.name, index, key, ...(decoded.ok && { rowKey: clientKey(decoded.value) }) };
  return fault("EXISTS", `index ${index} allows one row with this ${on}, and row ${key} has it already`, detail);
}

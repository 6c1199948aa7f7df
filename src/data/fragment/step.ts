// Executes one write step: checks its conditions against the current row and computes the new document.

import type { Bytes } from "../../base/kernel/bytes.js";
import { type Fault, fault, ok, type Result } from "../../base/kernel/fault.js";
import { applyFieldChanges } from "../query/apply-change.js";
import { Budget, costlyRequest } from "../query/budget.js";
import { checkDocument, decodeDocument, encodeDocument } from "../query/document.js";
import { decodingSteps, fieldsOf } from "../query/extract.js";
import { matchesWithin } from "../query/filter.js";
import { mergePatch } from "../query/patch.js";
import { pathText, valueAt } from "../query/path.js";
import type { Document, Filter, WriteStep } from "../query/query.js";
import { typeOfValue } from "../query/value.js";
import { expiryOf, withExpiry, withoutExpiry } from "./expiry.js";

/** The version that a row is shown with while its write is not committed. */
export const uncommittedVersion = Number.MAX_SAFE_INTEGER;

/** A row in the store or in the current batch. A deleted row has no document. */
export interface Stored {
  readonly version: number;
  readonly document: Bytes | undefined;
}

/** The inputs for checking and setting expiry times, the check of the table's schema, and the count of work. */
export interface RowTime {
  /** The cluster's time, milliseconds since 1970. */
  readonly timeMs: number;
  /** The table's default TTL, or Infinity if it has none. */
  readonly ttlMs: number;
  /** New lifetimes count from after this jump of the time, which would otherwise end them early. */
  readonly pendingJumpMs?: number;
  readonly check?: ((document: Document) => Fault | undefined) | undefined;
  /** Receives the work of the steps. Once it is exhausted, further steps fail. */
  readonly budget?: Budget | undefined;
  /** The work of replacing the index entries of a document. */
  readonly indexingSteps?: ((before: Bytes | undefined, after: Bytes | undefined) => number) | undefined;
}

interface Row {
  readonly version: number;
  readonly document: Bytes;
  readonly expiresMs: number;
}

const emptyDocument = Uint8Array.of(0x80);
const maxReportedValues = 3;
/** Changing or validating a document takes this many times the work of decoding it. */
const passesOfChange = 4;
const readBytesPerStep = 64;

/** Returns the document to store (undefined for a deletion), or the reason why the step fails. */
export function executeStep(step: WriteStep, before: Stored, time: RowTime): Result<Bytes | undefined> {
  if (time.budget?.isExhausted) return { ok: false, fault: costlyRequest };
  time.budget?.charge((before.document?.length ?? 0) / readBytesPerStep);
  const after = evaluate(step, before, time);
  if (after.ok && step.act !== "check") chargeIndexing(time, before.document, after.value);
  return after;
}

export function chargeIndexing({ budget, indexingSteps }: RowTime, before?: Bytes, after?: Bytes): void {
  if (indexingSteps !== undefined) budget?.charge(indexingSteps(before, after));
}

function evaluate(step: WriteStep, before: Stored, time: RowTime): Result<Bytes | undefined> {
  const { budget } = time;
  const row = rowIn(before, time.timeMs);
  const refused = conditionFault(step, row, budget);
  if (refused !== undefined) return { ok: false, fault: refused };
  if (step.act === "delete") return ok(undefined);
  if (step.act === "check") return checked(step, row !== undefined, before.document);
  const document = documentAfter(step, row?.document, budget);
  if (!document.ok) return document;
  if (time.check !== undefined) budget?.charge(passesOfChange * decodingSteps(document.value));
  const violation = time.check?.(decodeDocument(document.value));
  if (violation !== undefined) return { ok: false, fault: violation };
  const expiresMs = expiryAfter(step, row, time);
  if (expiresMs > time.timeMs) return ok(withExpiry(document.value, expiresMs));
  return {
    ok: false,
    fault: fault("BAD_REQUEST", "expiresAt lies in the past; delete the row instead", { expired: true }),
  };
}

/** A check without a condition requires that the row exists. */
function checked(
  { ifVersion, condition }: WriteStep,
  exists: boolean,
  document: Bytes | undefined,
): Result<Bytes | undefined> {
  if (exists || ifVersion !== undefined || condition !== undefined) return ok(document);
  return { ok: false, fault: fault("NOT_FOUND", "the checked row does not exist") };
}

function rowIn({ version, document }: Stored, timeMs: number): Row | undefined {
  if (document === undefined) return undefined;
  const expiresMs = expiryOf(document);
  return expiresMs <= timeMs ? undefined : { version, document: withoutExpiry(document), expiresMs };
}

function documentAfter(
  { act, document, change, upsert }: WriteStep,
  before: Bytes | undefined,
  budget?: Budget,
): Result<Bytes> {
  if (act === "put" || act === "insert") {
    const checked = checkDocument(document);
    return checked.ok ? ok(document) : checked;
  }
  const held = before ?? (upsert === true ? emptyDocument : undefined);
  if (held === undefined) return missing;
  budget?.charge(passesOfChange * decodingSteps(held));
  if (act === "update") return patched(held, document);
  if (change === undefined || change.length === 0) return ok(held);
  const changed = applyFieldChanges(decodeDocument(held), change, budget);
  return changed.ok ? encodeDocument(changed.value) : changed;
}

/** Unless the step sets an expiry, a new document gets the table's TTL and an updated one keeps its expiry time. */
function expiryAfter({ act, expiry }: WriteStep, row: Row | undefined, time: RowTime): number {
  const startMs = time.timeMs + (time.pendingJumpMs ?? 0);
  if (expiry !== undefined) return "atMs" in expiry ? expiry.atMs : startMs + expiry.afterMs;
  const isNew = row === undefined || act === "put" || act === "insert";
  return isNew ? startMs + time.ttlMs : row.expiresMs;
}

function conditionFault(step: WriteStep, row: Row | undefined, budget?: Budget): Fault | undefined {
  const version = row?.version ?? 0;
  if (step.ifVersion !== undefined && step.ifVersion !== version) {
    const state = version === uncommittedVersion ? "it has an uncommitted write" : `it is at version ${version}`;
    const held = version === 0 ? "there is no such row" : state;
    return fault("CONFLICT", `the write expected the row at version ${step.ifVersion}, but ${held}`, {
      held: version,
      asked: step.ifVersion,
    });
  }
  if (step.act === "insert" && version !== 0) {
    const state = version === uncommittedVersion ? "with an uncommitted write" : `at version ${version}`;
    return fault("EXISTS", `a row with this key already exists, ${state}; use put to replace it`, { held: version });
  }
  if (step.condition === undefined) return undefined;
  if (row !== undefined) budget?.charge(decodingSteps(row.document));
  const document = row === undefined ? {} : decodeDocument(row.document);
  const isMatch = matchesWithin(step.condition, document, budget ?? new Budget());
  if (isMatch === undefined) return costlyRequest;
  return isMatch ? undefined : conditionFailed(step.condition, document, version);
}

/** Reports a failed condition with the current values of its fields. */
function conditionFailed(condition: Filter, document: Document, version: number): Fault {
  const paths = [...new Map(fieldsOf(condition).map((path) => [pathText(path), path])).entries()];
  const found = paths.slice(0, maxReportedValues).map(([name, path]) => {
    const value = valueAt(document, path);
    if (value === undefined) return [name, null] as const;
    const isShort =
      typeof value === "number" || typeof value === "boolean" || (typeof value === "string" && value.length <= 64);
    return [name, isShort ? value : typeOfValue(value)] as const;
  });
  const values = found
    .map(([name, value]) => `${name} is ${value === null ? "absent" : JSON.stringify(value)}`)
    .join(", ");
  const why = version === 0 ? "there is no such row" : values;
  return fault("CONFLICT", `the row does not match the condition: ${why}`, { held: version, found });
}

function patched(document: Bytes, patch: Bytes): Result<Bytes> {
  const checked = checkDocument(patch);
  if (!checked.ok) return checked;
  return encodeDocument(mergePatch(decodeDocument(document), decodeDocument(patch)));
}

const missing: Result<never> = {
  ok: false,
  fault: fault(
    "NOT_FOUND",
    "there is no row with this key to change; create it with put or insert, or set upsert: true",
  ),
};

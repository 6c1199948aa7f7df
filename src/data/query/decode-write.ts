// Decodes put, insert, update, change, delete and batch requests into validated write steps.

import { limits, maxReencodingBytes } from "../../base/config/limits.js";
import { type Bytes, emptyBytes } from "../../base/kernel/bytes.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import { parseInstant } from "../table/instant.js";
import { decodeChange } from "./change.js";
import { each, positionAt, type Target } from "./decode-parts.js";
import { checkDocument, decodeDocument, encodeDocument } from "./document.js";
import { decodeFilter } from "./filter.js";
import { type Expiry, hasDocument, type Query, type WriteAct, type WriteStep } from "./query.js";
import { isDeadline, isRequestId, readFields, shapes, stepShapes } from "./request.js";
import { isFields } from "./value.js";

/** The write actions allowed outside transactions. */
type TableAct = Exclude<WriteAct, "check">;

export function decodeSingle(act: TableAct, body: unknown, target: Target): Result<Query> {
  if (isPlainWrite(act, body)) return singleWrite(act, body, body, target);
  const asked = readFields(shapes[act], body, `${act === "insert" || act === "update" ? "an" : "a"} ${act} request`);
  return asked.ok ? singleWrite(act, asked.value, asked.value, target) : asked;
}

/** Options that apply to the whole request. */
interface WriteFields {
  readonly deadlineMs?: number;
  readonly requestId?: string | undefined;
  readonly returnDoc?: boolean | undefined;
}

function singleWrite(
  act: TableAct,
  asked: StepFields,
  { deadlineMs = limits.defaultDeadlineMs, requestId, returnDoc = false }: WriteFields,
  target: Target,
): Result<Query> {
  const step = decodeStep(act, asked, target);
  return step.ok ? ok({ op: "write", deadlineMs, requestId, steps: [step.value], single: true, returnDoc }) : step;
}

/** The field that holds the document of each action that has one. */
const documentField: Readonly<Partial<Record<TableAct, string>>> = { put: "doc", insert: "doc", update: "patch" };

/** Fast path for a write with only a key, a document, and a valid request id and deadline: see `isPlainGet`. */
function isPlainWrite(act: TableAct, body: unknown): body is StepFields & WriteFields {
  if (!isFields(body)) return false;
  for (const name of Object.keys(body)) {
    if (name === "key" || name === documentField[act]) continue;
    if (name === "deadlineMs" && isDeadline(body.deadlineMs)) continue;
    if (name !== "requestId" || !isRequestId(body.requestId)) return false;
  }
  return true;
}

export function decodeBatch(body: unknown, target: Target): Result<Query> {
  const asked = readFields(shapes.batch, body, "a batch request");
  if (!asked.ok) return asked;
  const steps = each(asked.value.ops, "ops", (given) => decodeBatchStep(given, target));
  if (!steps.ok) return steps;
  const bytes = steps.value.reduce((sum, { position, document }) => sum + position.length + document.length, 0);
  if (bytes > limits.batchBytes)
    return fail(
      "TOO_LARGE",
      `the keys and documents of a batch are limited to ${limits.batchBytes} bytes, but these take ${bytes}`,
      {
        limit: limits.batchBytes,
      },
    );
  const { deadlineMs, requestId, returnDoc = false } = asked.value;
  return ok({ op: "write", deadlineMs, requestId, steps: steps.value, single: false, returnDoc });
}

function decodeBatchStep(given: unknown, target: Target): Result<WriteStep> {
  const act = isFields(given) && Object.hasOwn(given, "op") ? given.op : undefined;
  if (!isFields(given) || typeof act !== "string" || !isAct(act)) return fail("BAD_REQUEST", `${needsOp} or "delete"`);
  if (isPlainStep(act, given)) return decodeStep(act, given, target);
  const asked = readFields(stepShapes[act], given, `a ${act} of a batch`);
  return asked.ok ? decodeStep(act, asked.value, target) : asked;
}

/** Fast path for common steps. With up to 1,000 per batch, schema validation would dominate the cost. */
function isPlainStep(act: TableAct, given: object): given is StepFields {
  for (const name of Object.keys(given))
    if (name !== "op" && name !== "key" && name !== documentField[act]) return false;
  return true;
}

function isAct(word: string): word is TableAct {
  return word !== "check" && Object.hasOwn(stepShapes, word);
}

/** One operation of a transaction, without its table. */
export function decodeTransactionStep(given: Readonly<Record<string, unknown>>, target: Target): Result<WriteStep> {
  if (given.op !== "check") {
    const step = decodeBatchStep(given, target);
    const isUnknown = !step.ok && (typeof given.op !== "string" || !isAct(given.op));
    return isUnknown ? fail("BAD_REQUEST", `${needsOp}, "delete" or "check"`) : step;
  }
  const asked = readFields(stepShapes.check, given, "a check of a transaction");
  return asked.ok ? decodeStep("check", asked.value, target) : asked;
}

const needsOp = 'each needs "op": "put", "insert", "update", "change"';

interface StepFields {
  readonly key?: unknown;
  readonly doc?: unknown;
  readonly patch?: unknown;
  readonly change?: unknown;
  readonly ifVersion?: number | undefined;
  readonly if?: unknown;
  readonly ttlMs?: number | undefined;
  readonly expiresAt?: unknown;
  readonly upsert?: boolean | undefined;
}

function decodeStep(act: WriteAct, asked: StepFields, target: Target): Result<WriteStep> {
  const position = positionAt(target, asked.key);
  if (!position.ok) return position;
  if (act === "insert" && (asked.ifVersion ?? 0) !== 0)
    return fail(
      "BAD_REQUEST",
      "ifVersion of an insert can only be 0, because the row must not exist; use put to replace a row",
    );
  const document = hasDocument(act) ? documentIn(act === "update" ? "patch" : "doc", asked) : ok(emptyBytes);
  if (!document.ok) return document;
  const { ifVersion } = asked;
  const step =
    ifVersion === undefined
      ? { act, position: position.value, document: document.value }
      : { act, position: position.value, document: document.value, ifVersion };
  if (act !== "change" && !hasTerms(asked)) return ok(step);
  const terms = decodeTerms(act, asked);
  return terms.ok ? ok({ ...step, ...terms.value }) : terms;
}

/** Whether the step has optional parts such as a condition or TTL. Most have none. */
function hasTerms({ if: condition, ttlMs, expiresAt, upsert }: StepFields): boolean {
  return condition !== undefined || ttlMs !== undefined || expiresAt !== undefined || upsert !== undefined;
}

type Terms = Pick<WriteStep, "condition" | "change" | "expiry" | "upsert">;

function decodeTerms(
  act: WriteAct,
  { if: rawFilter, change: changes, ttlMs, expiresAt, upsert }: StepFields,
): Result<Terms> {
  const condition = rawFilter === undefined ? ok(undefined) : decodeFilter(rawFilter);
  if (!condition.ok) return condition;
  const change = act === "change" ? decodeChange(changes ?? {}) : ok(undefined);
  if (!change.ok) return change;
  const expiry = expiryIn(ttlMs, expiresAt);
  if (!expiry.ok) return expiry;
  return ok({
    ...(condition.value === undefined ? {} : { condition: condition.value }),
    ...(change.value === undefined ? {} : { change: change.value }),
    ...(expiry.value === undefined ? {} : { expiry: expiry.value }),
    ...(upsert === true ? { upsert } : {}),
  });
}

function expiryIn(ttlMs: number | undefined, expiresAt: unknown): Result<Expiry | undefined> {
  if (expiresAt === undefined) return ok(ttlMs === undefined ? undefined : { afterMs: ttlMs });
  if (ttlMs !== undefined) return fail("BAD_REQUEST", "specify either ttlMs or expiresAt, not both");
  if (expiresAt === null) return ok({ atMs: Number.POSITIVE_INFINITY });
  const moment = typeof expiresAt === "string" ? parseInstant(expiresAt) : expiresAt;
  const atMs = moment instanceof Date ? moment.getTime() : Number.NaN;
  if (atMs >= 0 && atMs <= limits.latestExpiryMs) return ok({ atMs });
  return fail(
    "BAD_REQUEST",
    "expiresAt must be a time from 1970 to the year 9999, such as 2027-01-31T12:00:00Z, or null for no expiry",
  );
}

/** Accepts a document as a value or as already encoded bytes. */
function documentIn(name: "doc" | "patch", asked: StepFields): Result<Bytes> {
  const given = asked[name];
  if (given === undefined) return fail("BAD_REQUEST", `${name} is missing; give an object of fields`);
  if (!(given instanceof Uint8Array)) return encodeDocument(given);
  const checked = checkDocument(given);
  if (!checked.ok) return checked;
  // Updates and restores encode the document again, so it must fit in that form too.
  const mayOutgrow = given.length + maxReencodingBytes() > limits.documentBytes;
  const again = mayOutgrow ? encodeDocument(decodeDocument(given)) : checked;
  return again.ok ? ok(given) : again;
}

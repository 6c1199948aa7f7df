// Checks the options of library calls for mistakes that would be invisible once the request is built: options that are
// not an object, unknown names, and conditions that are undefined. The router validates the values.

import { limits } from "../../src/base/config/limits.js";
import { fault } from "../../src/base/kernel/fault.js";
import { isFields } from "../../src/base/kernel/fields.js";
import { quoted } from "../../src/base/kernel/quoted.js";
import { isName } from "../../src/base/names/subjects.js";
import { FaultError } from "../platform/fault-error.js";
import { type Fields, withoutUndefined } from "./call.js";
import { typeName } from "./snapshot.js";

export interface OptionRule {
  readonly names: readonly string[];
  /** Options that restrict the call. They may be omitted, but an undefined value is taken for a bug. */
  readonly guards: readonly string[];
}

const conditions = ["ifVersion", "if"];
const expiry = ["ttlMs", "expiresAt"];
const range = ["partition", "from", "to", "prefix", "filter"];
const read = ["level", "maxStaleMs", "deadlineMs"];
/**
 * Read options that must not be undefined, because they select a tenant. Bounds and filters may be undefined, as is
 * common in paging and search forms.
 */
const scope = ["partition", "prefix"];
const long = ["signal", "onProgress"];
const scan = [...range, ...read, "reverse", "limit", "cursor", "fields", "orderBy", "maxRows"];

export const optionRules = {
  write: { names: [...conditions, ...expiry, "upsert", "requestId", "deadlineMs", "returnDoc"], guards: conditions },
  batch: { names: ["requestId", "deadlineMs", "returnDoc"], guards: [] },
  step: { names: [...conditions, ...expiry, "upsert"], guards: conditions },
  modify: { names: [...expiry, "deadlineMs"], guards: [] },
  deleteRange: { names: [...range, "deadlineMs", ...long], guards: range },
  scan: { names: scan, guards: scope },
  scanOutsideTransaction: { names: [...scan, "partial"], guards: scope },
  iteration: { names: [...scan, "partial", ...long], guards: scope },
  count: { names: [...range, ...read, ...long], guards: scope },
  aggregate: { names: [...range, ...read, "aggregates", "groupBy", ...long], guards: scope },
  watch: { names: ["cursor", "filter", "unmatched", "waitMs", "signal", "limit", "deadlineMs"], guards: [] },
  transact: { names: ["requestId", "deadlineMs"], guards: [] },
} satisfies Record<string, OptionRule>;

/** A shallow copy without undefined values; throws `BAD_REQUEST`. `call` names the function in messages. */
export function checkOptions<T extends object>(call: string, options: T, { names, guards }: OptionRule): T {
  checkObject(`the options of ${call}`, options);
  const unknown = Object.keys(options).find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw badRequest(`${call} has no field ${quoted(unknown)}; its options are ${names.join(", ")}`);
  checkDefined(call, options, guards);
  // Read by name, because a spread would drop getters and inherited properties.
  const checked: Record<string, unknown> = {};
  for (const name of names) if (options[name] !== undefined) checked[name] = options[name];
  return checked as T;
}

/** The steps of a batch or transaction, without undefined values. */
export function checkSteps(call: string, steps: readonly object[]): readonly Fields[] {
  if (!Array.isArray(steps)) throw badRequest(`${call} needs an array of operations, not ${typeName(steps)}`);
  return steps.map((step: unknown, index) => {
    checkObject(`ops[${index}]`, step);
    checkDefined(`ops[${index}]`, step, conditions);
    if (step.op === "change" && "change" in step) checkChange(step.change);
    const checked: Record<string, unknown> = withoutUndefined(step);
    for (const name of conditions) if (name in step) checked[name] = step[name];
    return checked;
  });
}

/** Validates field operations. A counter's `min` and `max` are conditions, so they must not be undefined. */
export function checkChange(change: unknown): void {
  checkObject("change", change);
  for (const [field, operation] of Object.entries(change))
    if (isFields(operation)) checkDefined(`change[${quoted(field)}]`, operation, ["min", "max"]);
}

/** The `limit` of a page after which at most `maxRows` rows have been returned. An invalid `limit` is left as it is. */
export function pageLimit(limit: number | undefined, maxRows: number | undefined): number | undefined {
  if (maxRows === undefined) return limit;
  if (!Number.isSafeInteger(maxRows) || maxRows < 1) throw badRequest("maxRows must be a whole number, at least 1");
  return limit === undefined ? Math.min(limits.scanDefaultLimit, maxRows) : limit > maxRows ? maxRows : limit;
}

export function checkTableName(name: string): void {
  if (!isName(name))
    throw new FaultError(
      fault("BAD_NAME", "a table name must begin with a letter and contain only letters, digits, _ and -"),
    );
}

export function badRequest(message: string): FaultError {
  return new FaultError(fault("BAD_REQUEST", message));
}

function checkObject(what: string, value: unknown): asserts value is Fields {
  const type = typeName(value);
  if (type === "Object") return;
  throw badRequest(`${what} must be an object, not ${type}${type === "Promise" ? "; is an await missing?" : ""}`);
}

function checkDefined(where: string, fields: Fields, guards: readonly string[]): void {
  const name = guards.find((guard) => guard in fields && fields[guard] === undefined);
  if (name === undefined) return;
  const value = name === "ifVersion" ? "a version (0 if the row must not exist)" : "a value";
  throw badRequest(`${name} of ${where} is undefined; give ${value}, or omit it if no restriction is intended`);
}

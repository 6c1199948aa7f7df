// A table's optional JSON Schema: validates a new one, and provides the check that writes must pass.

import { limits } from "../../base/config/limits.js";
import { type Fault, fail, fault, ok, type Result } from "../../base/kernel/fault.js";
import { type Fields, isFields } from "../../base/kernel/fields.js";
import { Budget } from "../query/budget.js";
import type { Document } from "../query/query.js";
import { canonicalValue, cleanValue } from "../query/value.js";
import type { TableDef } from "../table/table.js";
import { expand } from "./expand.js";
import { JsonView } from "./json-view.js";
import { checkSyntax, Validator } from "./validator.js";

/** In the steps of `query/budget.ts`. */
const maxRequestSteps = 4_000_000;
const stepsPerSchemaCharacter = 50;
const utf8 = new TextEncoder();
const validators = new WeakMap<object, Validator | Fault>();

const costlyDocument = fault(
  "BAD_DOCUMENT",
  "checking this document against the table's schema takes too much work; shorten its strings and lists, or simplify the schema's alternatives and begin its patterns with ^",
  { field: "", keyword: "cost" },
);
const costlyRequest = fault(
  "TOO_LARGE",
  "checking these documents against the table's schema takes too much work; write fewer in one request",
);

/** Validates a client's schema and returns the text to store. Equal schemas have equal text. */
export function decodeSchema(given: unknown): Result<string> {
  if (!isFields(given)) return invalid('it must be an object such as {"type": "object", "required": ["price"]}');
  const cleaned = cleanValue(given);
  if (!cleaned.ok) return invalid(cleaned.fault.message);
  const text = JSON.stringify(new JsonView(canonicalValue(cleaned.value)).root);
  const limit = limits.schemaBytes;
  if (utf8.encode(text).length > limit)
    return fail("TOO_LARGE", `a schema is limited to ${limit} bytes of JSON; remove its descriptions`, { limit });
  try {
    const schema: Fields = JSON.parse(text);
    checkSyntax(schema);
    if (![schema.type ?? "object"].flat().includes("object")) return invalid('its type must be "object"');
    // Generated code is compiled by its first call.
    new Validator(schema).check({}, maxRequestSteps);
    return ok(text);
  } catch (error) {
    return invalid(messageOf(error));
  }
}

/** Whether a stored schema needs the feature `generatedSchemas`. */
export function isExtendedSchema(text: string): boolean {
  try {
    return expand(JSON.parse(text)).isExtended;
  } catch {
    // A router of release 0.4 has accepted it.
    return false;
  }
}

/** Returns undefined for a table without a schema. */
export function schemaCheckOf(table: TableDef, budget?: Budget): SchemaCheck | undefined {
  return table.schema === undefined ? undefined : new SchemaCheck(table, table.schema, budget);
}

/** Checks the documents of one turn of the event loop, and counts the work. */
export class SchemaCheck {
  private steps = 0;
  private stepsBeforeRequest = 0;

  /** `owner` is immutable. The compiled schema is cached for as long as it lives. */
  constructor(
    private readonly owner: object,
    private readonly schema: string,
    private readonly budget = new Budget(),
  ) {}

  /** The caller should let other work run before the next request. */
  get shouldYield(): boolean {
    return this.budget.shouldYield;
  }

  /** Compiles the schema unless it is cached, and counts that work, so that the caller can yield before a request. */
  prepare(): void {
    if (!validators.has(this.owner)) this.budget.charge(this.schema.length * stepsPerSchemaCharacter);
    this.compiled();
  }

  private compiled(): Validator | Fault {
    const validator = validators.get(this.owner) ?? compileStored(this.schema);
    validators.set(this.owner, validator);
    return validator;
  }

  /** The documents that follow must be checked together, so they share a budget. */
  beginRequest(): void {
    this.stepsBeforeRequest = this.steps;
  }

  /** Returns BAD_DOCUMENT with the field and keyword, or TOO_LARGE if the request has used up its budget. */
  readonly check = (document: Document): Fault | undefined => {
    const validator = this.compiled();
    if (!(validator instanceof Validator)) return validator;
    const left = maxRequestSteps - (this.steps - this.stepsBeforeRequest);
    const { steps, isComplete, violation } = validator.check(document, left);
    this.steps += steps;
    this.budget.charge(steps);
    if (isComplete) return violation;
    return steps === left && left < maxRequestSteps ? costlyRequest : costlyDocument;
  };
}

/** Release 0.4 ignored a nested `$id`, so it may have accepted a schema without looking at all of its parts. */
function compileStored(schema: string): Validator | Fault {
  try {
    return new Validator(JSON.parse(schema));
  } catch (error) {
    return fault("NOT_POSSIBLE", `the table's schema is invalid, so set another with alterTable: ${messageOf(error)}`);
  }
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

function invalid(why: string): Result<never> {
  return fail("BAD_REQUEST", `the schema is invalid: ${why.slice(0, 500)}`);
}

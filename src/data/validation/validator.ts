// Compiles a table's JSON Schema with Ajv, and validates documents in time proportional to their size.
// - Patterns run on RE2, which does not backtrack. Values are compared by their canonical text instead of in pairs.
// - A document has a budget of work, counted in steps rather than time, so every process reaches the same verdict.

import type { Ajv, ErrorObject, Format, Options, ValidateFunction } from "ajv";
import type { DataValidateFunction } from "ajv/dist/types/index.js";
import { limits } from "../../base/config/limits.js";
import type { Fault } from "../../base/kernel/fault.js";
import { fault } from "../../base/kernel/fault.js";
import { type Fields, isFields } from "../../base/kernel/fields.js";
import { isDecimalMultiple } from "../query/decimal.js";
import type { Document, Value } from "../query/query.js";
import { canonicalValue, typeOfValue } from "../query/value.js";
import { costKeyword, type Expansion, expand, mistakeAt } from "./expand.js";
import { formatHints, formatNames, formatTest, uuidFormats } from "./formats.js";
import { JsonView } from "./json-view.js";
import { createAjv } from "./libraries.js";
import { compilePattern, patternsTooLarge } from "./pattern.js";

/** A step is about one character in one state of a pattern. */
const budget = { perDocument: 200_000, perValue: 200, perCharacter: 64, perTest: 4, perDivision: 40 } as const;
/** Formats are checked by backtracking expressions, so longer text is invalid. */
const maxFormatLength = 2048;

const options: Options = {
  ...{ strictTypes: false, strictTuples: false, logger: false, ownProperties: true },
  // Otherwise Ajv would run `patternProperties` on the names in `properties`, with the backtracking engine.
  allowMatchingProperties: true,
};

export interface Verdict {
  readonly steps: number;
  /** False if the budget ran out. */
  readonly isComplete: boolean;
  readonly violation: Fault | undefined;
}

class BudgetExceeded extends Error {}

export class Validator {
  private readonly validate: ValidateFunction;
  private view: JsonView | undefined;
  private stepsLeft = 0;
  private patternStates = 0;

  /** Throws an error that explains why the schema cannot be used. */
  constructor(schema: Fields) {
    const regExp = Object.assign((pattern: string) => this.matcherOf(pattern), { code: "re2js" });
    const ajv = ajvFor(schema, { ...options, meta: false, validateSchema: false, code: { regExp, optimize: false } });
    for (const name of [...formatNames, ...uuidFormats]) ajv.addFormat(name, this.formatOf(name));
    this.addKeywords(ajv);
    const expansion = expand(schema, (name) => ajv.RULES.keywords[name] === true);
    try {
      this.validate = ajv.compile(expansion.schema);
    } catch (error) {
      throw this.locate(ajv, expansion) ?? error;
    }
  }

  /** Ajv's errors name no place, so each subschema is compiled alone until one fails. */
  private locate(ajv: Ajv, { parts }: Expansion): Error | undefined {
    this.patternStates = 0;
    for (const [place, part] of parts)
      try {
        ajv.compile(part);
      } catch (error) {
        const why = error instanceof Error ? error.message : String(error);
        return mistakeAt(place, why.replace(/^strict mode: (.*)/, "$1; remove the keyword, or add what it needs"));
      }
    return undefined;
  }

  /** Uses at most `maxSteps`, and less for a small document. */
  check(document: Document, maxSteps: number): Verdict {
    const view = new JsonView(document);
    const own = budget.perDocument + view.values * budget.perValue + view.characters * budget.perCharacter;
    const allowed = Math.min(own, maxSteps);
    this.view = view;
    this.stepsLeft = allowed;
    try {
      const violation = this.validate(view.root) ? undefined : violationOf(this.validate.errors ?? [], view.root);
      return { steps: allowed - this.stepsLeft, isComplete: true, violation };
    } catch (error) {
      if (error instanceof BudgetExceeded) return { steps: allowed, isComplete: false, violation: undefined };
      throw error;
    } finally {
      this.view = undefined;
    }
  }

  private charge(steps: number): void {
    this.stepsLeft -= steps;
    if (this.stepsLeft < 0) throw new BudgetExceeded();
  }

  private textOf(value: Value): string {
    const text = canonicalText(value);
    this.charge(text.length * budget.perTest);
    return text;
  }

  private addKeywords(ajv: Ajv): void {
    const isOneOf = (values: readonly Value[]) => {
      const texts = new Set(values.map(canonicalText));
      return (value: Value) => texts.has(this.textOf(value));
    };
    const isUnique = (isOn: boolean, list: Value[]): boolean =>
      !isOn || new Set(list.map((element) => this.textOf(element))).size === list.length;
    const isStoredAs = (type: unknown): DataValidateFunction => {
      if (type !== "date" && type !== "bytes" && type !== "string")
        throw new Error('storedAs must be "date", "bytes" or "string"');
      return (_value, place) =>
        typeOfValue(this.view?.storedAt(place?.parentData, place?.parentDataProperty ?? "") as Value) === type;
    };
    const chargeFor = (tests: number, value: unknown): boolean => {
      this.charge(tests * budget.perTest + sizeOf(value));
      return true;
    };
    for (const keyword of ["const", "enum", "uniqueItems", "multipleOf"]) ajv.removeKeyword(keyword);
    ajv.addKeyword({ keyword: costKeyword, before: "not", errors: false, validate: chargeFor });
    ajv.addKeyword({ keyword: "const", error: rule("be"), errors: false, compile: (one: Value) => isOneOf([one]) });
    ajv.addKeyword({ keyword: "enum", error: rule("be one of"), errors: false, compile: isOneOf });
    // In binary, 19.99 is no multiple of 0.01.
    const isMultiple = (step: number, value: number): boolean => {
      this.charge(budget.perDivision);
      return isDecimalMultiple(value, step);
    };
    ajv.addKeyword({
      keyword: "multipleOf",
      type: "number",
      error: rule("be multiple of"),
      errors: false,
      validate: isMultiple,
    });
    const unique = { message: "must not have duplicate elements" };
    ajv.addKeyword({ keyword: "uniqueItems", type: "array", error: unique, errors: false, validate: isUnique });
    ajv.addKeyword({ keyword: "storedAs", error: rule("be stored as"), errors: false, compile: isStoredAs });
  }

  private matcherOf(pattern: string): { test(text: string): boolean } {
    const program = compilePattern(pattern);
    this.patternStates += program.states;
    if (this.patternStates > limits.patternStates) throw patternsTooLarge(pattern);
    const test = (text: string): boolean => program.test(text, (steps) => this.charge(steps));
    // Ajv shares the matchers whose text is equal.
    return Object.assign({ test }, { toString: () => pattern });
  }

  private formatOf(name: string): Format {
    const test = formatTest(name);
    return (text: string) => {
      if (text.length > maxFormatLength) return false;
      this.charge(text.length * budget.perTest);
      return test(text);
    };
  }
}

/** Checks a schema against the rules of its dialect. Throws an error that names the mistake. */
export function checkSyntax({ $schema, ...schema }: Fields): void {
  const ajv = ajvFor({ $schema }, { ...options, validateFormats: false });
  if (ajv.validateSchema(schema) === true) return;
  // Of the alternatives that failed, the one that got furthest is probably the one that was meant.
  const errors = ajv.errors ?? [];
  const error = errors.reduce((best, one) => (one.instancePath.length > best.instancePath.length ? one : best));
  const allowed: unknown = error.params.allowedValues;
  throw mistakeAt(
    `schema${error.instancePath}`,
    Array.isArray(allowed) ? `it must be one of ${allowed.join(", ")}` : `it ${error.message}`,
  );
}

function ajvFor({ $schema }: Fields, given: Options): Ajv {
  const ajv = createAjv($schema, given);
  if (ajv === undefined) throw new Error("its $schema must name draft 2020-12, 2019-09 or 07, or be omitted");
  return ajv;
}

function rule(verb: string): { message(keyword: { readonly schema: unknown }): string } {
  return { message: ({ schema }) => `must ${verb} ${JSON.stringify(schema)}` };
}

function canonicalText(value: Value): string {
  return JSON.stringify(canonicalValue(value));
}

/** The work of keywords that pass over the characters or members of a value. */
function sizeOf(value: unknown): number {
  if (typeof value === "string") return value.length;
  if (Array.isArray(value)) return value.length * budget.perTest;
  return isFields(value) ? Object.keys(value).length * budget.perTest : 0;
}

// Turns the validator's errors into one fault that names the field.

const maxTextLength = 160;

/** `errors` ends with the keyword that failed, and begins with the reasons why each of its alternatives did. */
function violationOf(errors: readonly ErrorObject[], document: unknown): Fault {
  const described = errors.map((error) => describe(error, document));
  const last = described.at(-1) ?? { path: [], keyword: "", problem: "is invalid" };
  const hasAlternatives = last.keyword === "anyOf" || last.keyword === "oneOf";
  // The alternative that got furthest is probably the one that was meant.
  const { path, keyword, problem } = hasAlternatives
    ? described.reduce((best, one) => (one.path.length > best.path.length ? one : best), last)
    : last;
  const field = shortened(path.join("").replace(/^\./, ""));
  const message = `the table's schema is violated: ${field || "the document"} ${shortened(problem)}`;
  return fault("BAD_DOCUMENT", message, { field, keyword });
}

function describe({ instancePath, keyword, params, message = "is invalid" }: ErrorObject, document: unknown) {
  const path = pathOf(instancePath, document);
  const extra: unknown = params.additionalProperty ?? params.unevaluatedProperty ?? params.propertyName;
  if (params.missingProperty !== undefined)
    return { path: [...path, `.${params.missingProperty}`], keyword, problem: "is required" };
  if (extra !== undefined) return { path: [...path, `.${extra}`], keyword, problem: "is not allowed" };
  const hint = keyword === "format" ? formatHints[params.format] : undefined;
  if (hint !== undefined) return { path, keyword, problem: `${message}, ${hint}` };
  return { path, keyword, problem: keyword === "false schema" ? "is not allowed" : message };
}

/** The steps of a JSON pointer, each as `.name` or `[index]`. */
function pathOf(pointer: string, document: unknown): readonly string[] {
  let parent = document;
  return pointer
    .split("/")
    .slice(1)
    .map((part) => {
      const name = part.replaceAll("~1", "/").replaceAll("~0", "~");
      const step = Array.isArray(parent) ? `[${name}]` : `.${name}`;
      parent = Reflect.get(Object(parent), name);
      return step;
    });
}

function shortened(text: string): string {
  return text.length <= maxTextLength ? text : `${text.slice(0, maxTextLength).toWellFormed()}…`;
}

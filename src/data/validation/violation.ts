// Turns the validator's errors into one fault that names the field.

import type { ErrorObject } from "ajv";
import { type Fault, fault } from "../../base/kernel/fault.js";
import { formatHints } from "./formats.js";

const maxTextLength = 160;

/** `errors` ends with the keyword that failed, and begins with the reasons why each of its alternatives did. */
export function violationOf(errors: readonly ErrorObject[], document: unknown): Fault {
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

// Reference model of filters, of changes to the elements of lists, and of grouping by them, as the manual describes
// them. It imports nothing from the engine. Only scalars are compared with `lt` and the like.

import { isDeepStrictEqual } from "node:util";
import { anyCase, compareDocs, type Doc, fieldOf, isObject } from "./order-model.js";

type Test = (found: unknown, operand: unknown) => boolean;

const operators: Readonly<Record<string, Test>> = {
  eq: isEqual,
  ne: (found, operand) => !isEqual(found, operand),
  lt: (found, operand) => difference(found, operand) < 0,
  le: (found, operand) => difference(found, operand) <= 0,
  gt: (found, operand) => difference(found, operand) > 0,
  ge: (found, operand) => difference(found, operand) >= 0,
  in: (found, operand) => listOf(operand).some((one) => isEqual(found, one)),
  exists: (found, operand) => (found !== undefined) === operand,
  prefix: onText((found, text) => found.startsWith(text)),
  iprefix: onText((found, text) => anyCase(found).startsWith(anyCase(text))),
  ieq: onText((found, text) => anyCase(found) === anyCase(text)),
  contains: (found, operand) =>
    listOf(found).some((one) => isEqual(one, operand)) || onText((all, part) => all.includes(part))(found, operand),
  icontains: (found, operand) =>
    listOf(found).some((one) => holds(one, { ieq: operand })) ||
    onText((all, part) => anyCase(all).includes(anyCase(part)))(found, operand),
  some: (found, operand) => listOf(found).some((one) => selects(operand, one, true)),
  every: (found, operand) => Array.isArray(found) && found.every((one) => selects(operand, one, true)),
};

export function isOperator(name: string): boolean {
  return Object.hasOwn(operators, name);
}

/** Whether a document, or an element of a list, matches the filter. */
export function selects(filter: unknown, value: unknown, isElement = false): boolean {
  if (!isObject(filter)) return isEqual(value, filter);
  const matches = (part: unknown): boolean => selects(part, value, isElement);
  return Object.entries(filter).every(([name, given]) => {
    if (name === "$and") return listOf(given).every(matches);
    if (name === "$or") return listOf(given).some(matches);
    if (name === "$not") return !matches(given);
    return isElement && isOperator(name) ? holds(value, { [name]: given }) : holds(fieldOf(value, name), given);
  });
}

function holds(found: unknown, condition: unknown): boolean {
  if (!isObject(condition)) return isEqual(found, condition);
  return Object.entries(condition).every(([name, operand]) => operators[name]?.(found, operand));
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

/** Bytes are equal at any depth whether or not they are a `Buffer`. */
function isEqual(a: unknown, b: unknown): boolean {
  return isDeepStrictEqual(withPlainBytes(a), withPlainBytes(b));
}

function withPlainBytes(value: unknown): unknown {
  if (value instanceof Uint8Array) return Uint8Array.from(value);
  if (Array.isArray(value)) return value.map(withPlainBytes);
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, withPlainBytes(one)]));
}

function onText(test: (found: string, operand: string) => boolean): Test {
  return (found, operand) => typeof found === "string" && typeof operand === "string" && test(found, operand);
}

/** NaN for values of different types. */
function difference(a: unknown, b: unknown): number {
  const [left, right] = [a, b].map((v) => (v instanceof Uint8Array ? "bytes" : Object.prototype.toString.call(v)));
  return left === right ? compareDocs({ v: a }, { v: b }, { field: "v", direction: "asc" }) : Number.NaN;
}

export type ListChange =
  | { readonly each: Readonly<Record<string, { readonly set: unknown }>>; readonly where: unknown }
  | { readonly removeWhere: unknown };

/** Undefined if the change is impossible. */
export function withListChange(doc: Doc, field: string, change: ListChange): Doc | undefined {
  const list = doc[field];
  if (!Array.isArray(list)) return list === undefined ? doc : undefined;
  if ("removeWhere" in change)
    return { ...doc, [field]: list.filter((one) => !selects(change.removeWhere, one, true)) };
  const isChosen = (element: unknown): boolean => selects(change.where, element, true);
  if (!list.filter(isChosen).every(isObject)) return undefined;
  const values = Object.fromEntries(Object.entries(change.each).map(([name, { set }]) => [name, set]));
  return { ...doc, [field]: list.map((element) => (isChosen(element) ? { ...element, ...values } : element)) };
}

/** A rename of one top-level field to another. */
export function withRename(doc: Doc, from: string, to: string): Doc {
  const { [from]: value, ...others } = doc;
  return value === undefined ? doc : { ...others, [to]: value };
}

/** The groups, with repetitions, in which a row counts if they are formed by `path` with `each`. */
export function elementGroups(doc: Doc, path: string): readonly unknown[] {
  const step = (value: unknown, name: string): readonly unknown[] => {
    const found = fieldOf(value, name);
    return !Array.isArray(found) ? [found] : found.length === 0 ? [undefined] : found;
  };
  return path.split(".").reduce<readonly unknown[]>((all, name) => all.flatMap((value) => step(value, name)), [doc]);
}

// Evaluates the filters of `filter.ts`. A filter is compiled once, because it may be applied to millions of elements.
// Invariant: a row's text is folded once, and each condition passes over each value of the row at most once.

import { Budget, stepsOver } from "./budget.js";
import { foldCase, foldSteps } from "./fold-case.js";
import { valueAt } from "./path.js";
import type { Comparator, Filter, Value } from "./query.js";
import { TextSearch } from "./substring.js";
import { compareLists, compareValues, isFields, membersOf, typeOfValue } from "./value.js";

export type Condition = Exclude<Filter, { op: "and" | "or" | "not" | "tenant" }>;

/** What is known about one row. */
class Evaluation {
  private folds: Map<string, string> | undefined;
  private foldedLists: Map<readonly Value[], ReadonlySet<string>> | undefined;
  private search: TextSearch | undefined;

  constructor(readonly budget: Budget) {}

  fold(text: string): string {
    this.folds ??= new Map();
    const known = this.folds.get(text);
    if (known !== undefined) return known;
    this.budget.charge(foldSteps(text));
    const result = foldCase(text);
    this.folds.set(text, result);
    return result;
  }

  foldAll(list: readonly Value[]): ReadonlySet<string> {
    this.foldedLists ??= new Map();
    const known = this.foldedLists.get(list);
    if (known !== undefined) return known;
    const texts = new Set(list.filter((one) => typeof one === "string").map((text) => this.fold(text)));
    this.foldedLists.set(list, texts);
    return texts;
  }

  includes(text: string, part: string): boolean {
    this.search ??= new TextSearch(this.budget);
    return this.search.includes(text, part);
  }
}

type Test = (value: Value, row: Evaluation) => boolean;

const stepsPerTest = 0.3;
const compiled = new WeakMap<Filter, Test>();

/** `document` may also be an element of a list. */
export function matches(filter: Filter, document: Value, budget = new Budget()): boolean {
  let test = compiled.get(filter);
  if (test === undefined) {
    test = compile(filter);
    compiled.set(filter, test);
  }
  return test(document, new Evaluation(budget));
}

function compile(filter: Filter): Test {
  switch (filter.op) {
    case "and":
    case "or": {
      const parts = filter.all.map(compile);
      const decisive = filter.op === "or";
      return (value, row) => {
        row.budget.charge(stepsPerTest * parts.length);
        for (const part of parts) if (part(value, row) === decisive) return decisive;
        return !decisive;
      };
    }
    case "not": {
      const inner = compile(filter.of);
      return (value, row) => !inner(value, row);
    }
    case "tenant":
      return () => true;
    default: {
      const { field } = filter;
      const test = compileCondition(filter);
      const ifAbsent = filter.op === "exists" ? !filter.value : filter.op === "ne";
      if (field.length === 0) return test;
      return (value, row) => {
        const found = valueAt(value, field);
        return found === undefined ? ifAbsent : test(found, row);
      };
    }
  }
}

/** The test of a value that is present. */
function compileCondition(condition: Condition): Test {
  switch (condition.op) {
    case "exists":
      return () => condition.value;
    case "in":
      return isAmong(condition.values);
    case "prefix":
      return (found, row) => typeof found === "string" && startsWith(found, condition.value, row);
    case "ieq":
    case "iprefix":
    case "icontains":
      return ignoringCase(condition.op, foldCase(condition.value));
    case "contains":
      return contains(condition.value);
    case "some":
    case "every": {
      const inner = compile(condition.of);
      const decisive = condition.op === "some";
      return (found, row) => {
        if (!Array.isArray(found)) return false;
        row.budget.charge(stepsPerTest * found.length);
        for (const element of found) if (inner(element, row) === decisive) return decisive;
        return !decisive;
      };
    }
    default:
      return compares(condition.op, condition.value);
  }
}

function isAmong(values: readonly Value[]): Test {
  const scalars = new Set(values);
  const others = values.filter((value) => typeof value === "object").map((value) => compares("eq", value));
  return (found, row) => (typeof found === "object" ? others.some((test) => test(found, row)) : scalars.has(found));
}

function ignoringCase(op: "ieq" | "iprefix" | "icontains", text: string): Test {
  return (found, row) => {
    if (typeof found !== "string") return op === "icontains" && Array.isArray(found) && row.foldAll(found).has(text);
    const folded = row.fold(found);
    if (op === "icontains") return row.includes(folded, text);
    return op === "ieq" ? folded === text : startsWith(folded, text, row);
  };
}

function startsWith(text: string, prefix: string, row: Evaluation): boolean {
  row.budget.charge(Math.min(text.length, prefix.length) >> 5);
  return text.startsWith(prefix);
}

function contains(value: Value): Test {
  const isEqual = compares("eq", value);
  return (found, row) => {
    if (typeof found === "string") return typeof value === "string" && row.includes(found, value);
    if (!Array.isArray(found)) return false;
    row.budget.charge(stepsPerTest * found.length);
    return typeof value === "object" ? found.some((element) => isEqual(element, row)) : found.includes(value);
  };
}

const accepts: { readonly [Op in Comparator]: (order: number) => boolean } = {
  eq: (order) => order === 0,
  ne: (order) => order !== 0,
  lt: (order) => order < 0,
  le: (order) => order <= 0,
  gt: (order) => order > 0,
  ge: (order) => order >= 0,
};

function compares(op: Comparator, value: Value): Test {
  const isAccepted = accepts[op];
  if (typeof value === "number")
    return (found) => (typeof found === "number" ? isAccepted(found - value) : op === "ne");
  if (typeof value !== "object" && (op === "eq" || op === "ne")) return (found) => (found === value) === (op === "eq");
  const type = typeOfValue(value);
  const steps = stepsOver(value) * stepsPerTest;
  const members = isFields(value) ? membersOf(value) : undefined;
  return (found, row) => {
    if (typeOfValue(found) !== type) return op === "ne";
    row.budget.charge(steps);
    return isAccepted(
      members && isFields(found) ? compareLists(membersOf(found), members) : compareValues(found, value),
    );
  };
}

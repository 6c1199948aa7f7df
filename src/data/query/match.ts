// Evaluates the filters of `filter.ts`. A filter is compiled once, because it may be applied to millions of elements.
// Invariant: a row's text is folded once, and each condition passes over each value of the row at most once. Beyond the
// work of one turn, all conditions that search a text share one pass.

import { Budget, stepsOver } from "./budget.js";
import { foldCase, foldSteps } from "./fold-case.js";
import { valueAt } from "./path.js";
import type { Comparator, Filter, Value } from "./query.js";
import { PartSearch } from "./substring.js";
import { compareLists, compareText, compareValues, isFields, membersOf, typeOfValue } from "./value.js";

export type Condition = Exclude<Filter, { op: "and" | "or" | "not" | "tenant" }>;

/** V8's search is quadratic for longer parts. */
const maxNativeLength = 250;

/** Results by key. The next condition usually asks for the latest one again. */
class Memo<Key, Known> {
  private readonly all = new Map<Key, Known>();
  private latestKey: Key | undefined;
  private latest: Known | undefined;

  constructor(private readonly compute: (key: Key) => Known) {}

  get(key: Key): Known {
    if (this.latest !== undefined && key === this.latestKey) return this.latest;
    const known = this.all.get(key) ?? this.compute(key);
    this.all.set(key, known);
    this.latestKey = key;
    this.latest = known;
    return known;
  }
}

/** What is known about one row. */
class Evaluation {
  private folds: Memo<string, string> | undefined;
  private foldedLists: Memo<readonly Value[], ReadonlySet<string>> | undefined;
  private members: Memo<Value, readonly Value[] | null> | undefined;
  private found: Memo<string, Uint8Array> | undefined;

  constructor(
    private readonly filter: CompiledFilter,
    readonly budget: Budget,
    private readonly isLimited: boolean,
  ) {}

  /** The result no longer matters. */
  get isAbandoned(): boolean {
    return this.isLimited && this.budget.isExhausted;
  }

  fold(text: string): string {
    this.folds ??= new Memo((one) => {
      this.budget.charge(foldSteps(one));
      return foldCase(one);
    });
    return this.folds.get(text);
  }

  foldAll(list: readonly Value[]): ReadonlySet<string> {
    this.foldedLists ??= new Memo(
      (values) => new Set(values.filter((one) => typeof one === "string").map((text) => this.fold(text))),
    );
    return this.foldedLists.get(list);
  }

  /** Null unless the value has fields. */
  membersOf(value: Value): readonly Value[] | null {
    this.members ??= new Memo((one) => (isFields(one) ? membersOf(one) : null));
    return this.members.get(value);
  }

  /** V8's search is quicker for one part, but passes over the text for each. It is used until the turn is used up. */
  includes(text: string, part: string, index: number): boolean {
    if (part.length > text.length) return false;
    if (this.found === undefined && part.length <= maxNativeLength && !this.budget.shouldYield) {
      this.budget.charge(text.length >> 5);
      return text.includes(part);
    }
    this.found ??= new Memo((one) => {
      this.budget.charge(stepsPerSearch + (one.length >> 4));
      return this.filter.searchFor(this.budget).findIn(one);
    });
    return this.found.get(text)[index] === 1;
  }
}

type Test = (value: Value, row: Evaluation) => boolean;

class CompiledFilter {
  private readonly parts: string[] = [];
  private search: PartSearch | undefined;
  readonly test: Test;

  constructor(filter: Filter) {
    this.test = compile(filter, this);
  }

  /** Registers a part that a condition searches for, and returns its index. */
  addPart(part: string): number {
    return this.parts.includes(part) ? this.parts.indexOf(part) : this.parts.push(part) - 1;
  }

  searchFor(budget: Budget): PartSearch {
    if (this.search === undefined) for (const part of this.parts) budget.charge(part.length >> 1);
    this.search ??= new PartSearch(this.parts);
    return this.search;
  }
}

const stepsPerTest = 0.3;
const stepsPerSearch = 5;
const smallValueSteps = 4;
const compiled = new WeakMap<Filter, CompiledFilter>();

/** `document` may also be an element of a list. */
export function matches(filter: Filter, document: Value, budget = new Budget()): boolean {
  return evaluate(filter, document, budget, false);
}

/** Like `matches`, for an atomic request. Gives up within the row, with undefined, once its budget is exhausted. */
export function matchesWithin(filter: Filter, document: Value, budget: Budget): boolean | undefined {
  const isMatch = evaluate(filter, document, budget, true);
  return budget.isExhausted ? undefined : isMatch;
}

function evaluate(filter: Filter, document: Value, budget: Budget, isLimited: boolean): boolean {
  let known = compiled.get(filter);
  if (known === undefined) {
    known = new CompiledFilter(filter);
    compiled.set(filter, known);
  }
  return known.test(document, new Evaluation(known, budget, isLimited));
}

function compile(filter: Filter, whole: CompiledFilter): Test {
  switch (filter.op) {
    case "and":
    case "or": {
      const parts = filter.all.map((part) => compile(part, whole));
      const decisive = filter.op === "or";
      return (value, row) => {
        row.budget.charge(stepsPerTest * parts.length);
        for (const part of parts) if (part(value, row) === decisive) return decisive;
        return !decisive;
      };
    }
    case "not": {
      const inner = compile(filter.of, whole);
      return (value, row) => !inner(value, row);
    }
    case "tenant":
      return () => true;
    default: {
      const { field } = filter;
      const test = compileCondition(filter, whole);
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
function compileCondition(condition: Condition, whole: CompiledFilter): Test {
  switch (condition.op) {
    case "exists":
      return () => condition.value;
    case "in":
      return isAmong(condition.values);
    case "prefix":
      return (found, row) => typeof found === "string" && startsWith(found, condition.value, row);
    case "ieq":
    case "iprefix":
      return ignoringCase(condition.op, foldCase(condition.value));
    case "icontains":
      return containsIgnoringCase(foldCase(condition.value), whole);
    case "contains":
      return contains(condition.value, whole);
    case "some":
    case "every": {
      const inner = compile(condition.of, whole);
      const decisive = condition.op === "some";
      return (found, row) => {
        if (!Array.isArray(found)) return false;
        row.budget.charge(stepsPerTest * found.length);
        for (const element of found) if (row.isAbandoned || inner(element, row) === decisive) return decisive;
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

function ignoringCase(op: "ieq" | "iprefix", text: string): Test {
  return (found, row) => {
    if (typeof found !== "string") return false;
    return op === "ieq" ? row.fold(found) === text : startsWith(row.fold(found), text, row);
  };
}

function containsIgnoringCase(text: string, whole: CompiledFilter): Test {
  const index = whole.addPart(text);
  return (found, row) => {
    if (typeof found === "string") return row.includes(row.fold(found), text, index);
    return Array.isArray(found) && row.foldAll(found).has(text);
  };
}

function startsWith(text: string, prefix: string, row: Evaluation): boolean {
  row.budget.charge(Math.min(text.length, prefix.length) >> 5);
  return text.startsWith(prefix);
}

function contains(value: Value, whole: CompiledFilter): Test {
  const index = typeof value === "string" ? whole.addPart(value) : 0;
  const isEqual = compares("eq", value);
  return (found, row) => {
    if (typeof found === "string") return typeof value === "string" && row.includes(found, value, index);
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
  if (typeof value === "string")
    return (found, row) => {
      if (typeof found !== "string") return false;
      row.budget.charge(stepsPerTest + (Math.min(found.length, value.length) >> 5));
      return isAccepted(compareText(found, value));
    };
  const size = stepsOver(value);
  // A comparison ends with the smaller value.
  const stepsFor = (found: Value): number =>
    size <= smallValueSteps ? size * stepsPerTest : Math.min(size, stepsOver(found));
  if (isFields(value)) {
    const members = membersOf(value);
    return (found, row) => {
      const theirs = row.membersOf(found);
      if (theirs === null) return op === "ne";
      row.budget.charge(stepsFor(found));
      return isAccepted(compareLists(theirs, members));
    };
  }
  const type = typeOfValue(value);
  return (found, row) => {
    if (typeOfValue(found) !== type) return op === "ne";
    row.budget.charge(stepsFor(found));
    return isAccepted(compareValues(found, value));
  };
}

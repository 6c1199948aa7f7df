// Finds the fields of an import that a query can name only in quotes, and turns names with dots into nested objects.

import type { SourceRow } from "../../cluster/bulk/row-check.js";
import { limits } from "../../src/base/config/limits.js";
import type { Fields } from "../../src/base/kernel/fields.js";
import { parsePath } from "../../src/data/query/path.js";
import { isFields } from "../../src/data/query/value.js";
import { badRow } from "./source-rows.js";

const maxNamesShown = 5;

const problems = {
  dot: "a dot in a query means a nested field; import with --nest to store them that way",
  dollar: "a filter takes a name that begins with $ for an operator; rename them in the file",
  empty: "a path has no empty part; rename them in the file",
} as const;
type Problem = keyof typeof problems;

function problemOf(name: string, isTop: boolean): Problem | undefined {
  if (isTop && name.startsWith("$")) return "dollar";
  if (!name.includes(".")) return name === "" ? "empty" : undefined;
  return name.split(".").includes("") ? "empty" : "dot";
}

export class UnreachableNames {
  private readonly found = new Map<Problem, Set<string>>();

  /** The document must have been validated, which bounds its depth. */
  add(value: unknown, isTop = true): void {
    if (Array.isArray(value)) for (const element of value) this.add(element, false);
    if (!isFields(value)) return;
    for (const name of Object.keys(value)) {
      const problem = problemOf(name, isTop);
      const names = problem && (this.found.get(problem) ?? new Set<string>());
      if (problem && names && names.size <= maxNamesShown) this.found.set(problem, names.add(name));
      if (typeof value[name] === "object") this.add(value[name], false);
    }
  }

  get notes(): readonly string[] {
    return [...this.found].map(([problem, names]) => {
      const shown = [...names].map((name, at) => (at < maxNamesShown ? JSON.stringify(name) : "…"));
      return `warning: queries reach the fields named ${shown.join(", ")} only by quoted paths such as ."a.b": ${problems[problem]}`;
    });
  }
}

/** Stores `address.city` as the field `city` of `address`, at any depth. */
export function withNestedFields(row: SourceRow, file: string): SourceRow {
  const nest = (value: unknown, depth: number): unknown => {
    // A document that is too deep is refused later.
    if (depth > limits.documentDepth) return value;
    if (Array.isArray(value)) return value.map((element) => nest(element, depth + 1));
    if (!isFields(value)) return value;
    return Object.entries(value).reduce((fields: Fields, [name, member]) => {
      const parsed = parsePath(name);
      const path = "path" in parsed ? parsed.path : [name];
      const wrapped = path.reduceRight((inner, part) => ({ [part]: inner }), nest(member, depth + 1));
      return merge(fields, wrapped, name);
    }, {});
  };
  const merge = (into: unknown, more: unknown, name: string): Fields => {
    if (!isFields(into) || !isFields(more))
      throw badRow(`${file}, row ${row.number}: --nest would store ${name} in the place of another field; rename one`);
    const members = Object.entries(more).map(([part, member]) => [
      part,
      Object.hasOwn(into, part) ? merge(into[part], member, name) : member,
    ]);
    return { ...into, ...Object.fromEntries(members) };
  };
  return { ...row, doc: Object(nest(row.doc, 0)) };
}

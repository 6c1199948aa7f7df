// Describes in words how a scan or aggregate uses indexes, and which index would serve it better.

import { limits } from "../../base/config/limits.js";
import { fieldsOf } from "../query/extract.js";
import { exactPathText, listOnPath, parsePath, pathText } from "../query/path.js";
import type { Document, FieldPath, Filter, Order } from "../query/query.js";
import type { IndexDef, TableDef } from "../table/table.js";
import { fixedKey, type OrderPlan, planOrder } from "./order-plan.js";
import { describeLookups, planLookups } from "./plan.js";

export interface SuggestedIndex {
  readonly fields: readonly string[];
  readonly caseInsensitive?: true;
}

export interface ReadPlan {
  readonly indexes: string[];
  readonly why: string;
  /** An index with which the read would examine fewer rows. */
  readonly suggestedIndex?: SuggestedIndex;
}

type IndexedTable = Pick<TableDef, "name" | "indexes">;

/** `ready` are those of the table's indexes that have been built. */
export function explainPlan(
  table: IndexedTable,
  ready: readonly IndexDef[],
  filter: Filter | undefined,
  order?: Order,
): ReadPlan {
  const { suggestedIndex, ...plan } = planOf(table, ready, filter, order);
  if (suggestedIndex === undefined || !wouldServe(table, suggestedIndex, filter, order)) return plan;
  const taken = (table.indexes ?? []).map(({ name }) => name);
  const why = plan.why + advice + createIndexCommand(table.name, suggestedIndex, taken);
  return { ...plan, why, suggestedIndex };
}

const advice = "; to examine fewer rows, run: ";

/** For a filter that must be corrected first. */
export function withoutAdvice<Plan extends { readonly why: string; readonly suggestedIndex?: unknown }>(
  plan: Plan,
): Plan {
  const { suggestedIndex, ...rest } = plan;
  return suggestedIndex === undefined ? plan : ({ ...rest, why: plan.why.split(advice)[0] } as Plan);
}

/** Whether the index can be created, and would end the advice. */
function wouldServe(table: IndexedTable, suggested: SuggestedIndex, filter?: Filter, order?: Order): boolean {
  const { indexes = [] } = table;
  const fields = suggested.fields.map(parsePath).flatMap((parsed) => ("path" in parsed ? [parsed.path] : []));
  const isAlike = (other: IndexDef): boolean =>
    other.unique === undefined &&
    other.caseInsensitive === suggested.caseInsensitive &&
    JSON.stringify(other.fields) === JSON.stringify(fields);
  if (indexes.length >= limits.indexes || fields.length < suggested.fields.length || indexes.some(isAlike))
    return false;
  const all = [...declared(table), { ...suggested, id: 0, name: "", fields, entersLists: true as const }];
  return planOf({ ...table, indexes: all }, all, filter, order).suggestedIndex === undefined;
}

/** Whether the filter treats a list of this row as a single value. No index helps then, because the row cannot match. */
export function runsIntoList(filter: Filter, document: Document): boolean {
  if ("all" in filter) return filter.all.some((part) => runsIntoList(part, document));
  if (filter.op === "not" || filter.op === "tenant") return false;
  const list = listOnPath(document, filter.field);
  if (list === undefined) return false;
  return list.length < filter.field.length || !["some", "every", "contains", "icontains", "exists"].includes(filter.op);
}

function planOf(table: IndexedTable, ready: readonly IndexDef[], filter?: Filter, order?: Order): ReadPlan {
  if (order !== undefined) return explainOrder(table, ready, filter, order);
  if (filter === undefined)
    return { indexes: [], why: "there is no filter: the rows are read in the order of their keys" };
  const plan = explainFilter(table, ready, filter);
  const suggestedIndex = planLookups(filter, declared(table)) === undefined ? suggestForFilter(filter) : undefined;
  return suggestedIndex === undefined ? plan : { ...plan, suggestedIndex };
}

function explainFilter(table: IndexedTable, ready: readonly IndexDef[], filter: Filter): ReadPlan {
  const lookups = planLookups(filter, ready);
  if (lookups !== undefined) {
    const indexes = [...new Set(lookups.map(({ index }) => index.name))];
    return { indexes, why: `the filter is looked up in ${describeLookups(lookups)}` };
  }
  return { indexes: [], why: `all rows are read: ${whyNoLookup(table, filter)}` };
}

function whyNoLookup(table: IndexedTable, filter: Filter): string {
  const coming = planLookups(filter, declared(table));
  if (coming !== undefined) return `${describeLookups(coming)} matches the filter but is still being built`;
  const those = (table.indexes ?? []).map(({ name, fields }) => `${name} (${fields.map(pathText).join(", ")})`);
  if (those.length === 0) return `table ${table.name} has no index`;
  const renewed = planLookups(
    filter,
    declared(table).map((index) => ({ ...index, entersLists: true })),
  );
  if (renewed !== undefined)
    return `${describeLookups(renewed)} has no entries for the objects of a list, because it is unique or was created before cluster version 4`;
  const hint = conditionsIn(filter).some(ignoresCase) ? "; ieq and iprefix need a case-insensitive index" : "";
  return `no index begins with a field that the filter fixes or bounds; there are ${those.join(", ")}${hint}`;
}

function explainOrder(
  table: IndexedTable,
  ready: readonly IndexDef[],
  filter: Filter | undefined,
  order: Order,
): ReadPlan {
  const plan = planOrder(order, filter, ready);
  const { indexes, why } = plan === undefined ? explainSort(table, ready, filter, order) : explainWalk(plan, order);
  const best = planOrder(order, filter, declared(table));
  if (best !== undefined && best.index !== plan?.index)
    return { indexes, why: `${why}; index ${best.index.name} has this order but is still being built` };
  const suggestedIndex = suggestForOrder(filter, order);
  if (plan !== undefined && plan.fixedFields + plan.levels.length >= suggestedIndex.fields.length)
    return { indexes, why };
  return { indexes, why, suggestedIndex };
}

function explainWalk({ index, fixedFields, levels }: OrderPlan, order: Order): ReadPlan {
  const fixed = index.fields.slice(0, fixedFields).map(pathText).join(", ");
  const source = `index ${index.name}${fixed === "" ? "" : `, by the value of ${fixed}`}`;
  const rest = order.fields.slice(levels.length);
  const ties = rest.length === 0 ? "" : `, and all that are equal in it are read and sorted by ${namesOf(rest)}`;
  return { indexes: [index.name], why: `rows are read in the order of ${namesOf(levels)} from ${source}${ties}` };
}

function namesOf(fields: Order["fields"]): string {
  return fields.map(({ path }) => pathText(path)).join(", ");
}

function explainSort(
  table: IndexedTable,
  ready: readonly IndexDef[],
  filter: Filter | undefined,
  order: Order,
): ReadPlan {
  const { indexes, why } = filter === undefined ? { indexes: [], why: "" } : explainFilter(table, ready, filter);
  const source = indexes.length === 0 ? "all rows are read" : why;
  return { indexes, why: `${source}, and each fragment keeps its first rows by ${namesOf(order.fields)}` };
}

/** The fields that the filter fixes, followed by one that it bounds. */
function suggestForFilter(filter: Filter): SuggestedIndex | undefined {
  const candidates = [...new Map(conditionsIn(filter).map(({ path }) => [pathText(path), path]))].flatMap(
    ([field, path]) => {
      const collation = ignoresCaseOf(filter, field) && { caseInsensitive: true as const };
      const lookups = planLookups(filter, [{ id: 0, name: "", fields: [path], entersLists: true, ...collation }]);
      return lookups === undefined ? [] : { field, isFixed: lookups.every(({ spans }) => spans.length === 0) };
    },
  );
  const fixed = candidates.filter(({ isFixed }) => isFixed);
  const chosen = [...fixed, ...candidates.filter(({ isFixed }) => !isFixed).slice(0, 1)];
  const fields = chosen.slice(0, limits.indexFields).map(({ field }) => field);
  if (fields.length === 0) return undefined;
  return { fields, ...(fields.some((field) => ignoresCaseOf(filter, field)) && { caseInsensitive: true }) };
}

function suggestForOrder(filter: Filter | undefined, order: Order): SuggestedIndex {
  const ordered = [...new Set(order.fields.map(({ path }) => pathText(path)))];
  const paths = filter === undefined ? [] : fieldsOf(filter);
  const fixed = paths.filter((field) => fixedKey({ caseInsensitive: true }, filter, field) !== undefined);
  const leading = [...new Set(fixed.map(pathText))]
    .filter((field) => !ordered.includes(field))
    .slice(0, limits.indexFields - 1);
  const folds =
    order.fields.some(({ caseInsensitive }) => caseInsensitive) ||
    leading.some((field) => ignoresCaseOf(filter, field));
  return { fields: [...leading, ...ordered].slice(0, limits.indexFields), ...(folds && { caseInsensitive: true }) };
}

interface Condition {
  readonly op: Filter["op"];
  /** The field of an index that could serve it. */
  readonly path: FieldPath;
}

function conditionsIn(filter: Filter | undefined, within: FieldPath = []): readonly Condition[] {
  if (filter === undefined || filter.op === "not" || filter.op === "tenant" || filter.op === "every") return [];
  if ("all" in filter) return filter.all.flatMap((part) => conditionsIn(part, within));
  const path = [...within, ...filter.field];
  return filter.op === "some" ? conditionsIn(filter.of, path) : [{ op: filter.op, path }];
}

function ignoresCase({ op }: Condition): boolean {
  return op === "ieq" || op === "iprefix";
}

function ignoresCaseOf(filter: Filter | undefined, field: string): boolean {
  return conditionsIn(filter).some((condition) => ignoresCase(condition) && pathText(condition.path) === field);
}

/** A shell command that gives the index a name other than those `taken`. */
export function createIndexCommand(table: string, index: SuggestedIndex, taken: readonly string[] = []): string {
  const list = index.fields.map(fieldArgument).join(",");
  const quoted = /^[\p{L}\p{N}_.,-]+$/u.test(list) ? list : `'${list.replaceAll("'", "'\\''")}'`;
  const words = [table, indexNameOf(index, taken), quoted];
  return `foreshard index create ${words.join(" ")}${index.caseInsensitive ? " --case-insensitive" : ""}`;
}

export function indexNameOf({ fields, caseInsensitive }: SuggestedIndex, taken: readonly string[]): string {
  const text = fields.join("-");
  const whole = `by-${text.replace(/[^\w-]+/g, "-")}${caseInsensitive ? "-any-case" : ""}`;
  const room = limits.nameLength - 10;
  // Names in other scripts would all look alike.
  const sum = [...text].reduce((all, one) => (all * 31 + (one.codePointAt(0) ?? 0)) % 36 ** 4, 0).toString(36);
  const name =
    whole.length > room || /\P{ASCII}/u.test(text) ? `${whole.slice(0, room).replace(/-+$/, "")}-${sum}` : whole;
  for (let count = 1; ; count++) {
    const numbered = count === 1 ? name : `${name}-${count}`;
    if (!taken.includes(numbered)) return numbered;
  }
}

/** The command splits at commas, trims spaces and takes a leading hyphen for an option. Terminals hide control codes. */
function fieldArgument(field: string): string {
  const parsed = parsePath(field);
  if ("mistake" in parsed || !/^[-\s]|\s$|[,\p{Cc}\p{Cf}]/u.test(field)) return field;
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return exactPathText(parsed.path).replace(/[,\p{Cc}\p{Cf}]/gu, (one) => one.split("").map(escaped).join(""));
}

function declared({ indexes = [] }: IndexedTable): readonly IndexDef[] {
  return indexes.filter(({ refused }) => refused === undefined);
}

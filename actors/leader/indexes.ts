// Creates, drops and lists indexes. The leader only records their definitions; nodes build them (`index-builds.ts`).
// - A table-wide unique index on a single fragment prevents splits. With several fragments, or if it is `splittable`,
//   its values are stored in a hidden table that is created and dropped with the index.

import type { Done, IndexLine } from "../../src/api/protocol/admin.js";
import type { AdminRequest } from "../../src/api/protocol/admin-codec.js";
import { limits } from "../../src/base/config/limits.js";
import { type Fault, fail, fault, ok, type Result } from "../../src/base/kernel/fault.js";
import { quoted } from "../../src/base/kernel/quoted.js";
import { isName, partitionOfTable } from "../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import { tableNamed, userTableNamed } from "../../src/control/ledger/lookup.js";
import { unsupportedByCluster } from "../../src/control/ledger/node-versions.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { explainPlan } from "../../src/data/indexes/explain.js";
import { valueKeySchema } from "../../src/data/query/claims.js";
import { decodeOrderBy } from "../../src/data/query/decode-order.js";
import { filterIn } from "../../src/data/query/decode-parts.js";
import { needsExactForm, parsePath, pathText } from "../../src/data/query/path.js";
import type { FieldPath } from "../../src/data/query/query.js";
import type { IndexDef, TableDef, UniqueScope } from "../../src/data/table/table.js";
import type { Draft } from "./draft.js";
import {
  awaitsRebuild,
  awaitsValidation,
  buildNote,
  fragmentsOf,
  isUp,
  recordRebuild,
  reportsOn,
} from "./index-builds.js";
import type { LeaderState } from "./state.js";
import { makeTable } from "./tables.js";

type Explained = NonNullable<Done["explained"]>;
type Of<K extends AdminRequest["kind"]> = Extract<AdminRequest, { kind: K }>;

const usualFragments = 16;
const suffixLength = 6;
const utf8 = new TextEncoder();

export function createIndex(
  state: LeaderState,
  draft: Draft,
  request: Of<"createIndex">,
): Result<readonly LedgerEvent[]> {
  const { view } = draft;
  const table = userTableNamed(view, request.table);
  if (table === undefined) return unknownTable(request.table);
  if (!isName(request.name))
    return fail(
      "BAD_NAME",
      `an index name must start with a letter and have at most ${limits.nameLength} letters, digits, _ or -`,
    );
  const { caseInsensitive } = request;
  const fields = pathsIn(request.fields);
  if (!fields.ok) return fields;
  const unnamed = fields.value.some(needsExactForm)
    ? unsupportedByCluster(view, "exactPaths", "a path with a quoted name")
    : undefined;
  if (unnamed !== undefined) return unnamed;
  const kept = (table.indexes ?? []).filter((index) => index.refused === undefined || index.name !== request.name);
  const clash = kept.find((index) => index.name === request.name || isAlike(index, fields.value, request));
  if (clash !== undefined) {
    const isSame = clash.name === request.name && isAlike(clash, fields.value, request);
    return isSame ? ok([]) : { ok: false, fault: taken(table, clash, request.name) };
  }
  if (kept.length >= limits.indexes)
    return fail("NOT_POSSIBLE", `a table has at most ${limits.indexes} indexes; drop one first`, {
      limit: limits.indexes,
    });
  const why = request.unique === undefined ? undefined : cannotBeUnique(table, request.unique, request.name);
  if (why !== undefined) return { ok: false, fault: why };
  const lost = fragmentsOf(view, table).find(({ primary }) => !isUp(view, primary));
  if (lost !== undefined)
    return fail(
      "UNAVAILABLE",
      `index ${request.name} cannot be built while ${table.name}/${lost.id} is unavailable; start node ${lost.primary}`,
    );
  const index: IndexDef = {
    id: view.nextIndex.get(table.id) ?? 1,
    name: request.name,
    fields: fields.value,
    ...(caseInsensitive && { caseInsensitive }),
    unicode: true,
  };
  const failed = (table.indexes ?? []).filter((other) => !kept.includes(other));
  const create = (created: IndexDef): LedgerEvent[] => [
    ...failed.map(({ id }) => ({ kind: "indexDropped", table: table.id, index: id }) as const),
    { kind: "indexCreated", table: table.id, index: created },
  ];
  const entersLists = fields.value.some((path) => path.length > 1);
  if (request.unique === undefined) return ok(create({ ...index, ...(entersLists && { entersLists }) }));
  const unique = { ...index, unique: request.unique };
  const isLocal = request.unique === "partition" ? table.partitionSplits !== true : isOneFragment(view, table);
  if (isLocal && request.splittable !== true) return ok(create(unique));
  const tooNew = request.unique === "partition" && unsupportedByCluster(view, "partitionSplits", "a splittable index");
  if (tooNew) return tooNew;
  const made = tableOfValues(state, draft, table, index);
  if (!made.ok) return made;
  const { name: values, events } = made.value;
  return ok([...events, ...create({ ...unique, values })]);
}

/**
 * Creates the hidden table that stores a unique index. It starts with as many fragments as the indexed table, up to a
 * limit; the planner splits those that become hot.
 */
function tableOfValues(
  state: LeaderState,
  draft: Draft,
  table: TableDef,
  index: IndexDef,
): Result<{ readonly name: string; readonly events: readonly LedgerEvent[] }> {
  const { view } = draft;
  const name = nameForValues(state, view, `${table.name}--${index.name}`, index.id);
  const fragments = Math.min(usualFragments, view.order.get(table.id)?.length ?? 1);
  const shape = { partitioning: "hash", key: valueKeySchema, splitAt: [], replicas: table.replicas } as const;
  const made = makeTable(state, draft, { kind: "createTable", name, fragments, ...shape }, table.name);
  return made.ok ? ok({ name, events: made.value }) : made;
}

/**
 * Chooses an unused name in this control partition for the hidden table of a unique index. It differs from that of any
 * dropped index of the table, because primaries recognise by this name whether a transaction maintains the current
 * index.
 */
export function nameForValues({ config, hash }: LeaderState, view: ClusterView, wanted: string, id: number): string {
  const tag = id === 1 ? "" : `_${id}`;
  const begin = wanted.slice(0, limits.nameLength - suffixLength - tag.length) + tag;
  for (let number = 0; ; number++) {
    const name = number === 0 ? begin : `${begin}-${number}`;
    const isOurs = partitionOfTable(hash.h32(utf8.encode(name)), config.partitions) === config.partition;
    if (isOurs && !view.tableIds.has(name)) return name;
  }
}

/** Drops the hidden tables that hold the unique values of these indexes. */
export function dropValues(view: ClusterView, indexes: readonly IndexDef[]): readonly LedgerEvent[] {
  return indexes.flatMap(({ values }) => {
    const table = values === undefined ? undefined : tableNamed(view, values);
    return table?.valuesOf === undefined ? [] : [{ kind: "tableDropped", table: table.id } as const];
  });
}

function isOneFragment({ order, splits, fragments }: ClusterView, { id }: TableDef): boolean {
  const count = order.get(id)?.length ?? 0;
  return count <= 1 && ![...splits.keys()].some((fragment) => fragments.get(fragment)?.table === id);
}

export function dropIndex(draft: Draft, { table: name, name: index }: Of<"dropIndex">): Result<readonly LedgerEvent[]> {
  const { view } = draft;
  const table = userTableNamed(view, name);
  if (table === undefined) return unknownTable(name);
  const indexes = table.indexes ?? [];
  const dropped = indexes.find((one) => one.name === index);
  if (dropped === undefined) {
    const others = indexes.map((one) => one.name).join(", ");
    return fail("NOT_FOUND", `table ${name} has no index ${quoted(index)}; it has ${others === "" ? "none" : others}`);
  }
  return ok([{ kind: "indexDropped", table: table.id, index: dropped.id }, ...dropValues(view, [dropped])]);
}

function pathsIn(fields: readonly string[]): Result<readonly FieldPath[]> {
  if (fields.length === 0 || fields.length > limits.indexFields)
    return fail("BAD_REQUEST", `an index must have 1 to ${limits.indexFields} fields`, { limit: limits.indexFields });
  const paths: FieldPath[] = [];
  for (const field of fields) {
    const parsed = parsePath(field);
    if ("mistake" in parsed) return fail("BAD_REQUEST", `the field ${quoted(field)} ${parsed.mistake}`);
    paths.push(parsed.path);
  }
  return new Set(fields).size === fields.length
    ? ok(paths)
    : fail("BAD_REQUEST", "an index cannot contain the same field twice");
}

function isAlike(index: IndexDef, fields: readonly FieldPath[], request: Of<"createIndex">): boolean {
  if (index.unique !== request.unique || index.caseInsensitive !== request.caseInsensitive) return false;
  return index.fields.map(pathText).join("\n") === fields.map(pathText).join("\n");
}

function taken(table: TableDef, index: IndexDef, name: string): Fault {
  const on = index.fields.map(pathText).join(", ") + (index.caseInsensitive ? " (case-insensitive)" : "");
  return index.name === name
    ? fault(
        "EXISTS",
        `table ${table.name} has an index ${name} already, on ${on}; drop it first, or choose another name`,
      )
    : fault(
        "EXISTS",
        `index ${index.name} of table ${table.name} already covers ${on}; use that index, or drop it first`,
      );
}

/** Rejects a uniqueness constraint that cannot be enforced. */
function cannotBeUnique(table: TableDef, scope: UniqueScope, name: string): Fault | undefined {
  if (scope === "table") return undefined;
  if (table.partitioning === "hash" && table.key.sort !== undefined) return undefined;
  return fault(
    "NOT_POSSIBLE",
    `index ${name} cannot be unique within a partition key: that needs a hash table with a sort key`,
  );
}

/** Returns an error if a unique index prevents splitting the table. */
export function splitRestriction({ indexes = [], name }: TableDef): Fault | undefined {
  const index = indexes.find(
    ({ unique, values, refused }) => unique === "table" && values === undefined && refused === undefined,
  );
  if (index === undefined) return undefined;
  return fault(
    "NOT_POSSIBLE",
    `index ${index.name} of table ${name} is unique among all rows and was created for a single fragment; drop the index, split the fragment, and create the index again`,
  );
}

/** Records the validations and rebuilds that have ended. */
export function recordUnique(state: LeaderState, draft: Draft, wallMs: number): void {
  for (const table of [...draft.view.tables.values()])
    for (const index of table.indexes ?? []) {
      if (awaitsValidation(index)) recordValidation(state, draft, table, index);
      else if (awaitsRebuild(index)) recordRebuild(state, draft, table, index, wallMs);
    }
}

function recordValidation(state: LeaderState, draft: Draft, table: TableDef, index: IndexDef): void {
  const found = reportsOn(state, draft.view, table, index).map(({ status }) => status);
  const refused = found.find((one) => one?.clash !== undefined)?.clash;
  if (refused === undefined && !found.every((one) => one?.isWhole === true)) return;
  const outcome = refused === undefined ? {} : { duplicate: refused };
  draft.emit({ kind: "indexValidated", table: table.id, index: index.id, ...outcome });
  if (refused !== undefined) for (const event of dropValues(draft.view, [index])) draft.emit(event);
}

/** Lists a table's indexes and their build progress. */
export function indexLines(
  { tail, sessions }: LeaderState,
  { table: name }: Of<"listIndexes">,
): Result<readonly IndexLine[]> {
  const { view } = tail;
  const table = userTableNamed(view, name);
  if (table === undefined) return unknownTable(name);
  const primaries = (view.order.get(table.id) ?? []).flatMap((id) => {
    const fragment = view.fragments.get(id);
    return fragment === undefined ? [] : [sessions.status(fragment.primary, id)];
  });
  return ok(
    (table.indexes ?? []).map((index) => {
      const own = primaries.map((status) => status?.indexes?.find((one) => one.index === index.id));
      const isReady =
        own.every((one) => one?.isWhole === true) && (index.unique === undefined || index.enforced === true);
      const { refused, unique, caseInsensitive } = index;
      const why = refused ?? buildNote({ sessions }, view, table, index);
      return {
        ...{ table: name, name: index.name, fields: index.fields.map(pathText), unique: unique ?? null },
        ...(caseInsensitive && { caseInsensitive }),
        state: refused === undefined ? (isReady ? "ready" : "building") : "refused",
        rows: own.reduce((sum, one) => sum + (one?.rows ?? 0), 0),
        totalRows: primaries.reduce((sum, status) => sum + Math.max(0, status?.rows ?? 0), 0),
        ...(why === undefined ? {} : { why }),
      };
    }),
  );
}

/** Explains how a scan or aggregate with this filter and order would run. */
export function explainRead(state: LeaderState, request: Of<"explainRead">): Result<Explained> {
  const table = userTableNamed(state.tail.view, request.table);
  if (table === undefined) return unknownTable(request.table);
  const lines = indexLines(state, { kind: "listIndexes", table: table.name });
  if (!lines.ok) return lines;
  const filter = filterIn(request.filter ?? undefined);
  if (!filter.ok) return filter;
  const order = decodeOrderBy(request.orderBy ?? undefined);
  if (!order.ok) return order;
  const ready = (table.indexes ?? []).filter((_, at) => lines.value[at]?.state === "ready");
  return ok(explainPlan(table, ready, filter.value, order.value?.order));
}

function unknownTable(name: string): { ok: false; fault: Fault } {
  return fail("UNKNOWN_TABLE", `there is no table ${quoted(name)}`);
}

// Queries of a given size. Their table has more rows than any query may return, numbered from 0 in the field `n`.

import type { AggregateOptions, Filter, PageOptions } from "../../../cluster/client/index.js";
import { limits } from "../../../src/base/config/limits.js";
import { subjects } from "../../../src/base/names/subjects.js";
import type { Attempt, Boundary, Probe } from "./boundary.js";
import { canonical, noContents } from "./documents.js";
import { nested, times } from "./sequences.js";
import { deadline } from "./testbed.js";
import type { TrackedTable } from "./tracked-table.js";
import { expectEqual, expectRows, type StoredRow } from "./verdicts.js";

const rowCount = Math.max(limits.scanLimit, limits.groups) + 1;
const count = [{ fn: "count", as: "rows" }] as const;

export function fillForQueries(table: TrackedTable): Promise<void> {
  return table.putAll(times(rowCount, (n) => table.row(noContents, { n })));
}

function query(way: string, attempt: Attempt): Boundary {
  return { group: "queries", attempts: { [way]: attempt } };
}

async function page({ table, client }: Probe, options: PageOptions) {
  return (await table.read((rows) => rows.page({ ...options, ...deadline }), client)).rows;
}

async function aggregate({ table, client }: Probe, options: AggregateOptions): Promise<readonly object[]> {
  return (await table.read((rows) => rows.aggregate({ ...options, ...deadline }), client)).groups;
}

async function expectMatches(probe: Probe, filter: Filter, below: number): Promise<void> {
  const expected = [...probe.table.rows.values()].filter(({ doc }) => Number(doc.n) < below);
  expectRows(probe.table.name, await page(probe, { filter }), expected);
}

async function expectGroups(probe: Probe, groupBy: readonly string[], groups: number): Promise<void> {
  const found = await aggregate(probe, { aggregates: count, groupBy, filter: { n: { lt: groups } } });
  expectEqual("the number of groups", found.length, groups);
}

async function watch({ bed, table }: Probe, options: { readonly limit: number; readonly waitMs?: number }) {
  const body = { cursor: table.position.cursor, ...options, ...deadline };
  const { changes } = await bed.retry(() => bed.request(subjects.query(table.name, "watch"), body));
  if (!Array.isArray(changes)) throw new Error("the reply has no list of changes");
  expectStored(table, changes);
}

function expectStored(table: TrackedTable, rows: readonly StoredRow[]): void {
  expectRows(
    table.name,
    rows,
    rows.flatMap(({ key }) => table.rows.get(canonical(key)) ?? []),
  );
}

function paths(size: number): string[] {
  return [...times(size - 1, (index) => `absent${index}`), "n"];
}

export const queryLimits = {
  getManyKeys: query("getMany", async ({ table, client }, size) => {
    const wanted = [...table.rows.values()].slice(0, size);
    const found = await table.read(
      (rows) =>
        rows.getMany(
          wanted.map(({ key }) => key),
          deadline,
        ),
      client,
    );
    expectRows(
      table.name,
      found.flatMap((row) => row ?? []),
      wanted,
    );
  }),
  scanLimit: query("scan", async (probe, limit) => {
    // The size of the reply may end the page early.
    const rows = await page(probe, { limit });
    if (rows.length === 0 || rows.length > limit) throw new Error(`the page has ${rows.length} rows`);
    expectStored(probe.table, rows);
  }),
  // In both filters, the condition counts as one.
  filterDepth: query("scan", (probe, size) =>
    expectMatches(
      probe,
      nested<Filter>(size - 1, { n: { lt: 5 } }, (inner) => ({ $and: [inner] })),
      5,
    ),
  ),
  filterNodes: query("scan", (probe, size) => expectMatches(probe, { n: { in: times(size - 1, (n) => n) } }, size - 1)),
  projectionFields: query("scan", async (probe, size) => {
    const rows = await page(probe, { fields: paths(size), filter: { n: 7 } });
    expectEqual(
      "the result",
      rows.map(({ doc }) => doc),
      [{ n: 7 }],
    );
  }),
  aggregates: query("aggregate", async (probe, size) => {
    const aggregates = times(size, (index) => ({ fn: "sum", field: "n", as: `sum${index}` }) as const);
    const [group = {}] = await aggregate(probe, { aggregates, filter: { n: { le: 4 } } });
    expectEqual(
      "the sums",
      aggregates.map(({ as }) => Reflect.get(group, as)),
      times(size, () => 10),
    );
  }),
  groupByFields: query("aggregate", (probe, size) => expectGroups(probe, paths(size), 5)),
  orderByFields: query("scan", async (probe, size) => {
    const rows = await page(probe, { orderBy: paths(size).map((field) => ({ field })), filter: { n: { lt: 3 } } });
    expectEqual(
      "the order",
      rows.map(({ doc }) => doc.n),
      [0, 1, 2],
    );
  }),
  groups: query("aggregate", (probe, size) => expectGroups(probe, ["n"], size)),
  watchChanges: query("watch", (probe, limit) => watch(probe, { limit })),
  watchWaitMs: query("watch", (probe, waitMs) => watch(probe, { limit: 1, waitMs })),
} as const satisfies Record<string, Boundary>;

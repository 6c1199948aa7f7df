// Creates and drops tables, indexes and JSON Schemas under load, and verifies the indexes once the load has stopped.

import { setTimeout as sleep } from "node:timers/promises";
import type { Random } from "../../../src/base/kernel/random.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { type Filter, matches, valuesOf } from "./model.js";
import { asFault, never, type Run } from "./run.js";
import { droppedTable, keyText, pick, type TestTable } from "./scenario.js";
import { uniqueFields } from "./steps.js";

const buildTimeoutMs = 60_000;

export async function createTable(run: Run, table: TestTable): Promise<void> {
  await run.administer(() => run.db.admin.createTable({ ...table.definition, ifAbsent: true }));
  if (table.definition.ttlMs !== undefined) run.defaultTtlMs.set(table.id, table.definition.ttlMs);
}

/** Drops the table under running requests. It is recreated after they end, so each belongs to one generation. */
export async function recreateRepeatedly(run: Run, table: TestTable, onCreated: () => Promise<void>): Promise<void> {
  const random = run.random.fork("drop");
  while (await run.pause(random, run.env.operatorMs * 2)) {
    const startMs = run.now();
    table.isOpen = false;
    run.env.log(() => `dropping ${table.id}`);
    await run.administer(() => run.db.admin.dropTable(table.name), "UNKNOWN_TABLE");
    run.overlaps.record("drop", [table.name], run.since(startMs));
    while (table.users > 0 || run.now() < table.unsettledUntilMs) await sleep(50);
    table.generation++;
    await createTable(run, table);
    await onCreated();
    run.env.log(() => `created ${table.id}`);
    table.isOpen = true;
  }
}

/** Creates an index on `field` at a random time, and in some runs drops and creates it again and again. */
export async function maintainIndex(run: Run, table: TestTable, field: string, isUnique: boolean): Promise<void> {
  const random = run.random.fork(`index ${table.name} ${field}`);
  if (random.next() < 0.25) return;
  while (await run.pause(random, run.env.operatorMs * pick(random, [0.1, 1, 2]))) {
    if (!table.isOpen) continue;
    const startMs = run.now();
    await run
      .using([table], () => indexLifetime(run, table, field, isUnique, random))
      .catch((error: unknown) => {
        const isDisturbed = !table.isOpen || startMs < run.healthySinceMs;
        const { code } = asFault(error);
        // A unique index is rejected while its table is being split or merged.
        if (code !== "NOT_POSSIBLE" && !(isDisturbed && code === "UNKNOWN_TABLE")) throw error;
      });
  }
}

async function indexLifetime(
  run: Run,
  table: TestTable,
  field: string,
  isUnique: boolean,
  random: Random,
): Promise<void> {
  const name = `by-${field}`;
  const perPartition = table.hasSortKey && table.definition.partitioning !== "range" && field === "nick";
  const possible = { startMs: run.now(), endMs: never };
  const sure = { startMs: never, endMs: never };
  if (isUnique) run.unique.push({ table: table.id, field, perPartition, possible, sure });
  const body = { table: table.name, name, fields: [field], unique: isUnique && (perPartition ? "partition" : true) };
  await run.administer(() => run.env.request(subjects.cluster("createIndex"), body));
  const isReady = await awaitBuild(run, table, name);
  run.env.log(() => `index ${name} of ${table.id} is ${isReady ? "ready" : "not ready"}`);
  if (isReady) sure.startMs = run.now();
  const dropMs = run.now() + run.env.operatorMs * (isReady ? pick(random, [2, 5, never, never]) : random.next() * 2);
  while (run.now() < dropMs && table.isOpen && !run.isStopping) await sleep(100);
  if (isReady) run.overlaps.record(isUnique ? "unique" : "index", [table.name], run.since(possible.startMs));
  if (run.isStopping || !table.isOpen) return;
  sure.endMs = run.now();
  run.env.log(() => `dropping index ${name} of ${table.id}`);
  await run.administer(() => run.db.admin.dropIndex(table.name, name), "NOT_FOUND");
  possible.endMs = run.now() + run.env.maxDelayMs;
  // Wait for lagging routers, which would mistake the dropped index for its successor and report it as ready.
  if (sure.endMs < run.healthySinceMs) await sleep(run.env.maxDelayMs);
}

async function awaitBuild(run: Run, table: TestTable, name: string): Promise<boolean> {
  for (const startMs = run.now(); table.isOpen; await sleep(200)) {
    const index = (await run.retry(() => run.db.cluster.indexes(table.name))).find((one) => one.name === name);
    if (index !== undefined && index.state !== "building") return index.state === "ready";
    if (run.now() > Math.max(startMs, run.healthySinceMs) + buildTimeoutMs)
      throw new Error(`index ${name} of ${table.id} is never built: ${JSON.stringify(index)}`);
  }
  return false;
}

/**
 * Checks, after writes have stopped, that filtered scans and aggregates agree with a full scan and that no unique value
 * occurs twice.
 */
export async function checkIndexes(run: Run, table: TestTable): Promise<void> {
  const rows = await run.scan(table.name);
  for (const { table: id, field, perPartition, sure } of run.unique) {
    if (id !== table.id || sure.startMs === never || sure.endMs !== never) continue;
    const values = rows.flatMap(({ key, doc }) =>
      [...new Set(valuesOf(doc, field))].map((value) => `${perPartition ? [key].flat()[0] : ""} ${value}`),
    );
    run.expect(
      "indexes",
      new Set(values).size === values.length,
      () => `duplicate ${field} in ${id}: ${values.sort()}`,
    );
  }
  const byValue = rows.flatMap(({ doc }) =>
    uniqueFields.flatMap((field) => (typeof doc[field] === "string" ? [{ [field]: doc[field] }] : [])),
  );
  for (const filter of [{}, { flag: true }, { n: 1 }, ...byValue] as Filter[]) {
    const expected = rows.filter(({ doc }) => matches(doc, filter)).map(({ key }) => keyText(key));
    const found = (await run.scan(table.name, filter)).map(({ key }) => keyText(key));
    const aggregates = [{ fn: "count", as: "rows" }] as const;
    const { groups } = await run.retry(() => run.db.table(table.name).aggregate({ filter, aggregates }));
    const count = groups[0]?.rows ?? 0;
    run.expect(
      "indexes",
      String(found) === String(expected) && count === expected.length,
      () => `${JSON.stringify(filter)} in ${table.id} finds [${found}] and counts ${count}, expected [${expected}]`,
    );
  }
}

/** Sets and removes JSON Schemas. Older rows violate them, so backups must restore such rows too. */
export async function setSchemasRepeatedly(run: Run): Promise<void> {
  const random = run.random.fork("schemas");
  const tables = run.tables.filter(({ name }) => name !== droppedTable);
  while (await run.pause(random, run.env.operatorMs / 2)) await schemaLifetime(run, pick(random, tables), random);
}

async function schemaLifetime(run: Run, { id, name }: TestTable, random: Random): Promise<void> {
  const maximum = 2 + random.below(4);
  const possible = { startMs: run.now(), endMs: never };
  const sure = { startMs: never, endMs: never };
  run.schemas.push({ table: id, field: "n", maximum, possible, sure });
  run.env.log(() => `the schema of ${id} limits n to ${maximum}`);
  const schema = { type: "object", properties: { n: { type: "integer", maximum } } };
  await run.administer(async () => {
    const { violations = [] } = await run.db.admin.alterTable({ name, schema });
    const isRight = violations.every(({ field }) => field === "n");
    run.expect("alterations", isRight, () => `${id} has the violations ${JSON.stringify(violations)}`, 0);
  });
  sure.startMs = run.now();
  await run.pause(random, run.env.operatorMs * 2);
  run.overlaps.record("schema", [name], run.since(sure.startMs));
  if (run.isStopping) return;
  sure.endMs = run.now();
  await run.administer(() => run.db.admin.alterTable({ name, schema: null }));
  possible.endMs = run.now();
  // The network may still deliver a duplicate of the request, which would remove the next schema.
  await sleep(run.env.maxDelayMs);
}

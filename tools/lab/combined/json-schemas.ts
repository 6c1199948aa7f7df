// Sets and removes JSON Schemas under load. Older rows violate them, so backups must restore such rows too.

import { setTimeout as sleep } from "node:timers/promises";
import type { Random } from "../../../src/base/kernel/random.js";
import { never, type Run } from "./run.js";
import { droppedTable, pick, type TestTable } from "./scenario.js";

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

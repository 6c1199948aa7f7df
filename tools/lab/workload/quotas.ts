// Sets a row quota for a tenant under load, and checks that it is exact once the load has stopped.

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cluster/nats-server/until.js";
import { asFault, never, type Run } from "./run.js";
import { pick, type Tenant } from "./scenario.js";

/** Expired rows count until they are deleted. */
const countTimeoutMs = 30_000;
const freeRows = 3;

export async function setRowQuota(run: Run, tenant: Tenant): Promise<void> {
  const random = run.random.fork(`quota ${tenant.name}`);
  await run.pause(random, run.env.operatorMs * pick(random, [0, 2]));
  const share = pick(random, [0.5, 0.8, 10]);
  const maxRows = Math.ceil(tenant.keys.length * run.tables.length * share);
  const names = run.tables.map(({ name }) => name);
  const possible = { startMs: run.now(), endMs: never };
  const sure = { startMs: never, endMs: never };
  tenant.quotas.push({ tables: names, maxRows, possible, sure });
  const keys = names.map((name) => `${name}:${tenant.name}/*`);
  const set = async (): Promise<void> => {
    const { isCounted } = await run.db.admin.setQuota({ group: tenant.name, rows: maxRows, keys });
    if (isCounted && !run.has("faults") && !run.has("drop")) sure.startMs = run.now();
  };
  for (let isSet = false; !isSet; await sleep(300))
    isSet = await run.administer(set, "NOT_FOUND").then(
      () => true,
      (error: unknown) => {
        if (asFault(error).code === "UNKNOWN_TABLE" && run.has("drop")) return false;
        throw error;
      },
    );
  run.overlaps.record("rowQuota", names, possible);
}

/**
 * Checks that usage equals the row count and that exactly the remaining allowance can be inserted. The inserted keys
 * are not part of the reference model.
 */
export async function checkQuota(run: Run, { name: group }: Tenant): Promise<void> {
  const { db, tables, random } = run;
  let stored = 0;
  for (const { name } of tables) stored += (await run.scan(name, { tenant: group })).length;
  let used: number | undefined;
  const isExact = async (): Promise<boolean> => {
    used = (await run.retry(() => db.cluster.quotas())).find((quota) => quota.group === group)?.rows.used;
    return used === stored;
  };
  run.expect("quotas", await until(isExact, countTimeoutMs, 500), () => `${group} has ${stored} rows, counted ${used}`);
  if (used !== stored) return;
  await run.retry(() => db.admin.setQuota({ group, rows: stored + freeRows }));
  for (let added = 0; added <= freeRows; added++) {
    const table = pick(random, tables);
    const key = `${group}/${added}/extra`;
    const outcome = await db
      .table(table.name)
      .insert(table.key(key), { mail: key }, { expiresAt: null, deadlineMs: 20_000 })
      .then(
        () => "ok",
        (error: unknown) => `${asFault(error).code} ${asFault(error).message}`,
      );
    const isRight = outcome.startsWith(added < freeRows ? "ok" : "NOT_POSSIBLE");
    run.expect("quotas", isRight, () => `${group} had room for ${freeRows - added} rows; an insert gave ${outcome}`);
  }
}

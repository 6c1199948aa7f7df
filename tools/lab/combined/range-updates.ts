// Updates ranges under load, and resumes them with the same request id after every temporary error.
// In the model, a finished range update changes each row of the range at one instant, if the row matches at that instant.

import type { Client } from "../../../cluster/client/index.js";
import type { Random } from "../../../src/base/kernel/random.js";
import { select } from "./range-deletes.js";
import { asFault, type Run } from "./run.js";
import { pick, readOnlyTable, type TestTable } from "./scenario.js";

export async function updateRepeatedly(run: Run): Promise<void> {
  const random = run.random.fork("range updates");
  const user = run.has("roles") ? "restricted" : undefined;
  const kind = pick(random, ["library", "plain"] as const);
  const { client } = await run.retry(() => run.env.connect(kind, user));
  for (let round = 1; await run.pause(random, run.env.operatorMs); round++) {
    const open = run.tables.filter(({ name, isOpen }) => isOpen && (user === undefined || name !== readOnlyTable));
    const table = pick(random, open);
    await run.using([table], () => updateOnce(run, client, table, `${kind}-${round} updateRange`, random));
  }
  await client.close();
}

async function updateOnce(run: Run, client: Client, table: TestTable, label: string, random: Random): Promise<void> {
  const small = run.tenants.filter(({ isBulk }) => !isBulk);
  const tenant = pick(random, small);
  const { range, keys, filter } = select(table, tenant, random);
  const change = { n: { add: 1 }, stamp: { set: label } };
  // A low rate makes each row a step of its own.
  const options = { ...range, change, requestId: label, rowsPerSecond: pick(random, [4, 1000]) };
  const startMs = run.now();
  let endMs: number;
  let outcome = "ok";
  try {
    const send = () => client.table(table.name).updateRange({ ...options, deadlineMs: pick(random, [300, 3000]) });
    const { updated } = await run.retry(send);
    endMs = run.now();
    run.expect("model", updated <= keys.length, () => `${label} updated ${updated} of ${keys.length} rows`);
    run.overlaps.record("updateRange", [table.name], { startMs, endMs });
  } catch (thrown) {
    const { code, message } = asFault(thrown);
    const isDisturbed = startMs < run.healthySinceMs || !table.isOpen;
    const isExpected =
      (code === "BAD_DOCUMENT" && run.has("schema")) ||
      // While a unique index is being built, a row that has a duplicate cannot be written.
      (code === "EXISTS" && run.has("unique")) ||
      (code === "UNKNOWN_TABLE" && isDisturbed);
    run.expect("errors", isExpected, () => `${label} failed with ${code}: ${message}`);
    outcome = "unknown";
    endMs = run.now() + run.env.maxDelayMs;
  }
  table.unsettledUntilMs = Math.max(table.unsettledUntilMs, run.now() + run.env.maxDelayMs);
  for (const key of keys) {
    const steps = [{ table: table.id, key, op: "change", change, if: filter, skipsMismatch: true } as const];
    run.record(tenant, { label, startMs, endMs, reads: [], steps, outcome });
  }
}

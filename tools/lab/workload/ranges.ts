// Deletes and updates ranges under load, through the library and as plain requests.
// A range delete is not atomic and deletes each key at most once. In the model it is therefore a conditional delete
// of each row that may or may not happen, and a row that nobody else wrote must be gone afterwards.

import type { Client, DeleteRangeOptions, FaultError } from "../../../cluster/client/index.js";
import type { Random } from "../../../src/base/kernel/random.js";
import { type Filter, type Interval, overlaps } from "./model.js";
import { asFault, type Run } from "./run.js";
import { pick, readOnlyTable, type Tenant, type TestTable } from "./scenario.js";

interface Selection {
  readonly range: DeleteRangeOptions;
  /** The keys in the range, and the condition on their documents. */
  readonly keys: readonly string[];
  readonly filter: Filter;
}

interface Completed extends Selection, Interval {
  readonly label: string;
  readonly tenant: Tenant;
  readonly table: string;
}

const healthyDeadlineMs = 20_000;

export class RangeDeletes {
  private readonly completed: Completed[] = [];

  constructor(private readonly run: Run) {}

  async deleteRepeatedly(): Promise<void> {
    const { run } = this;
    const random = run.random.fork("range deletes");
    const user = run.has("roles") ? "restricted" : undefined;
    const kind = pick(random, ["library", "plain"] as const);
    const { client } = await run.retry(() => run.env.connect(kind, user));
    for (let round = 1; await run.pause(random, run.env.operatorMs); round++) {
      const open = run.tables.filter(({ name, isOpen }) => isOpen && (user === undefined || name !== readOnlyTable));
      const table = pick(random, open);
      await run.using([table], () => this.deleteOnce(client, table, `${kind}-${round} deleteRange`, random));
    }
    await client.close();
  }

  /** Call after all other writes have been recorded. */
  recordResults(): void {
    for (const { tenant, table, keys, filter, label, startMs, endMs } of this.completed) {
      const written = tenant.history
        .filter((other) => other.label !== label && overlaps(other, { startMs, endMs }))
        .flatMap(({ steps }) => steps.filter((step) => step.table === table).map(({ key }) => key));
      const reads = keys.filter((key) => !written.includes(key)).map((key) => ({ table, key, row: null, filter }));
      this.run.recordEach(tenant, reads, { label, startMs, endMs });
    }
  }

  private async deleteOnce(client: Client, table: TestTable, label: string, random: Random): Promise<void> {
    const { run } = this;
    const small = run.tenants.filter(({ isBulk }) => !isBulk);
    const tenant = pick(random, small);
    const selection = select(table, tenant, random);
    const { range, keys, filter } = selection;
    const startMs = run.now();
    const deadlineMs = startMs >= run.healthySinceMs ? healthyDeadlineMs : pick(random, [500, 3000]);
    let endMs: number;
    try {
      const { deleted } = await client.table(table.name).deleteRange({ ...range, deadlineMs });
      endMs = run.now();
      run.expect("model", deleted <= keys.length, () => `${label} deleted ${deleted} of ${keys.length} rows`);
      run.overlaps.record("deleteRange", [table.name], { startMs, endMs });
      this.completed.push({ ...selection, label, tenant, table: table.id, startMs, endMs });
    } catch (thrown) {
      const error = asFault(thrown);
      const isAllowed = isExpected(error, startMs < run.healthySinceMs || !table.isOpen);
      run.expect("errors", isAllowed, () => `${label} failed with ${error.code}: ${error.message}`);
      if (error.retry === "yes") return;
      endMs = run.now() + run.env.maxDelayMs;
      table.unsettledUntilMs = Math.max(table.unsettledUntilMs, endMs);
    }
    for (const key of keys) {
      const steps = [{ table: table.id, key, op: "delete", if: filter } as const];
      run.record(tenant, { label, startMs, endMs, reads: [], steps, outcome: "unknown" });
    }
  }
}

/** Selects rows of one tenant, in one of the ways that the table allows. */
function select({ definition, hasSortKey }: TestTable, { name, keys }: Tenant, random: Random): Selection {
  const filter = pick<Filter>(random, [{}, {}, { flag: true }, { n: random.below(5) }]);
  const partition = `${name}/${random.below(3)}`;
  const inPartition = keys.filter((key) => key.startsWith(`${partition}/`));
  const ofTenant = { ...filter, tenant: name };
  const choices: Selection[] = [{ range: { filter: ofTenant }, keys, filter: ofTenant }];
  if (hasSortKey) choices.push({ range: { partition, filter }, keys: inPartition, filter });
  if (definition.partitioning === "range")
    choices.push({ range: { prefix: partition, filter }, keys: inPartition, filter });
  return pick(random, choices);
}

function isExpected({ code, retry, detail }: FaultError, isDisturbed: boolean): boolean {
  if (code === "OVERLOADED" || detail.cause === "OVERLOADED") return true;
  return isDisturbed && code !== "INTERNAL" && (retry !== "no" || code === "UNKNOWN_TABLE");
}

/**
 * Updates ranges, and resumes them with the same request id after every temporary error. In the model, a finished
 * range update changes each row of the range at one instant, if the row matches at that instant.
 */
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

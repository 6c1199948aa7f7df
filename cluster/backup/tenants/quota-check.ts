// Checks before a bulk write that its result fits into the quotas.

import { byteText } from "../../../src/base/kernel/bytes.js";
import { fault } from "../../../src/base/kernel/fault.js";
import { withRetries } from "../../bulk/retry.js";
import type { CheckedRow, RowCheck } from "../../bulk/row-check.js";
import { type Client, FaultError, type Key, type Row, type Table, type TableInfo } from "../../client/index.js";
import type { CurrentQuota } from "../settings.js";
import { QuotaTally } from "../survey.js";

/** What the affected rows are charged now, and afterwards. */
export interface Charges {
  readonly before: QuotaTally;
  readonly after: QuotaTally;
}

/** Further keys are left to the cluster. */
const maxKeys = 1_000_000;
const keysPerRead = 100;

/** `writer` names the operation in the error. */
export function quotaError(quotas: readonly CurrentQuota[], charges: Charges, writer: string): FaultError | undefined {
  for (const { group, used, ...limits } of quotas)
    for (const amount of ["rows", "bytes"] as const) {
      const [now = 0, then = 0] = [charges.before, charges.after].map(({ usage }) => usage.get(group)?.[amount]);
      const needed = Math.max(now, used?.[amount] ?? 0) + then - now;
      const limit = limits[amount];
      if (limit === undefined || then <= now || needed <= limit) continue;
      const why = `the quota of ${group} allows ${limit} ${amount}, but ${writer} needs ${needed}`;
      return new FaultError(fault("NOT_POSSIBLE", `${why}: raise it with foreshard quota set ${group} --${amount} N`));
    }
  return undefined;
}

/** Collects the rows that are to be put into one table. */
export class PutCharges {
  private readonly quotas: readonly CurrentQuota[];
  private readonly seen: QuotaTally;
  private readonly count: (row: CheckedRow) => void;
  /** The last row of each key that a quota covers, by position. */
  private readonly rows = new Map<string, { readonly key: Key; readonly docBytes: number }>();

  constructor(
    private readonly table: TableInfo,
    quotas: readonly CurrentQuota[],
  ) {
    this.quotas = quotas.filter(({ rows, bytes }) => rows !== undefined || bytes !== undefined);
    this.seen = new QuotaTally(this.quotas);
    this.count = this.seen.counter(table.name, table);
  }

  add(row: CheckedRow): void {
    if (this.quotas.length === 0) return;
    this.seen.usage.clear();
    this.count(row);
    if (this.seen.usage.size === 0) return;
    const id = byteText(row.position);
    if (this.rows.size < maxKeys || this.rows.has(id)) this.rows.set(id, { key: row.key, docBytes: row.doc.length });
  }

  /** Reads the rows that would be replaced only if the quotas have no room otherwise. */
  async verify(client: Client, check: RowCheck, writer: string): Promise<void> {
    const { table, quotas } = this;
    const charges = { before: new QuotaTally(quotas), after: new QuotaTally(quotas) };
    const [before, after] = [charges.before.counter(table.name, table), charges.after.counter(table.name, table)];
    const zeros = new Uint8Array([...this.rows.values()].reduce((most, { docBytes }) => Math.max(most, docBytes), 0));
    for (const [id, { key, docBytes }] of this.rows)
      after({ number: 0, key, position: Buffer.from(id, "latin1"), doc: zeros.subarray(0, docBytes) });
    if (quotaError(quotas, charges, writer) === undefined) return;
    const keys = [...this.rows.values()].map(({ key }) => key);
    for (let at = 0; at < keys.length; at += keysPerRead)
      for (const row of await readRows(client.table(table.name), keys.slice(at, at + keysPerRead)))
        if (row !== null) before(check({ ...row, number: 0 }));
    const error = quotaError(quotas, charges, writer);
    if (error !== undefined) throw error;
  }
}

/** Halves a read whose rows do not fit into one reply. */
async function readRows(table: Table, keys: readonly Key[]): Promise<readonly (Row<object> | null)[]> {
  try {
    return await withRetries(() => table.getMany(keys));
  } catch (error) {
    if (!(error instanceof FaultError) || error.code !== "TOO_LARGE" || keys.length === 1) throw error;
    const half = Math.ceil(keys.length / 2);
    return [...(await readRows(table, keys.slice(0, half))), ...(await readRows(table, keys.slice(half)))];
  }
}

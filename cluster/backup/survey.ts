// Reads one table of a backup in full before anything is written. Verifies files and rows, detects unique index
// violations and computes quota usage.

import type { Hash } from "../../src/base/kernel/hash.js";
import { ownershipOf } from "../../src/control/quota/ownership.js";
import type { Quota } from "../../src/control/quota/quota.js";
import { type CheckedRow, createRowCheck } from "../bulk/row-check.js";
import { createSeenKeys } from "../bulk/seen-keys.js";
import { exceedsClaimLimit, type IndexShape, uniqueValuesOf } from "../bulk/unique-values.js";
import { Digest } from "./contents.js";
import { damaged } from "./faults.js";
import type { Usage } from "./quota-plan.js";
import type { SavedTable } from "./saved-table.js";
import type { TableOptions } from "./table-options.js";

export interface Survey {
  readonly rows: number;
  readonly digest: string;
  /** Rows expired according to the local clock. The restore itself uses the cluster's clock. */
  readonly expired: number;
  /** Maps the name of each violated index to a description of the violation. */
  readonly violations: ReadonlyMap<string, string>;
  /** A row has too many unique values to be inserted, so the indexes are built after the rows are written. */
  readonly defersIndexes: boolean;
  /** The backup holds the progress of range updates. */
  readonly hasUpdates: boolean;
}

/** Sums row usage per client group. */
export class QuotaTally {
  readonly usage = new Map<string, Usage>();

  constructor(private readonly quotas: readonly Quota[]) {}

  counter(name: string, table: TableOptions): (row: CheckedRow) => void {
    const ownership = ownershipOf(this.quotas, name, table);
    return ({ position, doc }) => {
      const group = ownership?.of(position);
      if (group === undefined) return;
      const { rows, bytes } = this.usage.get(group) ?? { rows: 0, bytes: 0 };
      this.usage.set(group, { rows: rows + 1, bytes: bytes + position.length + doc.length });
    };
  }
}

/** `onRow` is called for each row that has not expired. */
export async function surveyTable(
  { entry, options, expected, contents }: SavedTable & { readonly options: TableOptions },
  hash: Hash,
  onRow: (row: CheckedRow) => void,
): Promise<Survey> {
  const check = createRowCheck(options, hash, `the backup of ${entry.name}`);
  const violations = new Map<string, string>();
  const indexes = (entry.indexes ?? [])
    .filter(({ unique }) => unique !== null)
    .map((index) =>
      indexCheck(index, index.splittable ? Number.POSITIVE_INFINITY : options.fragments, hash, violations),
    );
  const digest = new Digest(hash);
  const nowMs = Date.now();
  const isOversized = exceedsClaimLimit(entry.indexes ?? []);
  let defersIndexes = false;
  let expired = 0;
  let invalid: unknown;
  let hasUpdates = false;
  const onUpdates = async (): Promise<void> => {
    hasUpdates = true;
  };
  for await (const block of contents(onUpdates))
    for (const record of block) {
      digest.add(record);
      try {
        const row = check({ ...record, number: digest.rows });
        defersIndexes ||= isOversized(row);
        if (record.expiresAt !== undefined && record.expiresAt.getTime() <= nowMs) expired++;
        else for (const visit of [onRow, ...indexes]) visit(row);
      } catch (error) {
        // Defer the error. File corruption is the likelier cause, and the checksum is verified only at the end.
        invalid ??= error;
      }
    }
  if (expected !== undefined && (digest.rows !== expected.rows || digest.text !== expected.digest))
    throw damaged(
      entry.name,
      `its files add up to ${digest.rows} rows with digest ${digest.text} instead of ${expected.rows} with ${expected.digest}`,
    );
  if (invalid !== undefined) throw invalid;
  return { rows: digest.rows, digest: digest.text, expired, violations, defersIndexes, hasUpdates };
}

/** Limit on the values tracked for one unique index; their hashes take 2 GiB. */
const maxValues = 2 ** 27;

function indexCheck(
  index: IndexShape,
  fragments: number,
  hash: Hash,
  violations: Map<string, string>,
): (row: CheckedRow) => void {
  const valuesOf = uniqueValuesOf(index, fragments);
  const seen = createSeenKeys(maxValues);
  return (row) => {
    if (violations.has(index.name)) return;
    const values = valuesOf(row);
    if (values.ok && !values.value.some((value) => seen.add(hash.h64(value)))) return;
    const why = values.ok ? `another row has the same ${index.fields.join(", ")}` : values.fault.message;
    violations.set(index.name, `row ${JSON.stringify(row.key)}: ${why}`);
  };
}

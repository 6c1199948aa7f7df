// Reads one table of a backup in full before anything is written. Verifies files and rows, detects unique index
// violations and computes quota usage.

import type { Hash } from "../../src/base/kernel/hash.js";
import { ownershipOf } from "../../src/control/quota/ownership.js";
import type { Quota } from "../../src/control/quota/quota.js";
import { allPositions } from "../bulk/files/fragments.js";
import { withWorkers } from "../bulk/files/workers.js";
import { type CheckedRow, createRowCheck } from "../bulk/row-check.js";
import { createSeenKeys } from "../bulk/seen-keys.js";
import { exceedsClaimLimit, type IndexShape, uniqueValuesOf } from "../bulk/unique-values.js";
import { countRows, withTable } from "./checkpoints/table.js";
import { Digest, type History } from "./contents.js";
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
  /** Of the keys and documents. An estimate for checkpoints. */
  readonly bytes: number;
}

/** Sums row usage per client group. */
export class QuotaTally {
  readonly usage = new Map<string, Usage>();

  constructor(readonly quotas: readonly Quota[]) {}

  add(group: string, more: Usage): void {
    const { rows, bytes } = this.usage.get(group) ?? { rows: 0, bytes: 0 };
    this.usage.set(group, { rows: rows + more.rows, bytes: bytes + more.bytes });
  }

  counter(name: string, table: TableOptions): (row: CheckedRow) => void {
    const ownership = ownershipOf(this.quotas, name, table);
    return ({ position, doc }) => {
      const group = ownership?.of(position);
      if (group !== undefined) this.add(group, { rows: 1, bytes: position.length + doc.length });
    };
  }
}

type Target = SavedTable & { readonly options: TableOptions };

export interface SurveyOptions {
  readonly hash: Hash;
  /** The tallies to add the rows to, each with the table's name in its quotas. */
  readonly tallies: readonly (readonly [QuotaTally, string])[];
  readonly signal?: AbortSignal | undefined;
  onProgress?(rows: number): void;
}

export async function surveyTable(target: Target, options: SurveyOptions): Promise<Survey> {
  const survey =
    target.files === undefined ? await surveyRows(target, options) : await surveyFiles(target, target.files, options);
  const { expected, entry } = target;
  if (expected !== undefined && (survey.rows !== expected.rows || survey.digest !== expected.digest))
    throw damaged(
      entry.name,
      `its files add up to ${survey.rows} rows with digest ${survey.digest} instead of ${expected.rows} with ${expected.digest}`,
    );
  return survey;
}

/** Decodes the rows of checkpoints only to check unique indexes. */
async function surveyFiles(
  target: Target,
  files: History,
  { hash, tallies, signal, onProgress }: SurveyOptions,
): Promise<Survey> {
  let hasUpdates = false;
  const onUpdates = async (): Promise<void> => {
    hasUpdates = true;
  };
  const owners = tallies.map(([{ quotas }, name]) => ({ quotas, name, table: target.options }));
  const { usage, ...found } = await withWorkers(signal, (workers) =>
    withTable(files, { workers, hash, verifies: true, onUpdates }, async ({ source, digest }) => ({
      ...(await countRows(workers, source, { owners, opensAll: true, ...(onProgress && { onProgress }) })),
      digest,
      bytes: source.bytesIn(allPositions),
    })),
  );
  for (const [at, [tally]] of tallies.entries()) for (const [group, more] of usage[at] ?? []) tally.add(group, more);
  const hasUnique = target.entry.indexes?.some(({ unique }) => unique !== null);
  const { violations = new Map(), defersIndexes = false } = hasUnique
    ? await surveyRows(target, { hash, signal, tallies: [] })
    : {};
  return { ...found, violations, defersIndexes, hasUpdates };
}

async function surveyRows(
  { entry, options, contents }: Target,
  { hash, tallies, signal, onProgress }: SurveyOptions,
): Promise<Survey> {
  const counters = tallies.map(([tally, name]) => tally.counter(name, options));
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
  let bytes = 0;
  for await (const block of contents(onUpdates)) {
    signal?.throwIfAborted();
    onProgress?.(block.length);
    for (const record of block) {
      bytes += digest.add(record);
      try {
        const row = check({ ...record, number: digest.rows });
        defersIndexes ||= isOversized(row);
        if (record.expiresAt !== undefined && record.expiresAt.getTime() <= nowMs) expired++;
        else for (const visit of [...counters, ...indexes]) visit(row);
      } catch (error) {
        // Defer the error. File corruption is the likelier cause, and the checksum is verified only at the end.
        invalid ??= error;
      }
    }
  }
  if (invalid !== undefined) throw invalid;
  return { rows: digest.rows, digest: digest.text, expired, violations, defersIndexes, hasUpdates, bytes };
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

// Background maintenance of unique indexes across fragments, requested by primaries: adds existing rows to a new index,
// and deletes expired rows together with their index entries.
// - Requests are idempotent.
// - If two rows have the same value at the same time, the index build fails and the reply names both rows.

import { type Bytes, emptyBytes, sameBytes } from "../../../src/kernel/bytes.js";
import type { Context } from "../../../src/kernel/context.js";
import type { Effects } from "../../../src/kernel/effect.js";
import { fault } from "../../../src/kernel/fault.js";
import { isFields } from "../../../src/kernel/fields.js";
import { claimedKeys, plainKey } from "../../../src/query/claim-keys.js";
import { type ClaimChange, claimsOf, hasValues } from "../../../src/query/claims.js";
import { pathText } from "../../../src/query/path.js";
import type { WriteStep } from "../../../src/query/query.js";
import { boundText } from "../../../src/table/key.js";
import type { IndexDef, Position } from "../../../src/table/table.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import type { Services } from "../services.js";
import { type ClaimStep, claimPosition, claimsNulls, createMaintenance } from "./claims.js";
import type { TransactionSpec, Transactions } from "./coordinator.js";
import { type Callback, mapConcurrently, type ReadRow, readOwners, readRow } from "./read-rows.js";

/** With `index`, a request to backfill that index from these rows. Otherwise, a request to delete them as expired. */
export interface MaintenanceRequest {
  readonly table: string;
  readonly tableId: number;
  readonly index: string | undefined;
  /** Distinguishes an earlier index of the same name. Nodes of 0.2 do not send it. */
  readonly indexId: number | undefined;
  readonly rows: readonly Position[];
  readonly deadlineMs: number;
}

const maxRows = 64;

export function decodeMaintenanceRequest(body: unknown): MaintenanceRequest | undefined {
  if (!isFields(body)) return undefined;
  const { table, tableId, index, ended, rows, deadlineMs } = body;
  if (typeof table !== "string" || typeof tableId !== "number" || typeof deadlineMs !== "number") return undefined;
  if (!Array.isArray(rows) || rows.length > maxRows) return undefined;
  const positions = (rows as unknown[]).filter((row) => row instanceof Uint8Array);
  if (positions.length !== rows.length || (typeof index === "string") === (ended === true)) return undefined;
  const indexId = typeof body.indexId === "number" ? body.indexId : undefined;
  return { table, tableId, indexId, index: typeof index === "string" ? index : undefined, rows: positions, deadlineMs };
}

export function maintainIndex(
  services: Services,
  transactions: Pick<Transactions, "execute">,
  pending: PendingRequest,
  requested: MaintenanceRequest,
  context: Context,
): Effects {
  const { tracker, locations } = services;
  tracker.setDeadline(pending, requested.deadlineMs, context);
  const table = locations.table(requested.table);
  const index = table?.def.indexes?.find(
    ({ id, name }) => name === requested.index && id === (requested.indexId ?? id),
  );
  const values = index?.values === undefined ? undefined : locations.table(index.values);
  if (table?.def.id !== requested.tableId) return tracker.reject(pending, notKnown);
  const once = { requestId: services.requestId(context), digest: "", writes: 0 };
  if (requested.index === undefined) {
    const steps = requested.rows.map((position) => ({
      table,
      step: { act: "delete", position, document: emptyBytes, ifVersion: 0 } as const,
    }));
    return transactions.execute({ pending, steps, once, maintenance: createMaintenance() }, context);
  }
  if (index === undefined || values === undefined) return tracker.reject(pending, notKnown);
  const run = new IndexBackfill(services, pending, table, index, values);
  return mapConcurrently<Position, Work>(
    requested.rows,
    (position, done, later) => run.read(position, done, later),
    (work, later) => {
      const steps = work.flatMap(({ check }) => (check === undefined ? [] : [{ table, step: check }]));
      const explicit = work.flatMap(({ claimChange }) => (claimChange === undefined ? [] : [{ table, claimChange }]));
      if (steps.length === 0) return tracker.reply(pending, { committed: true });
      const taken: TransactionSpec["taken"] = (wanted, owner, last) => run.compare(wanted, owner, last);
      return transactions.execute({ pending, steps, once, maintenance: createMaintenance(explicit), taken }, later);
    },
    context,
  );
}

const notKnown = fault("UNAVAILABLE", "the table or index was dropped, or this router has not learned of it yet");
const changedConcurrently = fault("CONFLICT", "the rows were changed concurrently");

/** The index entries that one row lacks, and the step that verifies that the row is still as it was read. */
interface Work {
  readonly check?: WriteStep;
  readonly claimChange?: ClaimChange;
}

/** Creates the entries of a new unique index for existing rows. */
class IndexBackfill {
  constructor(
    private readonly services: Services,
    private readonly pending: PendingRequest,
    private readonly table: Located,
    private readonly index: IndexDef,
    private readonly values: Located,
  ) {}

  read(position: Position, then: Callback<Work>, context: Context): Effects {
    const { services, pending, table, index, values } = this;
    const check = { act: "check", position, document: emptyBytes } as const;
    const onRow: Callback<ReadRow | undefined> = (row, now) => {
      // The row reads as expired even while a write that extends its TTL is in flight.
      if (row === undefined) return then({ check: { ...check, ifVersion: 0 } }, now);
      const keys = claimedKeys(index, row.document, claimsNulls(services));
      if (!keys.ok)
        return services.tracker.reply(pending, {
          clash: `row ${boundText(table.def, position)}: ${keys.fault.message}`,
        });
      const onMissing: Callback<readonly Bytes[]> = (claimed, later) => {
        const claimChange = { position, index: index.name, values: values.def.name, claimed, released: [] };
        const condition = hasValues(index, row.document);
        return then(claimed.length === 0 ? {} : { check: { ...check, condition }, claimChange }, later);
      };
      return this.missing(position, keys.value, onMissing, now);
    };
    return readRow(services, pending, table, position, onRow, context);
  }

  /** Finds the row's unique values that have no index entry yet. */
  private missing(
    owner: Position,
    keys: readonly Bytes[],
    then: Callback<readonly Bytes[]>,
    context: Context,
  ): Effects {
    const { services, pending, values } = this;
    const claims = keys
      .flatMap((key) => claimPosition(services, values, key) ?? [])
      .map((place) => ({ values, place }));
    if (claims.length < keys.length) return services.tracker.reject(pending, notKnown);
    const onOwners: Callback<readonly (Position | undefined)[]> = (owners, later) =>
      then(
        keys.filter((_, at) => !sameBytes(owners[at] ?? emptyBytes, owner)),
        later,
      );
    return readOwners(services, pending, claims, onOwners, context);
  }

  /** Confirms a duplicate: the other row must be unchanged before and after this row is read. */
  compare({ claimChange, key }: ClaimStep, other: Position, context: Context): Effects {
    const { services, pending, table } = this;
    const { tracker } = services;
    const later = (): Effects => tracker.reject(pending, changedConcurrently);
    const read = (position: Position, then: (row: ReadRow, context: Context) => Effects, now: Context): Effects =>
      readRow(services, pending, table, position, (row, next) => (this.has(row, key) ? then(row, next) : later()), now);
    return read(
      other,
      (before, first) =>
        read(
          claimChange.position,
          () =>
            read(
              other,
              (after) => (after.version === before.version ? this.clash(other, claimChange.position) : later()),
              first,
            ),
          first,
        ),
      context,
    );
  }

  private has(row: ReadRow | undefined, key: Bytes): row is ReadRow {
    const held = row === undefined ? undefined : claimsOf(this.index, row.document, claimsNulls(this.services));
    return held?.ok === true && held.value.some((one) => sameBytes(one, plainKey(key)));
  }

  private clash(one: Position, other: Position): Effects {
    const on = this.index.fields.map(pathText).join(", ");
    const [first, second] = [one, other].map((position) => boundText(this.table.def, position)).sort();
    return this.services.tracker.reply(this.pending, { clash: `rows ${first} and ${second} have the same ${on}` });
  }
}

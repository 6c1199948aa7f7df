// Background maintenance of unique indexes across fragments, requested by primaries: adds existing rows to a new index,
// and deletes expired rows together with their index entries.
// - Requests are idempotent.
// - If two rows have the same value at the same time, the index build fails and the reply names both rows. In a
//   rebuild, they share the claim instead.

import { type Bytes, emptyBytes, sameBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { fault } from "../../../src/base/kernel/fault.js";
import { isFields } from "../../../src/base/kernel/fields.js";
import { heldKeys, plainKey, storedKeys, withPlainKeys } from "../../../src/data/query/claim-keys.js";
import { type ClaimChange, duplicateRows, hasValues, without } from "../../../src/data/query/claims.js";
import type { Document, WriteStep } from "../../../src/data/query/query.js";
import { boundText } from "../../../src/data/table/key.js";
import type { IndexDef, Position } from "../../../src/data/table/table.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import type { Services } from "../services.js";
import { type ClaimStep, claimPosition, createMaintenance } from "./claims.js";
import type { Transactions } from "./coordinator.js";
import { type Callback, mapConcurrently, type Owners, type ReadRow, readOwners, readRow } from "./read-rows.js";
import { replyWithOutcome, type TransactionOutcome } from "./request.js";

/** With `index`, a request to backfill that index from these rows. Otherwise, a request to delete them as expired. */
export interface MaintenanceRequest {
  readonly table: string;
  readonly tableId: number;
  readonly index: string | undefined;
  /** Distinguishes an earlier index of the same name. Nodes of 0.2 do not send it. */
  readonly indexId: number | undefined;
  readonly isRebuild: boolean;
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
  const name = typeof index === "string" ? index : undefined;
  return { table, tableId, indexId, index: name, isRebuild: body.isRebuild === true, rows: positions, deadlineMs };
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
    const spec = { purpose: "steps", pending, steps, once, maintenance: createMaintenance() } as const;
    return transactions.execute(spec, (outcome) => replyWithOutcome(services, pending, outcome), context);
  }
  if (index === undefined || values === undefined) return tracker.reject(pending, notKnown);
  const { rows, isRebuild } = requested;
  const run = new IndexBackfill(
    services,
    pending,
    table,
    isRebuild ? { ...index, unicode: true } : index,
    values,
    isRebuild,
  );
  const onOutcome: Callback<TransactionOutcome> = (outcome, later) => {
    if (outcome.kind === "duplicate" && !isRebuild) return run.compare(outcome.wanted, outcome.owner, later);
    if (outcome.kind !== "committed" || !isRebuild) return replyWithOutcome(services, pending, outcome);
    // The owners are read again, because another fragment may have shared the same claims meanwhile.
    return run.readAll(rows, (done, last) => run.reply(done, last), later);
  };
  const write: Callback<readonly Work[]> = (work, later) => {
    const steps = work.flatMap(({ check }) => (check === undefined ? [] : [{ table, step: check }]));
    if (steps.length === 0) return run.reply(work, later);
    const explicit = work.flatMap(({ claimChange }) =>
      claimChange ? [{ table, claimChange, isShared: isRebuild }] : [],
    );
    const spec = { pending, steps, once, maintenance: createMaintenance(explicit) };
    return transactions.execute({ ...spec, purpose: isRebuild ? "steps" : "backfill" }, onOutcome, later);
  };
  return run.readAll(rows, write, context);
}

const notKnown = fault("UNAVAILABLE", "the table or index was dropped, or this router has not learned of it yet");
const changedConcurrently = fault("CONFLICT", "the rows were changed concurrently");

/** The index entries that one row lacks, and the step that verifies that the row is still as it was read. */
interface Work {
  readonly check?: WriteStep;
  readonly claimChange?: ClaimChange;
  readonly rivals?: readonly Rival[];
}

/** Another owner of a key that `row` needs. */
interface Rival {
  readonly row: Position;
  readonly key: Bytes;
  readonly owner: Position;
}

/** Creates the entries of a unique index for existing rows. */
class IndexBackfill {
  constructor(
    private readonly services: Services,
    private readonly pending: PendingRequest,
    private readonly table: Located,
    private readonly index: IndexDef,
    private readonly values: Located,
    private readonly isRebuild: boolean,
  ) {}

  readAll(rows: readonly Position[], then: Callback<readonly Work[]>, context: Context): Effects {
    return mapConcurrently<Position, Work>(rows, (row, done, later) => this.read(row, done, later), then, context);
  }

  private read(position: Position, then: Callback<Work>, context: Context): Effects {
    const { services, pending, table, index } = this;
    const onRow: Callback<ReadRow | undefined> = (row, now) => {
      // The row reads as expired even while a write that extends its TTL is in flight.
      if (row === undefined)
        return then({ check: { act: "check", position, document: emptyBytes, ifVersion: 0 } }, now);
      const keys = storedKeys(index, row.document, position);
      if (keys.ok || this.isRebuild) return this.plan(position, row.document, then, now);
      return services.tracker.reply(pending, { clash: `row ${boundText(table.def, position)}: ${keys.fault.message}` });
    };
    return readRow(services, pending, table, position, onRow, context);
  }

  /** Compares the claims that the row needs with those that it has. */
  private plan(position: Position, document: Document, then: Callback<Work>, context: Context): Effects {
    const { services, pending, index, values } = this;
    const needed = withPlainKeys(heldKeys(index, document, position));
    const keys = [...needed, ...without(this.formerKeys(document), needed)];
    const claims = keys
      .flatMap((key) => claimPosition(services, values, key) ?? [])
      .map((place) => ({ values, place }));
    if (claims.length < keys.length) return services.tracker.reject(pending, notKnown);
    const isOwn = (owner: Position): boolean => sameBytes(owner, position);
    const onOwners: Callback<readonly Owners[]> = (owners, later) => {
      const owned = keys.filter((_, at) => owners[at]?.some(isOwn));
      const claimed = without(needed, owned);
      const condition = hasValues(index, document);
      // A claim may be released only if the row's values are certainly unchanged.
      const released = condition.all.length === index.fields.length ? without(owned, needed) : [];
      const rivals = needed.flatMap((key, at) =>
        (owners[at] ?? []).flatMap((owner) => (isOwn(owner) ? [] : { row: position, key, owner })),
      );
      if (claimed.length + released.length === 0) return then({ rivals }, later);
      const claimChange = { position, index: index.name, values: values.def.name, claimed, released };
      return then({ check: { act: "check", position, document: emptyBytes, condition }, claimChange, rivals }, later);
    };
    return readOwners(services, pending, claims, onOwners, context);
  }

  /** The keys that an earlier release may have claimed for the row. */
  private formerKeys(document: Document): readonly Bytes[] {
    return this.isRebuild ? withPlainKeys(heldKeys({ ...this.index, unicode: undefined }, document)) : [];
  }

  /** Reports success, and the rows that have the same value as another owner of their claims. */
  reply(work: readonly Work[], context: Context): Effects {
    const { services, pending, table, index } = this;
    const rivals = work.flatMap((one) => one.rivals ?? []);
    const confirm = ({ key, owner }: Rival, done: Callback<boolean>, now: Context): Effects =>
      readRow(services, pending, table, owner, (row, later) => done(this.has(owner, row, key), later), now);
    const onConfirmed: Callback<readonly boolean[]> = (areDuplicates) => {
      // One partner for each value of a row names all rows, and bounds the reply.
      const pairs = new Map(
        rivals
          .filter((_, at) => areDuplicates[at])
          .reverse()
          .map((one) => [one.key, one]),
      );
      const duplicates = [...pairs.values()].map(({ row, owner }) => duplicateRows(index, table.def, row, owner));
      return services.tracker.reply(pending, { committed: true, ...(duplicates.length > 0 && { duplicates }) });
    };
    return mapConcurrently(rivals, confirm, onConfirmed, context);
  }

  /** Confirms a duplicate: the other row must be unchanged before and after this row is read. */
  compare({ claimChange, key }: ClaimStep, other: Position, context: Context): Effects {
    const { services, pending, table } = this;
    const { tracker } = services;
    const later = (): Effects => tracker.reject(pending, changedConcurrently);
    const read = (position: Position, then: (row: ReadRow, context: Context) => Effects, now: Context): Effects =>
      readRow(
        services,
        pending,
        table,
        position,
        (row, next) => (this.has(position, row, key) ? then(row, next) : later()),
        now,
      );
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

  private has(position: Position, row: ReadRow | undefined, key: Bytes): row is ReadRow {
    const held = heldKeys(this.index, row?.document, position);
    return held.some((one) => sameBytes(plainKey(one), plainKey(key)));
  }

  private clash(one: Position, other: Position): Effects {
    return this.services.tracker.reply(this.pending, { clash: duplicateRows(this.index, this.table.def, one, other) });
  }
}

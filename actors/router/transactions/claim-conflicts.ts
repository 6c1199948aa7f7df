// Resolves an attempt that failed only on the steps for its unique values. Either another row really has a value, or
// its claim (the entry in the unique index) is stale, usually because the row has expired. Stale claims are released in
// transactions of their own, so that this progress survives a retry and never touches the caller's steps.

import { emptyBytes, sameBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import type { Fault } from "../../../src/base/kernel/fault.js";
import { heldKeys, withPlainKeys } from "../../../src/data/query/claim-keys.js";
import { uniqueViolation } from "../../../src/data/query/claims.js";
import type { TableStep } from "../../../src/data/query/decode-transaction.js";
import type { IndexDef, Position } from "../../../src/data/table/table.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import type { Services } from "../services.js";
import {
  type ClaimStep,
  claimName,
  createMaintenance,
  type IndexMaintenance,
  type RowClaimChange,
  rowName,
  type StepPlan,
} from "./claims.js";
import { type Callback, mapConcurrently, type Owners, type ReadRow, readOwners, readRow } from "./read-rows.js";

/**
 * A transaction that deletes stale unique index entries. `resume` is called once it has committed or found its row
 * changed.
 */
export interface Release {
  readonly steps: readonly TableStep<Located>[];
  readonly maintenance: IndexMaintenance;
  readonly resume: (context: Context) => Effects;
}

export interface ConflictHandlers {
  /** Called if the row `owner` already has the unique value. */
  taken(wanted: ClaimStep, owner: Position, context: Context): Effects;
  release(release: Release, context: Context): Effects;
  retry(context: Context): Effects;
}

/** A row that owns unique values which the request needs. */
interface ClaimOwner {
  readonly table: Located;
  readonly owner: Position;
  readonly wanted: ClaimStep[];
}

/** All primaries must have confirmed the unique index changes in `plan`; otherwise a conflict may not be real. */
export function resolveClaimConflict(
  services: Services,
  { pending, maintenance }: { readonly pending: PendingRequest; readonly maintenance: IndexMaintenance },
  plan: StepPlan,
  handlers: ConflictHandlers,
  context: Context,
): Effects {
  if (plan.duplicate !== undefined) return handlers.taken(plan.duplicate.wants, plan.duplicate.has, context);
  const checkOwners = (
    claimOwners: readonly ClaimOwner[],
    rows: readonly (ReadRow | undefined)[],
    now: Context,
  ): Effects => {
    for (const [at, { owner, wanted }] of claimOwners.entries()) {
      const taken = wanted.find((step) => hasValue(services, step, owner, rows[at]));
      if (taken !== undefined) return handlers.taken(taken, owner, now);
    }
    return mapConcurrently(
      claimOwners.map((claimOwner, at) => releaseOf(claimOwner, rows[at])),
      (release, done, later) => handlers.release({ ...release, resume: (last) => done(undefined, last) }, later),
      (_, later) => handlers.retry(later),
      now,
    );
  };
  const readClaimOwner = ({ table, owner }: ClaimOwner, done: Callback<ReadRow | undefined>, now: Context): Effects =>
    readRow(services, pending, table, owner, done, now, { isMaintenance: true });
  const onOwners: Callback<readonly Owners[]> = (owners, now) => {
    const claimOwners = findClaimOwners(maintenance, plan, owners);
    return mapConcurrently(claimOwners, readClaimOwner, (rows, later) => checkOwners(claimOwners, rows, later), now);
  };
  return readOwners(services, pending, plan.indexSteps, onOwners, context);
}

/** `owners` has an element for each of `plan.indexSteps`. Also brings `maintenance.notOwned` up to date. */
function findClaimOwners(
  { notOwned }: IndexMaintenance,
  plan: StepPlan,
  owners: readonly Owners[],
): readonly ClaimOwner[] {
  const claimOwners = new Map<string, ClaimOwner>();
  for (const [at, step] of plan.indexSteps.entries()) {
    const { kind, table, claimChange } = step;
    const own = claimName(step, claimChange.position);
    const others = owners[at]?.filter((owner) => !sameBytes(owner, claimChange.position)) ?? [];
    // These steps succeed for any of a claim's owners; see `shared-claims.ts`.
    if (others.length !== owners[at]?.length && (kind !== "take" || plan.given.has(own))) {
      notOwned.delete(own);
      continue;
    }
    for (const owner of others)
      if (kind === "give") notOwned.add(own);
      else if (plan.given.has(claimName(step, owner))) notOwned.delete(claimName(step, owner));
      else {
        const claimOwner = claimOwners.get(rowName(table, owner)) ?? { table, owner, wanted: [] };
        claimOwner.wanted.push(step);
        claimOwners.set(rowName(table, owner), claimOwner);
      }
  }
  return [...claimOwners.values()];
}

/** Looks up the current definition of the index, which may have been created after the request began. */
function indexOf({ locations }: Services, { table, claimChange }: RowClaimChange): IndexDef | undefined {
  return locations.table(table.def.name)?.def.indexes?.find(({ values }) => values === claimChange.values);
}

function hasValue(services: Services, wanted: ClaimStep, owner: Position, row: ReadRow | undefined): boolean {
  if (row === undefined) return false;
  const index = indexOf(services, wanted);
  // The index was dropped after the attempt had failed on it.
  if (index === undefined) return true;
  const held = heldKeys(index, row.document, owner);
  return withPlainKeys(held).some((key) => sameBytes(key, wanted.key));
}

/**
 * Builds a transaction that deletes the row's stale index entries if the row is unchanged. An expired row is deleted
 * with them.
 */
function releaseOf({ table, owner, wanted }: ClaimOwner, row: ReadRow | undefined): Omit<Release, "resume"> {
  const act = row === undefined ? "delete" : "check";
  const step = { act, position: owner, document: emptyBytes, ifVersion: row?.version ?? 0 } as const;
  const given = wanted.map(({ claimChange, key }) => ({
    table,
    claimChange: { ...claimChange, position: owner, claimed: [], released: [key] },
  }));
  return { steps: [{ table, step }], maintenance: createMaintenance(given) };
}

/** The unique violation for a value that the row `owner` already has. */
export function uniqueViolationOf(services: Services, wanted: RowClaimChange, owner: Position): Fault {
  const { table, claimChange } = wanted;
  return uniqueViolation(indexOf(services, wanted) ?? { name: claimChange.index, fields: [] }, table.def, owner);
}

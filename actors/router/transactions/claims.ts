// Builds the steps that a transaction needs to maintain unique indexes across fragments (`src/data/query/claims.ts`). A row
// claims a value by writing its index entry, and releases it by deleting that entry.
// - Each row's primary reports which values a write claims and releases.
// - The claims of an insert are predicted, which saves a round trip. The primary must still confirm them, because later
//   steps may change the row again.
// - Values are released before they are claimed, so that two rows can swap them.

import { type Bytes, byteText, emptyBytes, sameBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { listVariants, plainKey, withPlainKeys } from "../../../src/data/query/claim-keys.js";
import {
  type ClaimChange,
  claimChangesOf,
  freeFor,
  isGlobalUnique,
  valueDocument,
} from "../../../src/data/query/claims.js";
import type { TableStep } from "../../../src/data/query/decode-transaction.js";
import { checkDocument, decodeDocument, encodeDocument } from "../../../src/data/query/document.js";
import type { WriteStep } from "../../../src/data/query/query.js";
import { sharingDocument } from "../../../src/data/query/shared-claims.js";
import { decodeKey, positionOf } from "../../../src/data/table/key.js";
import type { Position } from "../../../src/data/table/table.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import type { Services } from "../services.js";
import { type Owners, readOwners } from "./read-rows.js";

/** A change to one row's unique values, and the row's table. */
export interface RowClaimChange {
  readonly table: Located;
  readonly claimChange: ClaimChange;
  /** For a rebuild: the row gets the values even if other rows have them. */
  readonly isShared?: boolean;
}

export interface IndexMaintenance {
  /** Changes of unique values by row, as reported by its primary or predicted for an insert. */
  readonly exchanges: Map<string, readonly RowClaimChange[]>;
  /** Index entries to add or delete without writing their row, for an index build or because they are stale. */
  readonly explicit: readonly RowClaimChange[];
  /** Index entries, by `claimName`, that a row would delete but that belong to another row. */
  readonly notOwned: Set<string>;
  /** For each index key being added, the existing entries for the same value as a list member; see `findListClaims`. */
  readonly variants: Map<string, Bytes[]>;
}

/**
 * A step on the hidden table of a unique index. It requires that no other row owns the key, except for `share`.
 * `check` does nothing else.
 */
export interface ClaimStep extends RowClaimChange {
  readonly kind: "give" | "take" | "share" | "check";
  readonly key: Bytes;
  /** The table and position of the index entry. */
  readonly values: Located;
  readonly place: Position;
}

export interface StepPlan {
  /** The caller's steps, followed by the index maintenance steps. */
  readonly steps: readonly TableStep<Located>[];
  readonly indexSteps: readonly ClaimStep[];
  /** The index entries of the rows' old values, by `claimName`, whether the rows own them or not. */
  readonly given: ReadonlySet<string>;
  /** Set if two rows of the request claim the same value. */
  readonly duplicate: { readonly wants: ClaimStep; readonly has: Position } | undefined;
}

export function createMaintenance(explicit: readonly RowClaimChange[] = []): IndexMaintenance {
  return { exchanges: new Map(), explicit, notOwned: new Set(), variants: new Map() };
}

export function rowName({ def }: Located, position: Position): string {
  return `${def.name} ${byteText(position)}`;
}

/** Records the unique index changes that a primary requires for these steps. */
export function recordClaimChanges(
  { exchanges }: IndexMaintenance,
  table: Located,
  steps: readonly WriteStep[],
  wanted: readonly ClaimChange[],
): void {
  for (const { position } of steps) exchanges.delete(rowName(table, position));
  for (const claimChange of wanted) {
    const name = rowName(table, claimChange.position);
    exchanges.set(name, [...(exchanges.get(name) ?? []), { table, claimChange }]);
  }
}

/** Predicts the unique index entries of inserts, which depend only on the new document. */
export function predictInsertClaims(maintenance: IndexMaintenance, steps: readonly TableStep<Located>[]): void {
  for (const { table, step } of steps) {
    if (step.act !== "insert") continue;
    const defs = table.def.indexes?.filter(isGlobalUnique) ?? [];
    if (defs.length === 0 || !checkDocument(step.document).ok) continue;
    const { position, document } = step;
    const row = { position, before: undefined, after: decodeDocument(document), documentBytes: document.length };
    const taken = claimChangesOf(defs, [row]);
    if (taken.ok) recordClaimChanges(maintenance, table, [step], taken.value);
  }
}

/** The unique index changes to declare in the prepare for these rows. */
export function claimChangesFor(
  { exchanges }: IndexMaintenance,
  table: Located,
  steps: readonly WriteStep[],
): readonly ClaimChange[] | undefined {
  if (exchanges.size === 0) return undefined;
  const names = new Set(steps.map(({ position }) => rowName(table, position)));
  const found = [...names].flatMap((name) => exchanges.get(name) ?? []);
  return found.length === 0 ? undefined : found.map(({ claimChange }) => claimChange);
}

/**
 * Adds index maintenance to the requested steps. Returns undefined if an index's hidden table is not in this router's
 * view.
 */
export function planSteps(
  services: Services,
  requested: readonly TableStep<Located>[],
  maintenance: IndexMaintenance,
): StepPlan | undefined {
  const all = [...[...maintenance.exchanges.values()].flat().map(withPlain), ...maintenance.explicit];
  const gives = new Map<string, ClaimStep>();
  const wants: ClaimStep[] = [];
  for (const { table, claimChange, isShared = false } of all) {
    const values = services.locations.table(claimChange.values);
    if (values?.def.valuesOf !== table.def.name) return undefined;
    const { claimed, released } = claimChange;
    const variants = claimed.flatMap((key) => maintenance.variants.get(rowName(values, key)) ?? []);
    const keys = { give: released, take: claimed, share: claimed, check: variants };
    for (const kind of ["give", isShared ? "share" : "take", "check"] as const)
      for (const key of keys[kind]) {
        const place = claimPosition(services, values, key);
        if (place === undefined) return undefined;
        const step = { kind, table, claimChange, key, values, place };
        if (kind === "give") gives.set(claimName(step, claimChange.position), step);
        else wants.push(step);
      }
  }
  const indexSteps = [
    ...[...gives].flatMap(([name, step]) => (maintenance.notOwned.has(name) ? [] : [step])),
    ...wants,
  ];
  const steps = [
    ...requested,
    ...indexSteps.map((indexStep) => ({ table: indexStep.values, step: writeStep(indexStep) })),
  ];
  return { steps, indexSteps, given: new Set(gives.keys()), duplicate: findDuplicate(wants) };
}

function withPlain({ table, claimChange }: RowClaimChange): RowClaimChange {
  return {
    table,
    claimChange: {
      ...claimChange,
      claimed: withPlainKeys(claimChange.claimed),
      released: withPlainKeys(claimChange.released),
    },
  };
}

function findDuplicate(steps: readonly ClaimStep[]): StepPlan["duplicate"] {
  const owners = new Map<string, Position>();
  for (const wants of steps) {
    if (wants.kind === "share") continue;
    const name = rowName(wants.values, wants.place);
    const has = owners.get(name);
    if (has !== undefined && !sameBytes(has, wants.claimChange.position)) return { wants, has };
    owners.set(name, wants.claimChange.position);
  }
  return undefined;
}

export function claimPosition({ hash }: Services, values: Located, value: Bytes): Position | undefined {
  const key = decodeKey(value);
  const position = key.ok ? positionOf(values.def, key.value, hash) : key;
  return position.ok ? position.value : undefined;
}

function writeStep({ kind, place: position, claimChange: { position: owner } }: ClaimStep): WriteStep {
  const condition = freeFor(owner);
  if (kind === "give" || kind === "check")
    return { act: kind === "give" ? "delete" : "check", position, document: emptyBytes, condition };
  const document = encodeDocument(kind === "share" ? sharingDocument(owner) : valueDocument(owner));
  if (!document.ok) throw new Error("a claim document could not be encoded");
  return { act: "put", position, document: document.value, condition };
}

export function claimName({ values, place }: ClaimStep, owner: Position): string {
  return `${rowName(values, place)} ${byteText(owner)}`;
}

/**
 * Reads the index entries that release 0.2 wrote for list members, then calls `retry`. They exist only under a tagged
 * key (`src/data/query/claim-keys.ts`), so claiming the plain key would not conflict with them. Reading them is much cheaper
 * than locking every variant. Returns undefined if all were read before.
 */
export function findListClaims(
  services: Services,
  { pending, maintenance }: { readonly pending: PendingRequest; readonly maintenance: IndexMaintenance },
  plan: StepPlan,
  retry: (context: Context) => Effects,
  context: Context,
): Effects | undefined {
  const takes = plan.indexSteps.filter(({ kind }) => kind === "take");
  const unread = takes.flatMap(({ values, key: wanted }) => {
    const name = rowName(values, wanted);
    if (maintenance.variants.has(name) || !sameBytes(plainKey(wanted), wanted)) return [];
    maintenance.variants.set(name, []);
    return listVariants(wanted).flatMap((key) => {
      const place = claimPosition(services, values, key);
      return place === undefined ? [] : [{ name, values, key, place }];
    });
  });
  if (unread.length === 0) return undefined;
  const onOwners = (owners: readonly Owners[], later: Context): Effects => {
    for (const [at, { name, key }] of unread.entries())
      if (owners[at]?.length !== 0) maintenance.variants.get(name)?.push(key);
    return retry(later);
  };
  return readOwners(services, pending, unread, onOwners, context);
}

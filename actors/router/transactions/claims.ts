// Claims. Owns what a transaction does, beside the steps that it was asked for, to values that are unique over many fragments: see `src/query/claims.ts`.
// - The rows' primaries say which values a write takes and gives up. Of an insert that is known beforehand, so it needs no question.
// - A value is given up before another row takes it, so that two rows can change places.
// - A value may stand there for a row that has lost it: its time was over, or an index was being built. Whoever wants the value lets that one go first.

import { type Bytes, byteText, emptyBytes, sameBytes } from "../../../src/kernel/bytes.js";
import { type Exchange, exchangesOf, freeFor, isOverFragments, valueDocument } from "../../../src/query/claims.js";
import type { TableStep } from "../../../src/query/decode-transaction.js";
import { checkDocument, decodeDocument, encodeDocument } from "../../../src/query/document.js";
import type { WriteStep } from "../../../src/query/query.js";
import { decodeKey, positionOf } from "../../../src/table/key.js";
import type { Position } from "../../../src/table/table.js";
import type { Located } from "../locations.js";
import type { Services } from "../services.js";

/** Rows of one table, and what changes in their values. */
export interface RowExchange {
  readonly table: Located;
  readonly exchange: Exchange;
}

export interface Upkeep {
  /** By row: what its primary said, or what follows from the step. */
  readonly exchanges: Map<string, readonly RowExchange[]>;
  /** Values of rows that stay as they are: an index is being built. */
  readonly entered: readonly RowExchange[];
  /** Values that belong to others by now: they are not given up. */
  readonly others: Set<string>;
  mending: Mending | undefined;
}

/** A value is held for a row that has lost it. The step sees to it that this stays so. */
export interface Mending {
  readonly row: TableStep<Located>;
  readonly given: RowExchange;
}

/** What a step is for that the request did not ask for. */
export type Extra = { readonly kind: "mend" } | ValueStep;

export interface ValueStep extends RowExchange {
  readonly kind: "give" | "take";
  readonly key: Bytes;
  /** Where the value's own row lies. */
  readonly values: Located;
  readonly place: Position;
}

export interface Whole {
  /** Those that were asked for come first. */
  readonly steps: readonly TableStep<Located>[];
  readonly extras: readonly Extra[];
  /** Two rows of the request want the same value. */
  readonly twice: { readonly wants: ValueStep; readonly has: Position } | undefined;
}

export function noUpkeep(entered: readonly RowExchange[] = []): Upkeep {
  return { exchanges: new Map(), entered, others: new Set(), mending: undefined };
}

export function rowName({ def }: Located, position: Position): string {
  return `${def.name} ${byteText(position)}`;
}

/** Takes note of what the primary of these rows wants to be done together with their steps. */
export function note(
  { exchanges }: Upkeep,
  table: Located,
  steps: readonly WriteStep[],
  wanted: readonly Exchange[],
): void {
  for (const { position } of steps) exchanges.delete(rowName(table, position));
  for (const exchange of wanted) {
    const name = rowName(table, exchange.position);
    exchanges.set(name, [...(exchanges.get(name) ?? []), { table, exchange }]);
  }
}

/** What was to go first is settled, or something else is. What was noted of the old row goes with it: without its step nothing sees to it that it still holds. */
export function mend(upkeep: Upkeep, mending: Mending | undefined): void {
  const old = upkeep.mending?.row;
  if (old !== undefined) upkeep.exchanges.delete(rowName(old.table, old.step.position));
  upkeep.mending = mending;
}

/** What inserts take: there is no row before them. */
export function noteInserts(upkeep: Upkeep, steps: readonly TableStep<Located>[]): void {
  for (const { table, step } of steps) {
    if (step.act !== "insert") continue;
    const defs = table.def.indexes?.filter(isOverFragments) ?? [];
    if (defs.length === 0 || !checkDocument(step.document).ok) continue;
    const { position } = step;
    const taken = exchangesOf(defs, [{ position, before: undefined, after: decodeDocument(step.document) }]);
    if (taken.ok) note(upkeep, table, [step], taken.value);
  }
}

/** What is done for values of these rows. */
export function exchangesFor(
  { exchanges }: Upkeep,
  table: Located,
  steps: readonly WriteStep[],
): readonly Exchange[] | undefined {
  if (exchanges.size === 0) return undefined;
  const names = new Set(steps.map(({ position }) => rowName(table, position)));
  const found = [...names].flatMap((name) => exchanges.get(name) ?? []);
  return found.length === 0 ? undefined : found.map(({ exchange }) => exchange);
}

/** All steps of a request; undefined: a table of values is not known here yet, or not any more. */
export function wholeOf(services: Services, asked: readonly TableStep<Located>[], upkeep: Upkeep): Whole | undefined {
  const { exchanges, entered, others, mending } = upkeep;
  if (exchanges.size === 0 && entered.length === 0) return { steps: asked, extras: [], twice: undefined };
  const all = [...[...exchanges.values()].flat(), ...entered];
  const steps = [...asked];
  const extras: Extra[] = [];
  const owners = new Map<string, Position>();
  let twice: Whole["twice"];
  const add = (kind: "give" | "take", { table, exchange }: RowExchange, key: Bytes): boolean => {
    const values = services.locations.table(exchange.values);
    const place = values === undefined ? undefined : placeOf(services, values, key);
    if (values === undefined || place === undefined) return false;
    const extra = { kind, table, exchange, key, values, place };
    if (others.has(claimName(extra))) return true;
    const name = rowName(values, place);
    const has = owners.get(name);
    if (kind === "take" && has !== undefined && !sameBytes(has, exchange.position)) twice ??= { wants: extra, has };
    if (kind === "take") owners.set(name, exchange.position);
    steps.push({ table: values, step: valueStep(kind, place, exchange.position) });
    extras.push(extra);
    return true;
  };
  if (mending !== undefined) {
    steps.push(mending.row);
    extras.push({ kind: "mend" });
    for (const key of mending.given.exchange.gives) if (!add("give", mending.given, key)) return undefined;
  }
  for (const one of all) for (const key of one.exchange.gives) if (!add("give", one, key)) return undefined;
  for (const one of all) for (const key of one.exchange.takes) if (!add("take", one, key)) return undefined;
  return { steps, extras, twice };
}

export function placeOf({ hash }: Services, values: Located, value: Bytes): Position | undefined {
  const key = decodeKey(value);
  const position = key.ok ? positionOf(values.def, key.value, hash) : key;
  return position.ok ? position.value : undefined;
}

function valueStep(kind: "give" | "take", position: Position, owner: Position): WriteStep {
  const condition = freeFor(owner);
  if (kind === "give") return { act: "delete", position, document: emptyBytes, condition };
  const document = encodeDocument(valueDocument(owner));
  if (!document.ok) throw new Error("a position is no document");
  return { act: "put", position, document: document.value, condition };
}

/** The value belongs to another row by now: it is not this one's to give up. */
export function keep({ others }: Upkeep, step: ValueStep): void {
  others.add(claimName(step));
}

function claimName({ kind, values, place, exchange }: ValueStep): string {
  return `${kind} ${rowName(values, place)} ${byteText(exchange.position)}`;
}

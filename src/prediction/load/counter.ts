// Counts a node's operations and their work between two samples, by fragment, client group and kind.
// - Counting does not allocate: a cell is looked up once per part of a batch, and an operation updates four numbers.
// - The number of groups per fragment is bounded; further groups share the cell `other`.
// - A sample names the groups with the highest recent load and pools the rest in `other`. A named group is displaced
//   only by a clearly busier one, so that series do not flap.

import { limits } from "../../base/config/limits.js";
import type { FragmentId } from "../../base/names/subjects.js";
import { otherGroup } from "./group.js";
import { isWrite, loadKinds, unservedKind } from "./kinds.js";
import type { LoadCell } from "./sample.js";

/** The counters in `field` for each kind, followed by the count and work of reads that any replica could serve. */
export type Cell = Float64Array;

/** The load of one fragment and client group in a sample, plus counts that are used only on the node. */
export interface CountedCell extends LoadCell {
  readonly work: number;
  /** The part of `work` that was rejected. */
  readonly unservedWork: number;
  /** Operations that any replica could have served. */
  readonly anyCopy: number;
  readonly anyCopyWork: number;
  /** The part of `work` that each follower repeats. */
  readonly applyWork: number;
  /** Reads of its operations that missed the cache. */
  readonly diskReads: number;
}

const field = { count: 0, bytes: 1, serviceMs: 2, work: 3, unserved: 4, unservedWork: 5 } as const;
const perKind = 6;
const anyCopyAt = loadKinds.length * perKind;
const anyCopyWorkAt = anyCopyAt + 1;
const applyWorkAt = anyCopyAt + 2;
const diskReadsAt = anyCopyAt + 3;
const cellLength = anyCopyAt + 4;
const everyKind = loadKinds.map((_, kind) => kind);
const writeKinds = everyKind.filter(isWrite);

function add(cell: Cell, at: number, amount: number): void {
  cell[at] = (cell[at] ?? 0) + amount;
}

export function addTo(cell: Cell, kind: number, bytes: number, serviceMs: number, work = 1): void {
  const at = kind * perKind;
  add(cell, at, 1);
  add(cell, at + field.bytes, bytes);
  add(cell, at + field.serviceMs, serviceMs);
  add(cell, at + field.work, work);
}

/** Adds work of an operation that is still running. */
export function addWork(cell: Cell, kind: number, work: number): void {
  add(cell, kind * perKind + field.work, work);
}

/**
 * Counts operations that the node or a client rejected. They are priced like the cell's served operations of that
 * kind, or at `estimatedWork` in total if there are none.
 */
export function addUnserved(cell: Cell, kind: number, count: number, estimatedWork: number): void {
  add(cell, kind * perKind + field.unserved, count);
  add(cell, kind * perKind + field.unservedWork, estimatedWork);
}

export function addDiskReads(cell: Cell, reads: number): void {
  add(cell, diskReadsAt, reads);
}

export function addAnyCopy(cell: Cell, count = 1, work = count): void {
  add(cell, anyCopyAt, count);
  add(cell, anyCopyWorkAt, work);
}

export interface LoadCounter {
  /** Counts a primary's work of applying a record. It is divided among the groups that wrote in the interval. */
  applied(fragment: FragmentId, work: number): void;
  /** Returns the counters of a fragment and client group. They stay valid until long after the next sample. */
  cell(fragment: FragmentId, table: number, group: string): Cell;
  /** Returns and resets the counts. */
  take(): CountedCell[];
}

export interface CounterLimits {
  /** Maximum groups per fragment that are named in samples. */
  readonly named: number;
  /** Maximum groups per fragment that are counted separately. */
  readonly counted: number;
}

interface Slot {
  readonly cell: Cell;
  /** Recent work; decays by `decay` with each sample. */
  weight: number;
  named: boolean;
}

interface Row {
  readonly table: number;
  readonly groups: Map<string, Slot>;
  applyWork: number;
}

const decay = 0.9;
/** The factor by which a group's load must exceed that of a group listed in samples to replace it. */
const incumbency = 1.5;
const quietWeight = 0.01;

export function createCounter(
  bounds: CounterLimits = { named: limits.loadGroupsNamed, counted: limits.loadGroupsCounted },
): LoadCounter {
  const rows = new Map<FragmentId, Row>();

  function slotIn(row: Row, group: string): Slot {
    const known = row.groups.get(group);
    if (known !== undefined) return known;
    if (group !== otherGroup && row.groups.size >= bounds.counted) return slotIn(row, otherGroup);
    const slot: Slot = { cell: new Float64Array(cellLength), weight: 0, named: false };
    row.groups.set(group, slot);
    return slot;
  }

  return {
    applied(fragment, work) {
      const row = rows.get(fragment);
      if (row !== undefined) row.applyWork += work;
    },
    cell(fragment, table, group) {
      let row = rows.get(fragment);
      if (row === undefined) {
        row = { table, groups: new Map(), applyWork: 0 };
        rows.set(fragment, row);
      }
      return slotIn(row, group).cell;
    },
    take() {
      const cells: CountedCell[] = [];
      for (const [fragment, row] of rows) {
        divideApplyWork(row);
        priceUnserved([...row.groups.values()].map(({ cell }) => cell));
        selectNamed(row, bounds.named);
        cells.push(...cellsOf(fragment, row));
        makeRoom(row, bounds.counted);
        if (isQuiet(row)) rows.delete(fragment);
      }
      return cells;
    },
  };
}

function sumOf(cell: Cell, offset: number, kinds: readonly number[] = everyKind): number {
  let sum = 0;
  for (const kind of kinds) sum += cell[kind * perKind + offset] ?? 0;
  return sum;
}

function workIn(cell: Cell): number {
  return sumOf(cell, field.work) + sumOf(cell, field.unservedWork);
}

function divideApplyWork(row: Row): void {
  const { groups, applyWork } = row;
  row.applyWork = 0;
  let writeWork = 0;
  for (const { cell } of groups.values()) writeWork += sumOf(cell, field.work, writeKinds);
  if (writeWork === 0) return;
  for (const { cell } of groups.values())
    for (const kind of writeKinds) {
      const share = (applyWork * (cell[kind * perKind + field.work] ?? 0)) / writeWork;
      addWork(cell, kind, share);
      add(cell, applyWorkAt, share);
    }
}

/** An unserved operation costs what those of its group did. Without any, its estimate or the fragment's mean applies. */
function priceUnserved(cells: readonly Cell[]): void {
  const total = (at: number): number => cells.reduce((sum, cell) => sum + (cell[at] ?? 0), 0);
  for (let at = 0; at < anyCopyAt; at += perKind) {
    const meanWork = Math.max(1, total(at + field.work) / Math.max(1, total(at)));
    for (const cell of cells) {
      const served = cell[at] ?? 0;
      const unserved = cell[at + field.unserved] ?? 0;
      const estimate = cell[at + field.unservedWork] ?? 0;
      const assumed = estimate > unserved ? estimate : unserved * meanWork;
      cell[at + field.unservedWork] = served > 0 ? (unserved * (cell[at + field.work] ?? 0)) / served : assumed;
    }
  }
}

/** Reselects the groups that are named in samples. */
function selectNamed({ groups }: Row, maxNamed: number): void {
  for (const slot of groups.values()) slot.weight = slot.weight * decay + workIn(slot.cell);
  if (groups.size <= maxNamed) {
    for (const slot of groups.values()) slot.named = true;
    return;
  }
  const rank = ({ weight, named }: Slot): number => (named ? weight * incumbency : weight);
  const order = [...groups].filter(([group]) => group !== otherGroup).sort(([, a], [, b]) => rank(b) - rank(a));
  order.forEach(([, slot], index) => {
    slot.named = index < maxNamed;
  });
}

function cellsOf(fragment: FragmentId, { table, groups }: Row): CountedCell[] {
  const cells: CountedCell[] = [];
  let pooled: Cell | undefined;
  for (const [group, { cell, named }] of groups) {
    if (named && group !== otherGroup) {
      if (workIn(cell) > 0) cells.push({ fragment, table, group, ...countsOf(cell) });
    } else {
      pooled ??= new Float64Array(cellLength);
      for (let at = 0; at < cell.length; at++) add(pooled, at, cell[at] ?? 0);
    }
    cell.fill(0);
  }
  if (pooled !== undefined && workIn(pooled) > 0)
    cells.push({ fragment, table, group: otherGroup, ...countsOf(pooled) });
  return cells;
}

function countsOf(cell: Cell): Omit<CountedCell, "fragment" | "table" | "group"> {
  const of = (kind: number, offset: number): number => cell[kind * perKind + offset] ?? 0;
  const ops = everyKind
    .filter((kind) => of(kind, field.count) > 0)
    .map((kind) => ({
      kind,
      count: of(kind, field.count),
      bytes: of(kind, field.bytes),
      serviceMs: of(kind, field.serviceMs),
    }));
  const unserved = Math.round(sumOf(cell, field.unserved));
  if (unserved > 0) ops.push({ kind: unservedKind, count: unserved, bytes: 0, serviceMs: 0 });
  const [anyCopy = 0, anyCopyWork = 0, applyWork = 0, diskReads = 0] = cell.subarray(anyCopyAt);
  return {
    ops,
    work: workIn(cell),
    unservedWork: sumOf(cell, field.unservedWork),
    anyCopy,
    anyCopyWork,
    applyWork,
    diskReads,
  };
}

/** Whether the fragment has long been idle or has moved away. */
function isQuiet({ groups }: Row): boolean {
  for (const { weight } of groups.values()) if (weight > quietWeight) return false;
  return true;
}

/** Evicts idle client groups if the fragment has reached its limit of separately counted groups. */
function makeRoom({ groups }: Row, counted: number): void {
  if (groups.size < counted) return;
  for (const [group, slot] of groups) if (slot.weight < 0.5 && group !== otherGroup) groups.delete(group);
}

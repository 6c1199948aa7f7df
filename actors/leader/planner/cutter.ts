// Cuts a fragment into many pieces: one survey finds the split keys, and the splits then follow each other without
// waiting for a planning round.
// - Pieces are cut off from the end. A split counts the rows after its key, so each row is then read only once, and a
//   piece can move while the rest is still being cut.
// - Each split is an ordinary one. If the leader changes, the next round plans for the pieces that exist by then.
// - Without a survey, the fragment is split once, at the key that its primary chooses.

import { maxSurveyRanges, type Survey } from "../../../src/api/protocol/survey.js";
import type { Policy } from "../../../src/base/config/policy.js";
import { type Bytes, compareBytes } from "../../../src/base/kernel/bytes.js";
import type { FragmentId } from "../../../src/base/names/subjects.js";
import { isReshaping } from "../../../src/control/ledger/fold.js";
import { fragmentAt } from "../../../src/control/ledger/lookup.js";
import type { ClusterView, FragmentView } from "../../../src/control/ledger/view.js";
import { coalesce, contains } from "../../../src/data/fragment/range.js";
import { partitionSplitRemedy, splitKeyBefore } from "../../../src/data/table/split-key.js";
import type { PositionRange, TableDef } from "../../../src/data/table/table.js";
import { afterWholeValues } from "../../../src/data/table/tuple.js";
import { type Piece, piecesOf } from "../../../src/prediction/load/key-shares.js";
import type { PendingSurvey, Surveys } from "./surveys.js";

export interface CutOrder {
  /** 1 only finds out whether the fragment could be cut. */
  readonly pieces: number;
  readonly isPresent: boolean;
  readonly readsRows: boolean;
  /** The part of the table that the load falls on, or its keys, if that is known. */
  readonly ranges: readonly PositionRange[] | undefined;
  readonly positions: readonly Bytes[];
}

/** One pass of the leader, in which `view` includes the splits that have just been started. */
export interface CutPass {
  readonly view: ClusterView;
  readonly nowMs: number;
  /** Returns the child, "later" if too many splits are running, and undefined if the split is not possible. */
  split(fragment: FragmentView, at: Bytes | undefined): FragmentId | "later" | undefined;
}

interface Cut {
  /** As it was when the cut began. */
  readonly fragment: FragmentView;
  readonly order: CutOrder;
  readonly survey: PendingSurvey;
  readonly startedMs: number;
  /** Known after the survey. */
  pieces: readonly Piece[] | undefined;
  /** How many of them have not been cut off, or tried. */
  left: number;
}

interface Obstacle {
  readonly text: string;
  readonly range: PositionRange;
  /** The order with which to look again. */
  readonly order: CutOrder;
  checkedMs: number;
}

export const hotKeyText = "it cannot be split further: one key has nearly all of its load";
/** The load on a fragment that cannot be cut is surveyed again after this many rounds. */
const recheckRounds = 3;
/** With fewer sampled requests, pieces would be too uneven, and the rows are read. */
const keysPerPiece = 16;

export class Cutter {
  private readonly cuts = new Set<Cut>();
  private readonly obstacles = new Map<FragmentId, Obstacle>();
  /** The child's share of the load, for the splits in progress. */
  private readonly shares = new Map<FragmentId, number>();

  constructor(private readonly surveys: Surveys) {}

  start(fragment: FragmentView, order: CutOrder, nowMs: number): PendingSurvey {
    const { isPresent, readsRows, positions } = order;
    const keys = positions.filter((position) => contains(fragment, position)).sort(compareBytes);
    // A few keys may be partition keys, whose rows can be divided.
    const named = coalesce(positions.map((from) => ({ from, to: afterWholeValues(from) })));
    const ranges = positions.length > 0 ? named : order.ranges;
    const survey: PendingSurvey =
      keys.length > maxSurveyRanges
        ? { result: { keys, source: "requests" }, untilMs: nowMs }
        : this.surveys.start(fragment, { isPresent, readsRows, ranges, minKeys: keysPerPiece * order.pieces }, nowMs);
    this.cuts.add({ fragment: { ...fragment }, order, survey, startedMs: nowMs, pieces: undefined, left: 0 });
    return survey;
  }

  /** When the cut of the fragment began, if one is running. */
  cuttingSince(id: FragmentId): number | undefined {
    for (const { fragment, order, startedMs } of this.cuts)
      if (fragment.id === id && order.pieces > 1) return startedMs;
    return undefined;
  }

  get isCutting(): boolean {
    return this.cuts.values().some(({ order }) => order.pieces > 1);
  }

  shareOf(child: FragmentId): number | undefined {
    return this.shares.get(child);
  }

  /** Why the last survey found that no split divides the fragment's load. */
  obstacleOf({ id, to }: FragmentView): string | undefined {
    const obstacle = this.obstacles.get(id);
    return obstacle !== undefined && isSameBound(obstacle.range.to, to) ? obstacle.text : undefined;
  }

  /** Surveys a fragment again whose obstacle leaves a node overloaded, because the load may have changed. */
  recheck(fragment: FragmentView, { roundMs }: Policy, nowMs: number): void {
    const obstacle = this.obstacles.get(fragment.id);
    if (obstacle === undefined || nowMs - obstacle.checkedMs < recheckRounds * roundMs) return;
    obstacle.checkedMs = nowMs;
    this.start(fragment, obstacle.order, nowMs);
  }

  /** Starts the splits that can start. Returns whether a cut has ended. */
  advance(pass: CutPass): boolean {
    const before = this.cuts.size;
    for (const id of this.obstacles.keys()) if (!pass.view.fragments.has(id)) this.obstacles.delete(id);
    for (const cut of this.cuts) if (!this.continues(pass, cut)) this.cuts.delete(cut);
    if (this.cuts.size === 0) this.shares.clear();
    return this.cuts.size < before;
  }

  private continues(pass: CutPass, cut: Cut): boolean {
    const { view, nowMs } = pass;
    const { result } = cut.survey;
    const [table, whole] = [view.tables.get(cut.fragment.table), view.fragments.get(cut.fragment.id)];
    if (result === undefined || table === undefined || whole === undefined) return result === undefined;
    if (cut.pieces === undefined) {
      if (!isSameBound(whole.to, cut.fragment.to)) return false;
      cut.pieces = result === "failed" ? [] : this.divide(table, cut, result, nowMs);
      cut.left = cut.pieces.length;
      if (result === "failed" && cut.order.pieces > 1) pass.split(whole, undefined);
    }
    // A fragment that moves or has no primary may stay so for long, and is left to a later round.
    if (view.moving.has(whole.id) || view.nodes.get(whole.primary)?.state !== "up") return false;
    if (isReshaping(pass.view, whole.id) || this.splitNext(pass, cut, whole)) return true;
    this.noteHotKeys(view, cut, nowMs);
    return false;
  }

  private divide(table: TableDef, { fragment, order }: Cut, { keys, source }: Survey, nowMs: number): Piece[] {
    const count = Math.max(2, order.pieces);
    const pieces = keys.length === 0 ? [] : piecesOf(keys, count, (key) => splitKeyBefore(table, key));
    if (pieces.length > 1) {
      // Rows do not show that a hot key has cooled down.
      if (source !== "rows" || order.readsRows) this.obstacles.delete(fragment.id);
      return order.pieces > 1 ? pieces : [];
    }
    const isOnePartition = keys.length > 0 && piecesOf(keys, count, (key) => key).length > 1;
    const text = isOnePartition
      ? partitionText(table)
      : keys.length === 0
        ? "it has no rows to split at yet; load them before the peak"
        : hotKeyText;
    const again = { ...order, pieces: 1, readsRows: source === "rows" };
    this.obstacles.set(fragment.id, { text, range: fragment, order: again, checkedMs: nowMs });
    return [];
  }

  /** Cuts off the last piece that remains. Returns whether the cut goes on. */
  private splitNext(pass: CutPass, cut: Cut, fragment: FragmentView): boolean {
    const remaining = (cut.pieces ?? []).slice(0, cut.left);
    const last = remaining.at(-1);
    const child = last?.from === undefined ? undefined : pass.split(fragment, last.from);
    if (typeof child !== "number") return child === "later";
    cut.left--;
    this.shares.set(child, (last?.share ?? 0) / remaining.reduce((sum, { share }) => sum + share, 0));
    return true;
  }

  /** A piece may change its primary, which would then know nothing of its hot key and cut it by rows. */
  private noteHotKeys(view: ClusterView, { fragment: whole, pieces = [], order }: Cut, nowMs: number): void {
    for (const [at, { from = whole.from, isIndivisible }] of pieces.entries()) {
      const fragment = fragmentAt(view, whole.table, from);
      if (!isIndivisible || fragment === undefined || !isSameBound(fragment.to, pieces[at + 1]?.from ?? whole.to))
        continue;
      const again = { ...order, pieces: 1, readsRows: false };
      this.obstacles.set(fragment.id, { text: hotKeyText, range: { ...fragment }, order: again, checkedMs: nowMs });
    }
  }
}

export function partitionText({ name }: TableDef): string {
  return `its load is on one partition key; ${partitionSplitRemedy(name)}`;
}

function isSameBound(one: Bytes | undefined, other: Bytes | undefined): boolean {
  return one === undefined || other === undefined ? one === other : compareBytes(one, other) === 0;
}

// Follows a fragment's history backwards from the start of a copy, to find the rows that have changed since the
// baselines of the destination. Each merge adds a branch, so that every key is followed through all of its fragments.
// Invariant: a range is `reached` only by an unbroken hash chain, and `changed` then has every position in it that a
// record of that chain changed. A gap or a fork therefore leaves a range unreached.
// Ranges without a baseline are followed too, for a shorter distance, so that the history travels with the rows.

import { type Bytes, byteText, emptyBytes, joinBytes, sameBytes } from "../../base/kernel/bytes.js";
import { KeySorter, unpacked } from "../../base/kernel/key-sorter.js";
import { type Baseline, baselinesWithin } from "../../data/fragment/baseline.js";
import { contains, intersect, withoutRange } from "../../data/fragment/range.js";
import { zeroHash } from "../../data/fragment/record.js";
import type { PositionRange } from "../../data/table/table.js";
import type { Page } from "./change-history.js";
import { type LogPoint, readSummaries, type Summary } from "./summary.js";
import { trackingTuning } from "./tuning.js";

const { searchShare, carriedShare, minBytes, maxBranches, changedShare, minChanged, changedBytes } =
  trackingTuning.walks;

/** The rows of `range` have been followed back to just after this record. */
interface Branch extends LogPoint {
  readonly range: PositionRange;
  /** Those that it may still reach. */
  readonly baselines: readonly Baseline[];
}

export interface WalkStart extends Branch {
  /** The size of the replica. */
  readonly rows: number;
  readonly bytes: number;
  readonly horizonMs: number;
}

export class HistoryWalk {
  reached: PositionRange[] = [];
  changed = new KeySorter();
  /** The changes of the branches without a baseline. Once they are too many, no later copy would use older ones. */
  private readonly carried = new KeySorter();
  private branches: Branch[];
  /** The newest hashes of baselines that the walk has yet to pass. */
  private readonly unseen: Set<string>;
  private bytes = 0;

  constructor(private readonly start: WalkStart) {
    this.unseen = new Set(start.baselines.map(({ newestHash }) => byteText(newestHash)));
    this.branches = this.arrive(start);
  }

  /** The record at which the next page must start. The newest comes first, so that branches share their ancestors. */
  get next(): LogPoint | undefined {
    return this.branches.toSorted((a, b) => b.lsn - a.lsn)[0];
  }

  /** Whether a baseline may still be reached. */
  get isSearching(): boolean {
    return this.branches.some(({ baselines }) => baselines.length > 0);
  }

  /** Gives up the branch at `next`. */
  skip(): void {
    const { next } = this;
    this.branches = this.branches.filter((branch) => branch !== next);
  }

  /** Takes the page for `next`. Returns the part that was of use, if any. */
  take(page: Bytes): Page | undefined {
    const fragment = this.next?.fragment;
    const used: Summary[] = [];
    for (const summary of readSummaries(page)) {
      const isAt = (branch: Branch): boolean =>
        branch.fragment === fragment && summary.lsn <= branch.lsn && sameBytes(branch.hash, summary.hash);
      if (!this.branches.some(isAt)) break;
      used.push(summary);
      this.bytes += summary.bytes.length;
      this.branches = this.branches.flatMap((branch) => (isAt(branch) ? this.pass(branch, summary) : branch));
      this.applyLimits(summary);
    }
    const [last, first] = [used[0], used.at(-1)];
    if (fragment === undefined || last === undefined || first === undefined) return undefined;
    return { fragment, firstLsn: first.lsn, lastLsn: last.lsn, bytes: joinBytes(...used.map(({ bytes }) => bytes)) };
  }

  private pass({ fragment, range, baselines }: Branch, { lsn, previousHash, link, positions }: Summary): Branch[] {
    for (const position of unpacked(positions))
      if (baselines.some((baseline) => contains(baseline.range, position))) this.changed.add(position);
      else if (baselines.length === 0 && contains(range, position)) this.carried.add(position);
    const before = { fragment, lsn: lsn - 1, hash: previousHash, range, baselines };
    if (link === undefined) return this.arrive(before);
    return [
      ...narrowed(before, { from: emptyBytes, to: link.from }),
      ...narrowed({ ...before, ...link }, { from: link.from, to: undefined }),
    ].flatMap((branch) => this.arrive(branch));
  }

  /** Removes the ranges whose baseline is this record. */
  private arrive(branch: Branch): Branch[] {
    const { lsn, hash, baselines } = branch;
    if (lsn <= 0 || sameBytes(hash, zeroHash)) return [];
    if (baselines.length === 0) return [branch];
    this.unseen.delete(byteText(hash));
    const reached = baselines
      .filter((one) => sameBytes(one.hash, hash) && !this.unseen.has(byteText(one.newestHash)))
      .map(({ range }) => range);
    this.reached.push(...reached);
    const rest = { ...branch, baselines: baselines.filter((one) => one.lsn < lsn) };
    if (reached.length === 0) return [rest];
    return reached
      .reduce<readonly PositionRange[]>(withoutRange, [branch.range])
      .flatMap((range) => narrowed(rest, range));
  }

  private applyLimits({ timeMs }: Summary): void {
    const { start } = this;
    const areTooMany = ({ bytes, count }: KeySorter): boolean =>
      bytes > changedBytes || count > Math.max(minChanged, changedShare * start.rows);
    if (areTooMany(this.changed)) {
      this.reached = [];
      this.changed = new KeySorter();
      this.branches = this.branches.map((branch) => ({ ...branch, baselines: [] }));
    }
    const exceeds = (share: number): boolean => this.bytes > Math.max(minBytes, share * start.bytes);
    const hasEnough = exceeds(carriedShare) || areTooMany(this.carried) || (timeMs > 0 && timeMs < start.horizonMs);
    if (exceeds(searchShare)) this.branches = [];
    else if (hasEnough || this.branches.length > maxBranches)
      this.branches = this.branches.filter(({ baselines }) => baselines.length > 0).slice(0, maxBranches);
  }
}

function narrowed(branch: Branch, bounds: PositionRange): Branch[] {
  const range = intersect(branch.range, bounds);
  return range === undefined ? [] : [{ ...branch, range, baselines: baselinesWithin(branch.baselines, range) }];
}

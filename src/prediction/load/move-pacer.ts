// Paces a node's part in moves by its request latency, with additive increase and multiplicative decrease.
// - The pace limits the number of moves, and is the share of the node's background budget.
// - The baseline is the p99 without moves. Moves may raise it by less than a factor of two.
// - Latency that persists at the minimum pace is not caused by the moves, and becomes part of the baseline. The moves
//   that relieve an overloaded node are therefore slowed only briefly.

import type { BackgroundBudget } from "../../data/fragment/store.js";
import { LatencyHistogram } from "./latency-histogram.js";

export const minPace = 1 / 8;
/** A node that serves requests starts slowly, because the first window is measured only afterwards. */
const startPace = 1 / 4;
const increase = 1 / 8;
const decrease = 1 / 2;
const allowedSlowdown = 1.75;
/** Lower latency slows no move. A single garbage collection or synced write can take this long. */
const minLimitMs = 10;
/** A node without a baseline, such as a new one, allows this fraction of the latency objective. */
const objectiveShare = 1 / 4;
const minBaselineRequests = 50;
/** Per window with requests, so the baseline covers about the last 50. */
const baselineDecay = 0.98;
/** Consecutive slow windows at the minimum pace before the baseline follows. Running copies slow down meanwhile. */
const windowsBeforeAdapting = 4;

export class MovePacer {
  /** The fraction of the maximum number of concurrent moves that the node accepts. */
  pace = 1;
  budget: Pick<BackgroundBudget, "setShare"> | undefined;
  private readonly window = new LatencyHistogram();
  private readonly baseline = new LatencyHistogram();
  private hasCopied = false;
  private slowAtMinPace = 0;

  replied(latencyMs: number, operations: number): void {
    this.window.add(latencyMs, operations);
  }

  /** Call for each chunk that the node sends or receives. */
  onChunk(): void {
    this.hasCopied = true;
    this.budget?.setShare(this.pace);
  }

  /** Call a few times per second. */
  closeWindow(hasMoves: boolean, objectiveMs: number): void {
    const { window } = this;
    const isMoving = hasMoves || this.hasCopied;
    this.hasCopied = false;
    const isSlow = isMoving && window.quantile(0.99) > this.limitMs(objectiveMs);
    this.slowAtMinPace = isSlow && this.pace === minPace ? this.slowAtMinPace + 1 : 0;
    if (window.total > 0 && (!isMoving || this.slowAtMinPace > windowsBeforeAdapting))
      this.baseline.merge(window, baselineDecay);
    if (!isMoving) this.pace = window.total > 0 ? startPace : 1;
    else this.pace = isSlow ? Math.max(minPace, this.pace * decrease) : Math.min(1, this.pace + increase);
    this.budget?.setShare(isMoving ? this.pace : 1);
    window.clear();
  }

  private limitMs(objectiveMs: number): number {
    const usualMs = allowedSlowdown * this.baseline.quantile(0.99);
    return Math.max(minLimitMs, usualMs, this.baseline.total < minBaselineRequests ? objectiveShare * objectiveMs : 0);
  }
}

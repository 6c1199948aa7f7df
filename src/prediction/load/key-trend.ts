// Detects that the keys written to a fragment grow with time. It uses only their order, so it suits any key type.
// Writes are sampled in windows. A window is a step forward if its median lies beyond nearly all keys of the last step,
// which tolerates late rows, stray keys and a minority of updates to old rows.

import { type Bytes, compareBytes } from "../../base/kernel/bytes.js";
import type { Mix } from "./mix.js";

const minWindowMs = 500;
const minKeys = 16;
const maxKeys = 64;
const minSteps = 4;
/** A trend ends when a step takes this many times as many windows as the one before. */
const maxSlowdown = 8;

interface Window {
  readonly median: Bytes;
  /** The 90th percentile. */
  readonly high: Bytes;
}

export class KeyTrend {
  /** One of the latest keys; undefined unless keys are growing. */
  tail: Bytes | undefined;
  private keys: Bytes[] = [];
  private stride = 1;
  private writes = 0;
  private sinceMs = 0;
  private last: Window | undefined;
  /** Keys that fall back below this end the trend. */
  private floor: Bytes | undefined;
  private steps = 0;
  private windows = 0;
  private maxWindows = Number.POSITIVE_INFINITY;

  note(key: Bytes, nowMs: number): void {
    if (this.writes === 0) this.sinceMs = nowMs;
    if (this.writes++ % this.stride !== 0) return;
    this.keys.push(new Uint8Array(key));
    if (this.keys.length >= minKeys && nowMs - this.sinceMs >= minWindowMs) this.closeWindow();
    else if (this.keys.length >= maxKeys) {
      this.keys = this.keys.filter((_, at) => at % 2 === 0);
      this.stride *= 2;
    }
  }

  private closeWindow(): void {
    const keys = this.keys.splice(0).sort(compareBytes);
    [this.writes, this.stride] = [0, 1];
    const [median, high] = [keys[keys.length >> 1], keys[Math.floor(keys.length * 0.9)]];
    if (median === undefined || high === undefined) return;
    const { last, floor = median } = this;
    this.windows++;
    if (last !== undefined && compareBytes(median, last.high) > 0) this.begin({ median, high }, this.steps + 1);
    else if (last === undefined || compareBytes(high, floor) < 0 || this.windows > this.maxWindows)
      this.begin({ median, high }, 0);
    this.tail = this.steps >= minSteps ? high : undefined;
  }

  private begin(window: Window, steps: number): void {
    this.floor = steps === 0 ? window.median : this.last?.median;
    // The first step may have been observed only in part.
    this.maxWindows = steps < 2 ? Number.POSITIVE_INFINITY : maxSlowdown * this.windows;
    [this.last, this.steps, this.windows] = [window, steps, 0];
  }
}

/** Whether most of a fragment's requests are writes of growing keys. No split divides those. */
export function isHotTail(tail: Bytes | undefined, mix: Mix | undefined): boolean {
  return tail !== undefined && (mix?.writes ?? 0) >= 0.5;
}

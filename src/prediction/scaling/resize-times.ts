// Learns how long resizes take, by direction and size. Plans use a high quantile, because being late costs far more
// than being early.
// - A scale-out counts only if its nodes have been drained before. First copies are much slower than the daily resizes
//   onto parked rows, and a cluster that planned with them would never scale in.
// - A resize does not count if a node is down meanwhile, or if the target changes again.

/** For each size class, the time to plan with; 0 if it is unknown. */
export type MeasuredResizes = Readonly<Record<"out" | "in", readonly number[]>>;

/** The nodes that are added or removed: 1, up to 3, up to 7, and so on. */
const sizeClasses = 8;
const keptPerClass = 12;
const quantile = 0.9;
/** Fewer times do not contain that quantile: the next resize exceeds the longest of n in one case of n + 1. */
const minForQuantile = 9;

function classOf(from: number, to: number): number {
  return Math.min(sizeClasses - 1, Math.floor(Math.log2(Math.abs(to - from))));
}

export function measuredMs(measured: MeasuredResizes | undefined, from: number, to: number): number {
  return from === to ? 0 : (measured?.[to > from ? "out" : "in"][classOf(from, to)] ?? 0);
}

export interface ResizeProgress {
  /** The target node count. */
  readonly nodes: number;
  /** How long ago a change of the target was due. */
  readonly lagMs: number;
  /** Nodes are starting, or replicas or primaries are moving. */
  readonly isBusy: boolean;
  readonly isNodeDown: boolean;
}

export class ResizeTimes {
  measured: MeasuredResizes | undefined;
  private readonly durations = { out: [] as number[][], in: [] as number[][] };
  private running: { readonly from: number; readonly startMs: number; busyMs: number } | undefined;
  private nodes: number | undefined;
  /** The highest count from which nodes were drained. */
  private parkedUpTo = 0;

  /** A resize has ended if nothing has moved for `calmMs`. */
  constructor(private readonly calmMs: number) {}

  /** Of the resize that is being timed, if any. */
  get direction(): "out" | "in" | undefined {
    return this.running && ((this.nodes ?? 0) > this.running.from ? "out" : "in");
  }

  observe(nowMs: number, { nodes, lagMs, isBusy, isNodeDown }: ResizeProgress): void {
    const from = this.nodes ?? nodes;
    this.nodes = nodes;
    if (nodes < from) this.parkedUpTo = Math.max(this.parkedUpTo, from);
    if (nodes !== from) {
      this.running = nodes <= this.parkedUpTo ? { from, startMs: nowMs - lagMs, busyMs: nowMs } : undefined;
    }
    if (isNodeDown) this.running = undefined;
    const { running } = this;
    if (running === undefined) return;
    if (isBusy) running.busyMs = nowMs;
    if (nowMs - running.busyMs < this.calmMs) return;
    this.running = undefined;
    this.record(running.from, nodes, running.busyMs - running.startMs);
  }

  private record(from: number, to: number, ms: number): void {
    const byClass = this.durations[to > from ? "out" : "in"];
    const size = classOf(from, to);
    byClass[size] = [...(byClass[size] ?? []), ms].slice(-keptPerClass);
    this.measured = { out: plannedTimes(this.durations.out), in: plannedTimes(this.durations.in) };
  }
}

/**
 * A larger resize is never faster. Until a size has been seen, its time is extrapolated with the root of the size. That
 * includes smaller sizes, or several small steps would seem faster than the large one that was measured.
 */
function plannedTimes(byClass: readonly (readonly number[] | undefined)[]): number[] {
  const known = Array.from({ length: sizeClasses }, (_, size) => byClass[size] && highQuantileOf(byClass[size]));
  const first = known.findIndex((time) => time !== undefined);
  let ms = (known[first] ?? 0) / Math.SQRT2 ** (first + 1);
  return known.map((time) => {
    ms = time === undefined ? Math.SQRT2 * ms : Math.max(ms, time);
    return ms;
  });
}

/** The margin on a few times is a third for one, and a tenth for four. It suits times that vary by about 15 %. */
function highQuantileOf(times: readonly number[]): number {
  const sorted = times.toSorted((a, b) => a - b);
  const margin = Math.max(1, minForQuantile / sorted.length) ** (1 / 8);
  return Math.round(margin * (sorted[Math.ceil(quantile * sorted.length) - 1] ?? 0));
}

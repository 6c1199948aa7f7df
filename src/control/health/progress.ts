// Tracks when a piece of work last advanced.
// Work may start over `maxRestarts` times, as after a crash. Then it advances only by getting further than ever
// before, so that work which keeps failing at the same point counts as stalled.

export class Progress {
  private best: number;
  private restarts = 0;

  constructor(
    private last: number,
    /** When the work last advanced, or was first seen. */
    public sinceMs: number,
    private readonly maxRestarts: number,
  ) {
    this.best = last;
  }

  /** `done` is the amount of work completed, in any unit. Returns whether that is an advance. */
  observe(done: number, nowMs: number): boolean {
    if (done < this.last) this.restarts++;
    if (done > this.best) this.restarts = 0;
    const hasAdvanced = done > this.last && this.restarts <= this.maxRestarts;
    this.last = done;
    this.best = Math.max(this.best, done);
    if (hasAdvanced) this.sinceMs = nowMs;
    return hasAdvanced;
  }
}
